"""Converts a FHIR write request into a record."""

from typing import Final
from urllib.parse import parse_qsl

from ottla.config.key_rules import refused
from ottla.connect.api.errors import DataError
from ottla.connect.api.records import SourceRecord
from ottla.connect.connectors.fhir.resources import TYPE, Resource, is_reference, without_version
from ottla.connect.connectors.http.forwarding import ForwardedRequest

SPLIT_KEYS: Final = refused("A bundle is always one record. Remove the setting.", "bundle.split")


def to_record(
    topic: str, key: str, request: ForwardedRequest, resource: Resource | None = None
) -> SourceRecord:
    return SourceRecord(topic=topic, key=key, value=resource, headers=request.headers())


def check_write(method: object, url: str) -> None:
    """Raise DataError unless the request is a create, or is an update or delete with a clear target."""
    path, _, query = url.partition("?")
    segments = without_version(path).strip("/").split("/")
    if method not in ("POST", "PUT", "DELETE") or segments[-1].startswith(("$", "%24", "_")):
        raise DataError(
            "Only creates, updates and deletions can be forwarded, not reads, patches or operations."
        )

    if method == "POST" or is_reference("/".join(segments[-2:])):
        return
    values = [value for _, value in parse_qsl(query, keep_blank_values=True)]
    # Servers ignore an empty value, and `SYSTEM|` matches every identifier in that system.
    if not (TYPE.fullmatch(segments[-1]) and values and all(v.rpartition("|")[2].strip() for v in values)):
        raise DataError(
            "An update or a deletion needs an id, or a condition with a value for each parameter, as in "
            "Patient?identifier=SYSTEM|7."
        )
