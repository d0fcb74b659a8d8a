"""Validates topic configuration, with Kafka's error messages (`LogConfig.validate`)."""

from collections.abc import Mapping
from functools import cache
from typing import Any

from ottla.config.config_exception import ConfigException, invalid
from ottla.config.value_types import Value
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.config.definitions import TOPIC

_SAME_AS_TOTAL = -2
"""The local retention value that means "the same as the total retention"."""
_SAFE_FOR_METADATA_TOPIC = {
    "remote.storage.enable": "false",
    "cleanup.policy": "delete",
    "retention.ms": "-1",
    "retention.bytes": "-1",
}


def check_topic(
    configs: Mapping[str, str],
    existing: Mapping[str, str],
    defaults: Mapping[str, str],
    *,
    has_tiered_storage: bool = False,
) -> None:
    """Validate a topic's configuration overrides.

    `defaults` holds the broker's default values for topic settings. Raises ApiError or ConfigException.
    """
    for name in configs:
        if name not in TOPIC:
            raise ApiError(ErrorCode.INVALID_CONFIG, f"Unknown topic config name: {name}")

    values = parse_topic_config({**defaults, **configs})
    _check_compaction_lag(values)
    if values["remote.storage.enable"]:
        _check_tiering(values, has_tiered_storage=has_tiered_storage)
    elif existing.get("remote.storage.enable") == "true" and not values["remote.log.delete.on.disable"]:
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            "It is invalid to disable remote storage without deleting remote data. If you want to keep the "
            "remote data and turn to read only, please set "
            "`remote.storage.enable=true,remote.log.copy.disable=true`. If you want to disable remote "
            "storage and delete all remote data, please set "
            "`remote.storage.enable=false,remote.log.delete.on.disable=true`.",
        )


def check_remote_log_metadata(configs: Mapping[str, str], existing: Mapping[str, str]) -> None:
    """Raise ConfigException if a new override could remove records from `__remote_log_metadata`."""
    for name, safe in _SAFE_FOR_METADATA_TOPIC.items():
        value = configs.get(name, safe)
        if value != existing.get(name) and TOPIC[name].parse(value) != TOPIC[name].parse(safe):
            raise invalid(
                name,
                value,
                f"It must be {safe}, because this topic tracks the remote segments of all tiered topics",
            )


def parse_topic_config(configs: Mapping[str, str]) -> dict[str, Value]:
    """Return the value of every topic setting. Raises ConfigException for the first invalid one."""
    given = [name for name in TOPIC.names() if name in configs]
    return _kafka_defaults() | {name: TOPIC[name].parse(configs[name]) for name in given}


@cache
def _kafka_defaults() -> dict[str, Value]:
    return {key.name: key.default_value() for key in TOPIC}


def _check_compaction_lag(values: Mapping[str, Any]) -> None:
    least = values["min.compaction.lag.ms"]
    most = values["max.compaction.lag.ms"]
    if least > most:
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            f"conflict topic config setting min.compaction.lag.ms ({least}) > max.compaction.lag.ms ({most})",
        )


def _check_tiering(values: Mapping[str, Any], *, has_tiered_storage: bool) -> None:
    if not has_tiered_storage:
        raise ConfigException(
            "Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote "
            "log storage."
        )
    if set(values["cleanup.policy"]) - {"delete"}:
        raise ConfigException(
            "Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an "
            "empty list."
        )

    for check in (_check_local_retention, _check_copy_lag, _check_disabled_copy):
        for unit in ("bytes", "ms"):
            check(values, unit)


def _check_local_retention(values: Mapping[str, Any], unit: str) -> None:
    name = f"retention.{unit}"
    total = values[name]
    local = values[f"local.{name}"]
    if total >= 0 and local == -1:
        raise invalid(f"local.{name}", local, f"Value must not be -1 as {name} value is set as {total}.")
    if 0 <= total < local:
        raise invalid(f"local.{name}", local, f"Value must not be more than {name} property value: {total}")


def _check_copy_lag(values: Mapping[str, Any], unit: str) -> None:
    name = f"local.retention.{unit}"
    local = values[f"retention.{unit}"] if values[name] == _SAME_AS_TOTAL else values[name]
    lag = values[f"remote.copy.lag.{unit}"]
    if 0 <= local < lag:
        raise invalid(
            f"remote.copy.lag.{unit}", lag, f"Value must not exceed {name} (effective value: {local})"
        )


def _check_disabled_copy(values: Mapping[str, Any], unit: str) -> None:
    name = f"retention.{unit}"
    if values["remote.log.copy.disable"] and values[f"local.{name}"] not in (_SAME_AS_TOTAL, values[name]):
        raise ApiError(
            ErrorCode.INVALID_CONFIG,
            f"When `remote.log.copy.disable` is set to true, the `local.{name}` and `{name}` must be set to "
            "the identical value because there will be no more logs copied to the remote storage.",
        )
