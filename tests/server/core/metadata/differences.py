"""Converts images and deltas to forms that tests can compare."""

from typing import Any

from ottla.server.core.metadata.delta import MetadataDelta
from ottla.server.core.metadata.image import MetadataImage, Provenance


def content(image: MetadataImage) -> MetadataImage:
    """Return the contents of an image without its provenance."""
    return image._replace(provenance=Provenance())


def everything(delta: MetadataDelta) -> dict[str, Any]:
    subjects = (
        "features",
        "brokers",
        "controllers",
        "configs",
        "client_quotas",
        "acls",
        "scram",
        "delegation_tokens",
        "created_topics",
        "deleted_topics",
        "partitions",
    )
    return {subject: getattr(delta, subject)() for subject in subjects}
