"""What sinks need to know about Debezium's events: the envelope, the placeholder and special values."""

import re
from base64 import b64encode
from collections.abc import Mapping
from datetime import datetime, time, timedelta
from typing import Any, Final

DEFAULT_ROUTE_COLUMN: Final = "aggregatetype"
"""The column of an outbox table that names an event's topic."""
PLACEHOLDER: Final = "__debezium_unavailable_value"
_DEFAULT_ARRAY: Final = list(PLACEHOLDER.encode())
EPOCH: Final = datetime(1970, 1, 1)  # noqa: DTZ001  # for columns without a time zone
ENVELOPE: Final = frozenset(("op", "source", "before", "after"))
INFINITIES: Final = {
    "date": {2**31 - 1: "infinity", -(2**31): "-infinity"},
    "timestamp-ms": {9223372036825200000: "infinity", -9223372036832400000: "-infinity"},
    "timestamp-us": {2**63 - 1: "infinity", -(2**63): "-infinity"},
}
"""The numbers that stand for PostgreSQL's infinite values, by logical type."""
INFINITE_DATES: Final = INFINITIES["date"]
INFINITE_TIMESTAMPS: Final = INFINITIES["timestamp-ms"] | INFINITIES["timestamp-us"]
NOT_FINITE: Final = {"NaN": "NAN", "Infinity": "POSITIVE_INFINITY", "-Infinity": "NEGATIVE_INFINITY"}
"""Maps PostgreSQL's spelling of each non-finite decimal to Debezium's spelling."""


class UnavailableArray(list[int]):
    """The placeholder for an array of numbers, which are the bytes of its text, and never dates."""


def is_unavailable_array(items: object) -> bool:
    """Return whether an array is a placeholder. Once it is serialized, only the default one is recognized."""
    return isinstance(items, UnavailableArray) or items == _DEFAULT_ARRAY


def is_event(value: Mapping[Any, Any]) -> bool:
    """Return whether a value is a complete change event, rather than a plain row."""
    return "op" in value and value.keys() >= ENVELOPE and isinstance(value["source"], dict)


def is_rerouted(event: Mapping[Any, Any], topic: str) -> bool:
    """Return whether an event is for a table that belongs to another topic, ignoring any mirror prefix."""
    source = event["source"]
    own_topic = f".{source.get('name')}.{source.get('schema') or source.get('db')}.{source.get('table')}"
    return "table" in source and not f".{topic}".endswith(re.sub(r"[^a-zA-Z0-9._-]", "_", own_topic))


def placeholders(text: str) -> tuple[Any, ...]:
    """Return every form that the unchanged-value placeholder can take, with and without a schema."""
    data = text.encode()
    encoded = b64encode(data).decode()
    return text, data, encoded, [text], [data], [encoded], list(data), {text: text}


def time_of_day(since_midnight: timedelta) -> time:
    """Convert a duration since midnight to a time of day, raising ValueError if it is out of range."""
    if since_midnight.days:
        raise ValueError("It is not a valid time of day.")
    return (EPOCH + since_midnight).time()
