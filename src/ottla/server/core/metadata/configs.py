"""Dynamic configuration for topics, brokers, groups and client metrics."""

from __future__ import annotations

from enum import IntEnum
from typing import TYPE_CHECKING, NamedTuple

from ottla.protocol.authorization import CLUSTER, Operation, PermissionCheck, Resource, ResourceType
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ErrorCode
from ottla.server.config.definitions import BROKER, CLIENT_METRICS, GROUP, TOPIC
from ottla.server.core.metadata.record import ReplayError
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.protocol.wire.messages.config_record import ConfigRecord


class AlterConfigOp(IntEnum):
    """The IncrementalAlterConfigs operations, with their protocol values."""

    SET = 0
    DELETE = 1
    APPEND = 2
    SUBTRACT = 3


def permission_error(resource: ConfigResource, operation: Operation, authorize: PermissionCheck) -> ErrorCode:
    """Return the error code if the client may not perform `operation` on `resource`, or NONE if it may."""
    match resource.type:
        case ConfigResourceType.TOPIC:
            error = ErrorCode.TOPIC_AUTHORIZATION_FAILED
            protected = Resource(ResourceType.TOPIC, resource.name)
        case ConfigResourceType.GROUP:
            error = ErrorCode.GROUP_AUTHORIZATION_FAILED
            protected = Resource(ResourceType.GROUP, resource.name)
        case _:
            error = ErrorCode.CLUSTER_AUTHORIZATION_FAILED
            protected = CLUSTER
    return ErrorCode.NONE if authorize(operation, protected) else error


Overrides = PersistentMap[str, str]
NO_OVERRIDES: Overrides = PersistentMap()
ALL_BROKERS = ConfigResource(ConfigResourceType.BROKER, "")
_DEFINITIONS = {
    ConfigResourceType.TOPIC: TOPIC,
    ConfigResourceType.GROUP: GROUP,
    ConfigResourceType.CLIENT_METRICS: CLIENT_METRICS,
}


class ConfigsImage(NamedTuple):
    """All overrides by resource. Resources without overrides have no entry."""

    resources: PersistentMap[ConfigResource, Overrides] = PersistentMap()

    def get(self, resource: ConfigResource) -> Overrides:
        """Return a resource's overrides exactly as clients wrote them. To act on them, use `in_effect`."""
        return self.resources.get(resource, NO_OVERRIDES)

    def in_effect(self, resource: ConfigResource) -> dict[str, str]:
        """Return a resource's overrides in canonical form, for example `true` instead of ` True`."""
        keys = _DEFINITIONS.get(resource.type, BROKER)
        return {name: keys.canonical(name, text) for name, text in self.get(resource).sorted_items()}

    def value(self, resource: ConfigResource, name: str) -> str | None:
        """Return a single override in canonical form, or None if it isn't set."""
        text = self.get(resource).get(name)
        return None if text is None else _DEFINITIONS.get(resource.type, BROKER).canonical(name, text)

    def is_tiered(self, topic: str) -> bool:
        value = self.value(ConfigResource(ConfigResourceType.TOPIC, topic), "remote.storage.enable")
        return value is not None and value.strip().lower() == "true"

    def topic(self, name: str) -> Overrides:
        return self.resources.get(ConfigResource(ConfigResourceType.TOPIC, name), NO_OVERRIDES)


def set_config(image: ConfigsImage, record: ConfigRecord) -> ConfigsImage:
    """Set an override, or remove it if the value is null."""
    resource = resource_of(record)
    overrides = image.get(resource)
    if record.value is None:
        return _with(image, resource, overrides.remove(record.name))
    return _with(image, resource, overrides.set(record.name, record.value))


def remove_topic_configs(image: ConfigsImage, topic: str) -> ConfigsImage:
    """Remove a deleted topic's overrides."""
    return _with(image, ConfigResource(ConfigResourceType.TOPIC, topic), NO_OVERRIDES)


def resource_of(record: ConfigRecord) -> ConfigResource:
    try:
        return ConfigResource(ConfigResourceType(record.resource_type), record.resource_name)
    except ValueError:
        raise ReplayError(record, f"{record.resource_type} is not a resource type") from None


def _with(image: ConfigsImage, resource: ConfigResource, overrides: Overrides) -> ConfigsImage:
    if not overrides:
        return ConfigsImage(image.resources.remove(resource))
    return ConfigsImage(image.resources.set(resource, overrides))
