"""The logical types of fields, and how their values are decoded in Python.

A logical type says what a number or string means. It is identified by a name such as `int32`, `timestamp-us`,
`decimal:2` (which includes the scale) or `date[]`, and comes either from the field's schema or from a header
(see `type_header.py`). Ask `meaning` about a name, instead of taking it apart.
"""

import re
from base64 import b64decode
from collections.abc import Callable, Mapping
from datetime import UTC, time, timedelta
from decimal import Decimal
from functools import lru_cache
from typing import Any, Final, NamedTuple
from uuid import UUID

from ottla.connect.api.schema import (
    DATE_SCHEMA,
    DECIMAL_NAME,
    TIME_SCHEMA,
    TIMESTAMP_SCHEMA,
    Schema,
    Type,
    decimal_schema,
)
from ottla.connect.values.debezium import (
    EPOCH,
    INFINITE_DATES,
    INFINITE_TIMESTAMPS,
    time_of_day,
)
from ottla.connect.values.invalid_value import InvalidValue
from ottla.connect.values.numbers import decimal_from_bytes
from ottla.connect.values.times import DAY_MS, ISO_SCHEMAS
from ottla.java.double import short_float32

Convert = Callable[[Any], Any]
MICRO_INSTANT: Final = Schema(Type.INT64, name="ottla.time.MicroInstant", version=1)
NANO_INSTANT: Final = Schema(Type.INT64, name="ottla.time.NanoInstant", version=1)
DEBEZIUM_SCHEMAS: Final = {
    logical: Schema(kind, name=f"io.debezium.{name}", version=1)
    for logical, kind, name in (
        ("date", Type.INT32, "time.Date"),
        ("time-ms", Type.INT32, "time.Time"),
        ("time-us", Type.INT64, "time.MicroTime"),
        ("time-ns", Type.INT64, "time.NanoTime"),
        ("timestamp-ms", Type.INT64, "time.Timestamp"),
        ("timestamp-us", Type.INT64, "time.MicroTimestamp"),
        ("timestamp-ns", Type.INT64, "time.NanoTimestamp"),
        ("zoned", Type.STRING, "time.ZonedTimestamp"),
        ("zonedtime", Type.STRING, "time.ZonedTime"),
        ("date-iso", Type.STRING, "time.IsoDate"),
        ("time-iso", Type.STRING, "time.IsoTime"),
        ("timestamp-iso", Type.STRING, "time.IsoTimestamp"),
        ("year", Type.INT32, "time.Year"),
        ("period", Type.STRING, "time.Interval"),
        ("duration-us", Type.INT64, "time.MicroDuration"),
        ("duration-ns", Type.INT64, "time.NanoDuration"),
        ("decimal", Type.STRUCT, "data.VariableScaleDecimal"),
        ("json", Type.STRING, "data.Json"),
        ("uuid", Type.STRING, "data.Uuid"),
        ("point", Type.STRUCT, "data.geometry.Point"),
        ("bits", Type.BYTES, "data.Bits"),
    )
}
"""Debezium's schema for each logical type. Capture adds a struct's fields."""
BITS: Final = DEBEZIUM_SCHEMAS["bits"]
_BY_SCHEMA_NAME: Final[dict[str | None, str]] = {
    DATE_SCHEMA.name: "date",
    TIME_SCHEMA.name: "time-ms",
    TIMESTAMP_SCHEMA.name: "instant-ms",
    MICRO_INSTANT.name: "instant-us",
    NANO_INSTANT.name: "instant-ns",
    ISO_SCHEMAS["date"].name: "date-text",
    ISO_SCHEMAS["time"].name: "time-text",
    ISO_SCHEMAS["date-time"].name: "timestamp-text",
    **{schema.name: logical for logical, schema in DEBEZIUM_SCHEMAS.items()},
    "org.apache.avro.time-micros": "time-us",
    "org.apache.avro.timestamp-micros": "instant-us",
    "org.apache.avro.timestamp-nanos": "instant-ns",
    "org.apache.avro.local-timestamp-millis": "timestamp-ms",
    "org.apache.avro.local-timestamp-micros": "timestamp-us",
    "org.apache.avro.local-timestamp-nanos": "timestamp-ns",
    "org.apache.avro.uuid": "uuid",
    "org.apache.avro.duration": "period",
    "org.apache.avro.big-decimal": "decimal",
    "confluent.type.Decimal": "decimal",
    "google.protobuf.Duration": "duration-seconds",
    **{f"google.protobuf.{name}": "json" for name in ("Struct", "Value", "ListValue")},
}
_NANOSECONDS: Final = {"ms": 1_000_000, "us": 1000, "ns": 1}
_TEMPORAL: Final = frozenset({"date", "time", "timestamp", "instant", "zoned", "zonedtime"})


class Meaning(NamedTuple):
    """What a field's number or string means."""

    family: str
    """The type without its scale or unit, such as `timestamp` for `timestamp-us`, or `array`."""
    unit_ns: int | None = None
    """The unit in which an integer counts a date, a time or a duration. None if the type has no such unit."""
    scale: int | None = None
    """The number of digits after the point, for a decimal that is stored as its unscaled bytes."""
    is_local: bool | None = None
    """Whether a date or time has no zone. None for other types, and if only each value's text can tell."""

    @property
    def is_temporal(self) -> bool:
        """Whether this is a date, a time of day or a timestamp."""
        return self.family in _TEMPORAL


