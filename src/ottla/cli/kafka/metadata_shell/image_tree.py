"""Presents the metadata image as a tree of directories and files that matches Kafka's shell.

A file is represented by a string. A directory is represented by a function that returns its entries, so that
they are built lazily.
"""

from collections.abc import Callable, Iterable
from datetime import UTC, datetime
from functools import partial
from typing import Final, Union

from ottla import KAFKA_VERSION
from ottla.cli.kafka.metadata_shell import registrations as texts
from ottla.java.double import format_double
from ottla.protocol.config_resource import ConfigResource
from ottla.protocol.uuid import format_uuid
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.client_quotas import ClientQuotasImage, QuotaEntity
from ottla.server.core.metadata.image import MetadataImage, Provenance
from ottla.server.core.metadata.scram import ScramMechanism
from ottla.server.core.metadata.topics import Topic

Entries = dict[str, "Node"]
Node = Union[str, Callable[[], Entries]]  # noqa: UP007  # the alias is recursive

_LOCAL: Final = {"version": KAFKA_VERSION, "commitId": "unknown"}
"""The Kafka version that the shell reports."""
_QUOTA_NAMES: Final = (("client-id", "clientId"), ("ip", "ip"), ("user", "user"))


def tree(image: MetadataImage) -> Node:
    """Return the root directory."""
    return lambda: {"local": lambda: dict(_LOCAL), "image": partial(_image, image)}


def _image(image: MetadataImage) -> Entries:
    return {
        "acls": lambda: {"byId": partial(_acls, image)},
        "clientQuotas": lambda: _quotas(image.client_quotas),
        "cluster": lambda: {"brokers": partial(_brokers, image), "controllers": partial(_controllers, image)},
        "configs": lambda: {
            _resource(resource): partial(_entries, overrides.sorted_items())
            for resource, overrides in image.configs.resources.sorted_items()
        },
        "delegationToken": lambda: _entries(
            (id_, texts.token(token)) for id_, token in image.delegation_tokens.sorted_items()
        ),
        "features": partial(_features, image),
        "producerIds": lambda: {"nextProducerId": str(image.next_producer_id)},
        "provenance": _provenance(image.provenance),
        "scram": partial(_scram, image),
        "topics": lambda: _topics(image.topics.sorted_by_name()),
    }


def _entries(items: Iterable[tuple[str, str]]) -> Entries:
    return dict(items)


def _acls(image: MetadataImage) -> Entries:
    return {format_uuid(id_): texts.acl(acl) for id_, acl in image.acls.sorted_items()}


def _brokers(image: MetadataImage) -> Entries:
    return {str(broker.id): texts.broker(broker) for broker in image.brokers.sorted()}


def _controllers(image: MetadataImage) -> Entries:
    return {str(id_): texts.controller(controller) for id_, controller in image.controllers.sorted_items()}


def _features(image: MetadataImage) -> Entries:
    level = image.features.metadata_version
    name = "Optional.empty" if level is None else f"Optional[{metadata_version.NAMES[level]}]"
    others = image.features.levels.sorted_items()
    finalized = {f"finalized_{feature}": str(value) for feature, value in others}
    return {"metadataVersion": name, **finalized}


def _provenance(provenance: Provenance) -> str:
    moment = datetime.fromtimestamp(provenance.timestamp_ms // 1000, UTC)
    fraction = f".{provenance.timestamp_ms % 1000:03}".rstrip("0").rstrip(".")
    time = f"{moment:%Y-%m-%dT%H:%M:%S}{fraction}Z[UTC]"
    return f"offset {provenance.offset}, epoch {provenance.epoch}, time {time}"


def _scram(image: MetadataImage) -> Entries:
    credentials = image.scram.sorted_items()
    return {
        mechanism.title: partial(
            _entries,
            [
                (key.user, texts.scram(credential))
                for key, credential in credentials
                if key.mechanism is mechanism
            ],
        )
        for mechanism in ScramMechanism
    }


def _topics(topics: list[Topic]) -> Entries:
    return {
        "byId": lambda: {format_uuid(topic.id): partial(_topic, topic) for topic in topics},
        "byName": lambda: {topic.name: partial(_topic, topic) for topic in topics},
    }


def _topic(topic: Topic) -> Entries:
    partitions = {str(index): texts.partition(partition) for index, partition in topic.sorted_partitions()}
    return {"name": topic.name, "id": format_uuid(topic.id), **partitions}


def _resource(resource: ConfigResource) -> str:
    return f"{resource.type.name}:{resource.name}" if resource.name else resource.type.name


def _quotas(quotas: ClientQuotasImage) -> Entries:
    return {
        _entity(entity): partial(
            _entries, [(key, format_double(value)) for key, value in values.sorted_items()]
        )
        for entity, values in quotas.sorted_items()
    }


def _entity(entity: QuotaEntity) -> str:
    """Format a quota entity as, for example, `clientId(a)_user(b)`. Default entities are omitted."""
    names = dict(entity)
    parts = [(shown, names[kind]) for kind, shown in _QUOTA_NAMES if names.get(kind) is not None]
    return "_".join(f"{shown}({_escaped(name or '')})" for shown, name in parts)


def _escaped(name: str) -> str:
    return name.replace("\\", "\\\\").replace("(", "\\(").replace(")", "\\)")
