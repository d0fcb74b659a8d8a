"""Validates configuration changes and turns them into records (`ConfigurationControlManager`)."""

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.topics import topic_name_error
from ottla.protocol.wire.messages.clear_elr_record import ClearElrRecord
from ottla.protocol.wire.messages.config_record import ConfigRecord
from ottla.server.core.controller.context import ControllerContext
from ottla.server.core.controller.topic_configs import MIN_INSYNC_REPLICAS
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.configs import AlterConfigOp
from ottla.server.core.metadata.record import MetadataRecord

CORDONED_LOG_DIRS: Final = "cordoned.log.dirs"
VALUE_LENGTH_MAX: Final = 32_767
_DECIMAL: Final = re.compile(r"[+-]?[0-9]{1,10}")


class Alteration(NamedTuple):
    """A set, delete, append or subtract operation on a single configuration key."""

    name: str
    operation: AlterConfigOp
    value: str | None


def alter_config_records(
    context: ControllerContext,
    resource: ConfigResource,
    alterations: Sequence[Alteration],
    *,
    exists: bool,
    forwarded: bool,
) -> list[MetadataRecord]:
    """Return the records for `alterations`. Raises ApiError if one of them is not allowed.

    Broker settings are written even if they haven't changed, because that makes the brokers reload secrets
    from their files (KAFKA-14136).
    """
    overrides = context.image.configs.get(resource)
    changes: dict[str, str | None] = {}
    for alteration in alterations:
        value = _new_value(context, resource, alteration)
        if value != overrides.get(alteration.name) or resource.type is ConfigResourceType.BROKER:
            changes[alteration.name] = value

    return _validate_changes(context, resource, changes, (), exists=exists, forwarded=forwarded)


def replace_config_records(
    context: ControllerContext, resource: ConfigResource, configs: dict[str, str | None], *, forwarded: bool
) -> list[MetadataRecord]:
    """Return the records that make `configs` the only overrides of `resource`, as AlterConfigs does."""
    overrides = context.image.configs.get(resource)
    changes = {
        name: value
        for name, value in configs.items()
        if value != overrides.get(name) or resource.type is ConfigResourceType.BROKER
    }
    deleted = [name for name, _ in overrides.sorted_items() if name not in configs]

    return _validate_changes(context, resource, changes, deleted, exists=True, forwarded=forwarded)


def _new_value(context: ControllerContext, resource: ConfigResource, alteration: Alteration) -> str | None:
    name, operation, value = alteration
    if operation is AlterConfigOp.SET:
        return value
    if operation is AlterConfigOp.DELETE:
        return None

    rules = context.config.rules
    if not rules.is_list(resource.type, name):
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            f"Can't {operation.name} to key {name} because its type is not LIST.",
        )

    current = context.image.configs.get(resource).get(name)
    text = rules.default(resource.type, name) if current is None else current
    parts = [part for part in (text or "").split(",") if part]
    for part in (value or "").split(","):
        if operation is AlterConfigOp.SUBTRACT:
            if part in parts:
                parts.remove(part)
        elif part not in parts:
            parts.append(part)

    return ",".join(parts)


def _validate_changes(
    context: ControllerContext,
    resource: ConfigResource,
    changes: dict[str, str | None],
    deleted: Sequence[str],
    *,
    exists: bool,
    forwarded: bool,
) -> list[MetadataRecord]:
    changed = changes | dict.fromkeys(deleted)
    existing = dict(context.image.configs.get(resource).sorted_items())

    for name, value in changed.items():
        if resource.type is ConfigResourceType.BROKER:
            _check_broker_config(context, resource, name, value, existing.get(name), forwarded)
        if value is not None and len(value) > VALUE_LENGTH_MAX:
            raise ApiError(
                ErrorCode.INVALID_CONFIG,
                "The configuration value cannot be added because it exceeds the maximum value size of "
                f"{VALUE_LENGTH_MAX} bytes.",
            )

    check_resource_name(resource)
    after = {name: value for name, value in (existing | changed).items() if value is not None}
    context.config.rules.validate(resource, after, existing)
    if exists:
        _check_exists(context, resource)

    records = [_config_record(resource, name, value) for name, value in changed.items()]
    return records + _clear_elr(context, resource, changed)


