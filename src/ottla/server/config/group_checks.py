"""Validates a broker's group settings (`GroupCoordinatorConfig`, `ShareGroupConfig`)."""

from collections.abc import Iterator
from typing import Final

from ottla.config.config_exception import ConfigException, invalid
from ottla.server.config.broker_values import BrokerValues

_RELATIONS: Final = {
    ">=": "must be greater than or equal to",
    "<=": "must be less than or equal to",
    "<": "must be less than",
}
_SHARE: Final = (
    ("group.share.max.partition.max.record.locks", ">=", "group.share.partition.max.record.locks"),
    ("group.share.partition.max.record.locks", ">=", "group.share.min.partition.max.record.locks"),
    ("group.share.record.lock.duration.ms", ">=", "group.share.min.record.lock.duration.ms"),
    ("group.share.max.record.lock.duration.ms", ">=", "group.share.record.lock.duration.ms"),
    ("group.share.max.share.sessions", ">=", "group.share.max.size"),
)
_ASSIGNORS: Final = {
    "group.consumer.assignors": ("uniform", "range"),
    "group.share.assignors": ("simple",),
    "group.streams.assignors": ("sticky",),
}
_TAGS: Final = "group.streams.rack.aware.assignment.tags"


def check_groups(values: BrokerValues) -> None:
    """Raise ConfigException for the first invalid value or combination."""
    _check_assignors(values, "group.consumer.assignors")
    _check_codec(values, "offsets.topic.compression.codec")
    _check_assignors(values, "group.share.assignors")
    _check_assignors(values, "group.streams.assignors")

    for relation in (*_bounds("consumer"), *_bounds("share"), *_bounds("streams"), *_SHARE):
        _check(values, *relation)

    if has_duplicates(values.given.get(_TAGS, "")):
        raise ConfigException(f"{_TAGS} must not contain duplicate tag keys.")
    _check_codec(values, "share.coordinator.state.topic.compression.codec")
    protocols = "group.coordinator.rebalance.protocols"
    if "classic" not in values.words(protocols):
        raise ConfigException("Disabling the 'Classic' protocol is not supported.", protocols)


def has_duplicates(text: str) -> bool:
    """Return whether a raw comma-separated list contains duplicates, which parsing would drop."""
    elements = [element.strip() for element in text.split(",")]
    return len(set(elements)) < len(elements)


def _bounds(kind: str) -> Iterator[tuple[str, str, str]]:
    heartbeat = "heartbeat.interval.ms"
    session = "session.timeout.ms"
    yield from _bounded(kind, heartbeat)
    yield from _bounded(kind, session)
    yield (f"group.{kind}.{heartbeat}", "<", f"group.{kind}.{session}")
    yield from _bounded(kind, "assignment.interval.ms")
    if kind == "streams":
        yield ("group.streams.num.standby.replicas", "<=", "group.streams.max.standby.replicas")
        yield ("group.streams.task.offset.interval.ms", ">=", "group.streams.min.task.offset.interval.ms")
        yield ("group.streams.num.warmup.replicas", "<=", "group.streams.max.warmup.replicas")


def _bounded(kind: str, name: str) -> Iterator[tuple[str, str, str]]:
    minimum = f"group.{kind}.min.{name}"
    maximum = f"group.{kind}.max.{name}"
    yield (maximum, ">=", minimum)
    yield (f"group.{kind}.{name}", ">=", minimum)
    yield (f"group.{kind}.{name}", "<=", maximum)


def _check(values: BrokerValues, left: str, relation: str, right: str) -> None:
    first = values.number(left)
    second = values.number(right)
    holds = {">=": first >= second, "<=": first <= second, "<": first < second}
    if not holds[relation]:
        raise ConfigException(f"{left} {_RELATIONS[relation]} {right}")


def _check_assignors(values: BrokerValues, key: str) -> None:
    assignors = values.words(key)
    for name in assignors:
        if name not in _ASSIGNORS[key]:
            raise invalid(key, name, "Class cannot be found")
    if key == "group.share.assignors" and len(assignors) != 1:
        raise ConfigException(f"{key} must contain exactly one assignor, but found {len(assignors)}")


def _check_codec(values: BrokerValues, key: str) -> None:
    codec = values.number(key)
    if not 0 <= codec <= 4:
        raise ConfigException(f"Unknown compression type id: {codec}", key)
