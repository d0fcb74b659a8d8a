"""Validates per-group configuration, with Kafka's error messages (`GroupConfig.validate`)."""

from collections.abc import Mapping
from typing import Final

from ottla.config.value_types import Value, format_value
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.config.broker_values import BrokerValues
from ottla.server.config.definitions import BROKER, GROUP
from ottla.server.config.group_checks import has_duplicates
from ottla.server.config.kafka_definitions import GROUP_SYNONYMS

_BOUNDS: Final = (
    ("consumer.heartbeat.interval.ms", "group.consumer.{}.heartbeat.interval.ms"),
    ("consumer.session.timeout.ms", "group.consumer.{}.session.timeout.ms"),
    ("consumer.assignment.interval.ms", "group.consumer.{}.assignment.interval.ms"),
    ("share.heartbeat.interval.ms", "group.share.{}.heartbeat.interval.ms"),
    ("share.session.timeout.ms", "group.share.{}.session.timeout.ms"),
    ("share.record.lock.duration.ms", "group.share.{}.record.lock.duration.ms"),
    ("share.delivery.count.limit", "group.share.{}.delivery.count.limit"),
    ("share.partition.max.record.locks", "group.share.{}.partition.max.record.locks"),
    ("share.assignment.interval.ms", "group.share.{}.assignment.interval.ms"),
    ("streams.heartbeat.interval.ms", "group.streams.{}.heartbeat.interval.ms"),
    ("streams.session.timeout.ms", "group.streams.{}.session.timeout.ms"),
    ("streams.num.standby.replicas", "group.streams.{}.standby.replicas"),
    ("streams.assignment.interval.ms", "group.streams.{}.assignment.interval.ms"),
    ("streams.task.offset.interval.ms", "group.streams.{}.task.offset.interval.ms"),
    ("streams.num.warmup.replicas", "group.streams.{}.warmup.replicas"),
)
"""Each group setting, paired with the broker settings that limit it, in the order that Kafka checks them.

`{}` stands for `min` or `max`. Some settings have only one of the two limits.
"""
_SESSIONS: Final = ("consumer", "share", "streams")
_TAGS = "streams.rack.aware.assignment.tags"
_ASSIGNOR = "streams.assignor.name"
_DEAD_LETTERS: Final = "errors.deadletterqueue.topic.name"


def check_group(configs: Mapping[str, str], broker: BrokerValues) -> None:
    """Validate a group's configuration overrides. Raises ApiError or ConfigException."""
    for name in configs:
        if name not in GROUP:
            raise _invalid(f"Unknown group config name: {name}")
    if has_duplicates(configs.get(_TAGS, "")):
        raise _invalid(f"{_TAGS} must not contain duplicate tag keys.")

    parsed = parse_group_config(configs)
    values = {name: parsed[name] for name in configs}
    for name, pattern in _BOUNDS:
        if name in values:
            _check_bounds(name, _number(values[name]), pattern, broker)

    assignors = broker.words("group.streams.assignors")
    if _ASSIGNOR in values and values[_ASSIGNOR] not in assignors:
        raise _invalid(
            f"{_ASSIGNOR} '{values[_ASSIGNOR]}' is not a registered task assignor. Registered assignors are: "
            f"[{', '.join(assignors)}]."
        )

    for kind in _SESSIONS:
        _check_session(kind, values, broker)
    if str(values.get(_DEAD_LETTERS, "")).startswith("__"):
        raise _invalid(f"{_DEAD_LETTERS}: DLQ topic name must not start with '__'")


def group_defaults(broker: BrokerValues) -> dict[str, str]:
    """Return the defaults that groups inherit from the broker's configuration."""
    return {
        name: format_value(broker.value(synonym)) or ""
        for name, synonym in GROUP_SYNONYMS.items()
        if synonym is not None
    }


def parse_group_config(configs: Mapping[str, str]) -> dict[str, Value]:
    """Return the value of every group setting. Raises ConfigException."""
    return {
        key.name: key.parse(configs[key.name]) if key.name in configs else key.default_value()
        for key in GROUP
    }


def _check_bounds(name: str, value: int, pattern: str, broker: BrokerValues) -> None:
    lower = pattern.format("min")
    upper = pattern.format("max")
    minimum = broker.number(lower) if lower in BROKER else None
    maximum = broker.number(upper) if upper in BROKER else None
    if (minimum is None or value >= minimum) and (maximum is None or value <= maximum):
        return

    if minimum is None:
        raise _invalid(f"{name} must be less than or equal to {maximum}")
    if maximum is None:
        raise _invalid(f"{name} must be greater than or equal to {minimum}")
    raise _invalid(f"{name} must be in the range {minimum} to {maximum} inclusive.")


def _check_session(kind: str, values: Mapping[str, Value], broker: BrokerValues) -> None:
    """Check that the session timeout exceeds the heartbeat interval, if the group sets either of them."""
    names = f"{kind}.session.timeout.ms", f"{kind}.heartbeat.interval.ms"
    session, heartbeat = (_number(values.get(name, broker.value(f"group.{name}"))) for name in names)
    if values.keys() & set(names) and session <= heartbeat:
        raise _invalid(f"{names[0]} must be greater than {names[1]}")


def _invalid(text: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_CONFIG, text)


def _number(value: Value) -> int:
    assert isinstance(value, int), "the bounded keys are integers"
    return value