class Bits(bytes):
    """A bit string, with the least significant byte first."""


class Point(dict[str, Any]):
    """A point with the coordinates `x` and `y`."""


def logical_type(schema: Schema) -> str:
    """Return the name of a schema's logical type."""
    if schema.type is Type.ARRAY and schema.value_schema is not None:
        return f"{logical_type(schema.value_schema)}[]"
    if schema.name == DECIMAL_NAME:
        return f"decimal:{(schema.parameters or {}).get('scale', 0)}"
    return _BY_SCHEMA_NAME.get(schema.name) or schema.type.lower()


def is_logical(schema: Schema) -> bool:
    """Return whether a schema names a logical type, rather than a plain one such as `string` or `int32`."""
    if schema.type is Type.ARRAY and schema.value_schema is not None:
        return is_logical(schema.value_schema)
    return schema.name == DECIMAL_NAME or schema.name in _BY_SCHEMA_NAME


@lru_cache(256)
def meaning(logical: str) -> Meaning:
    """Return what a logical type means. An unknown name, as a header may hold, is a family of its own."""
    if logical.endswith("[]"):
        return Meaning("array")
    if scaled := re.fullmatch(r"decimal:([+-]?[0-9]{1,9})", logical):
        return Meaning("decimal", scale=int(scaled[1]))

    family, _, form = logical.partition("-")
    unit_ns = DAY_MS * 1_000_000 if logical == "date" else _NANOSECONDS.get(form)
    if family not in _TEMPORAL or (form == "text" and family != "date"):
        return Meaning(family, unit_ns)
    return Meaning(family, unit_ns, is_local=family in ("date", "time", "timestamp"))


def decoders(logical: str) -> Mapping[type, Convert]:
    """Return the functions that decode a logical type, keyed by the class of the incoming value.

    For example, a `date` can arrive as an `int` that counts days. Values of any other class don't need
    decoding, because a converter or transformation has already done it.
    """
    name, unit_ns, scale, _ = meaning(logical)
    if name == "array":
        inner = decoders(logical.removesuffix("[]"))
        return {list: lambda items: [inner.get(type(item), unchanged)(item) for item in items]}
    if scale is not None:
        schema = decimal_schema(scale)
        return {str: lambda text: decimal_from_bytes(from_base64(text), schema)}
    if logical.endswith("-iso"):  # Debezium appends a Z, although the value has no zone
        return {str: lambda text: text.removesuffix("Z")}
    if name in _WITH_UNIT and unit_ns:
        return {int: lambda count: INFINITE_TIMESTAMPS.get(count) or _WITH_UNIT[name](_span(count * unit_ns))}
    return _WITHOUT_UNIT.get(name, {})


def wall_ms_of(number: int, logical: str) -> int:
    """Convert a number to milliseconds since 1970. A plain number is assumed to be in that unit already.

    Raises ValueError for a time of day, a duration or a year.
    """
    name, unit_ns, _, _ = meaning(logical)
    if name in ("time", "duration", "year"):
        raise ValueError("It has no date.")
    return number * (unit_ns or 1_000_000) // 1_000_000


def unchanged(value: Any) -> Any:
    return value


def from_base64(text: str) -> bytes:
    return b64decode(text, validate=True)


def _span(nanoseconds: int) -> timedelta:
    if nanoseconds % 1000:
        raise InvalidValue(
            "No supported database stores nanoseconds. Use an integer column, and Flatten for a struct."
        )
    return timedelta(microseconds=nanoseconds // 1000)


def _time(since_midnight: timedelta) -> time | str:
    return "24:00:00" if since_midnight == timedelta(days=1) else time_of_day(since_midnight)


def _period(data: bytes) -> str:
    """Convert Avro's `duration`, which has months, days and milliseconds, to ISO 8601."""
    months, days, ms = (int.from_bytes(data[start : start + 4], "little") for start in (0, 4, 8))
    return f"P{months}M{days}DT{ms // 1000}.{ms % 1000:03}S"


def _variable_decimal(struct: Mapping[str, Any]) -> Decimal:
    unscaled = struct["value"]
    data = from_base64(unscaled) if isinstance(unscaled, str) else unscaled
    return decimal_from_bytes(data, decimal_schema(struct["scale"]))


_WITH_UNIT: Final[Mapping[str, Convert]] = {
    "time": _time,
    "timestamp": lambda span: EPOCH + span,
    "instant": lambda span: EPOCH.replace(tzinfo=UTC) + span,
    "duration": unchanged,
}
_WITHOUT_UNIT: Final[Mapping[str, Mapping[type, Convert]]] = {
    "float32": dict.fromkeys((float, Decimal, str), lambda number: short_float32(float(number))),
    "float64": dict.fromkeys((Decimal, str), float),
    "decimal": {dict: _variable_decimal},
    "bytes": {str: from_base64},
    "bits": {bytes: Bits, str: lambda text: Bits(from_base64(text))},
    "date": {int: lambda days: INFINITE_DATES.get(days) or EPOCH.date() + timedelta(days)},
    "duration": {dict: lambda parts: _span(parts["seconds"] * 10**9 + parts["nanos"])},
    "point": {dict: Point},
    "uuid": {bytes: lambda data: str(UUID(bytes=data))},
    "period": {bytes: _period},
}