def _check_broker_config(
    context: ControllerContext,
    resource: ConfigResource,
    name: str,
    value: str | None,
    current: str | None,
    forwarded: bool,
) -> None:
    if name == MIN_INSYNC_REPLICAS and context.image.features.elr_enabled:
        if resource.name:
            raise ApiError(
                ErrorCode.INVALID_CONFIG,
                f"Broker-level {name} cannot be altered while ELR is enabled.",
            )
        if value is None:
            raise ApiError(
                ErrorCode.INVALID_CONFIG, f"Cluster-level {name} cannot be removed while ELR is enabled."
            )
    if name == CORDONED_LOG_DIRS:
        _check_cordoned(context, value, current, forwarded)


def _check_cordoned(
    context: ControllerContext, value: str | None, current: str | None, forwarded: bool
) -> None:
    """Validate a change to cordoned.log.dirs.

    Only the broker knows which paths are valid, so a request that is sent directly to the controller may
    remove paths but not add them.
    """
    if context.level < metadata_version.CORDONED_LOG_DIRS:
        name = metadata_version.NAMES[metadata_version.CORDONED_LOG_DIRS]
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            f"The {CORDONED_LOG_DIRS} configuration value cannot be set because it requires "
            f"metadata.version >= {name}",
        )

    if forwarded or value is None or not value.strip():
        return

    cordoned = [part.strip() for part in (current or "").split(",")]
    if not {part.strip() for part in value.split(",")} <= set(cordoned):
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            f"When updating {CORDONED_LOG_DIRS} via controllers,  the new value must be a subset of the "
            "current configuration value.",
        )


def _check_exists(context: ControllerContext, resource: ConfigResource) -> None:
    if (
        resource.type is ConfigResourceType.BROKER
        and resource.name
        and not _is_node(context, int(resource.name))
    ):
        raise ApiError(ErrorCode.BROKER_ID_NOT_REGISTERED, f"No node with id {resource.name} found.")
    if resource.type is ConfigResourceType.TOPIC and context.image.topics.by_name(resource.name) is None:
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, f"The topic '{resource.name}' does not exist.")


def _is_node(context: ControllerContext, node_id: int) -> bool:
    image = context.image
    return (
        node_id in context.config.quorum().voter_ids
        or node_id in image.brokers.brokers
        or node_id in image.controllers
    )


def check_resource_name(resource: ConfigResource) -> None:
    """Raise ApiError if the name is invalid, or if the metadata log doesn't store this resource type."""
    match resource:
        case (ConfigResourceType.TOPIC, ""):
            raise ApiError(ErrorCode.INVALID_REQUEST, "Default topic resources are not allowed.")
        case (ConfigResourceType.TOPIC, name) if refusal := topic_name_error(name):
            raise ApiError(ErrorCode.INVALID_TOPIC_EXCEPTION, refusal)
        case (ConfigResourceType.BROKER, name) if name:
            if not _DECIMAL.fullmatch(name):
                raise ApiError(ErrorCode.INVALID_REQUEST, "Unable to parse broker name as a base 10 number.")
            if int(name) < 0:
                raise ApiError(ErrorCode.INVALID_REQUEST, "Invalid negative broker ID.")
        case (ConfigResourceType.GROUP, ""):
            raise ApiError(ErrorCode.INVALID_REQUEST, "Default group resources are not allowed.")
        case (ConfigResourceType.BROKER_LOGGER | ConfigResourceType.UNKNOWN, _):
            raise ApiError(ErrorCode.INVALID_REQUEST, f"Unknown resource type {resource.type.name}")


def _config_record(resource: ConfigResource, name: str, value: str | None) -> MetadataRecord:
    record = ConfigRecord(resource_type=resource.type, resource_name=resource.name, name=name, value=value)
    return MetadataRecord(record, 0)


def _clear_elr(
    context: ControllerContext, resource: ConfigResource, changes: dict[str, str | None]
) -> list[MetadataRecord]:
    """Return the record that clears eligible leader replicas if min.insync.replicas changes (KIP-966)."""
    if MIN_INSYNC_REPLICAS not in changes or not context.image.features.elr_enabled:
        return []
    topic = resource.name if resource.type is ConfigResourceType.TOPIC else ""
    return [MetadataRecord(ClearElrRecord(topic_name=topic), 0)]
