"""Converts Avro logical types to Python objects or strings, such as `"12.50"` for unscaled 1250.

Every logical type in Avro 1.12 is supported. A value that its type can't represent is left as a number or
bytes.
"""

import re
from collections.abc import Callable
from datetime import UTC, date, datetime, time, timedelta
from decimal import Context, Decimal, DecimalException, Inexact, InvalidOperation
from io import BytesIO
from struct import Struct
from typing import Any, Final
from uuid import UUID

from fastavro import schemaless_reader

from ottla.client.schemas.avro_plain import label_of
from ottla.client.serdes.invalid_data import InvalidData
from ottla.java.double import short_float32
from ottla.schemas.avro.types import Type
from ottla.schemas.iso_times import parse_iso_date, parse_iso_time, parse_iso_timestamp

_DIGITS_MAX: Final = 1_000
"""Longer numbers are left as bytes, because converting them takes quadratic time."""
_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)
_FRACTION_DIGITS: Final = {"millis": 3, "micros": 6, "nanos": 9}
_TIME_TYPES: Final = {
    ("int", "date"),
    ("int", "time-millis"),
    ("long", "time-micros"),
    *(("long", f"{local}timestamp-{unit}") for local in ("", "local-") for unit in _FRACTION_DIGITS),
}
_DEBEZIUM_TIMES: Final = {
    "io.debezium.time.Date": "date",
    "io.debezium.time.Time": "time-millis",
    "io.debezium.time.MicroTime": "time-micros",
    "io.debezium.time.Timestamp": "local-timestamp-millis",
    "io.debezium.time.MicroTimestamp": "local-timestamp-micros",
    "io.debezium.time.NanoTimestamp": "local-timestamp-nanos",
}
"""Connect's converters only name these types, although Avro has logical types with the same encoding."""
_PLAIN_KINDS: Final = frozenset({"null", "boolean", "int", "long", "double", "bytes", "string"})
"""The kinds whose values need no conversion, unless an attribute gives them a logical type."""
_DURATION: Final = Struct("<III")
_BIG_DECIMAL: Final = {
    "type": "record",
    "name": "BigDecimal",
    "fields": [{"name": "unscaled", "type": "bytes"}, {"name": "scale", "type": "int"}],
}

Converter = Callable[[Any, Type], Any]
"""A function that converts one logical value: either `as_object` or `as_text`."""


def is_decimal(type_: Type) -> bool:
    if type_.kind not in ("bytes", "fixed") or _logical_name(type_) != "decimal":
        return False
    precision = type_.attributes.get("precision")
    scale = type_.attributes.get("scale", 0)
    return type(precision) is type(scale) is int and 0 <= scale <= precision <= _DIGITS_MAX and precision > 0


def is_time(type_: Type) -> bool:
    """Return whether a type is a date, a time of day or a timestamp."""
    return (type_.kind, _logical_name(type_)) in _TIME_TYPES


def _logical_name(type_: Type) -> str:
    attributes = type_.attributes
    return str(attributes.get("logicalType") or _DEBEZIUM_TIMES.get(str(attributes.get("connect.name")), ""))


def with_logical_types(datum: Any, type_: Type, convert: Converter, *, has_labels: bool = False) -> Any:
    """Convert the logical values in a datum whose union values are labelled with their types.

    The result only keeps the labels if `has_labels` is set.
    """
    if type_.kind in _PLAIN_KINDS and not type_.attributes:
        return datum

    match type_.kind, datum:
        case "union", dict():
            [(label, value)] = datum.items()
            branch = next(branch for branch in type_.inner if label_of(branch) == label)
            value = with_logical_types(value, branch, convert, has_labels=has_labels)
            return {label: value} if has_labels else value
        case "array", list():
            return [
                with_logical_types(item, type_.inner[0], convert, has_labels=has_labels) for item in datum
            ]
        case _, dict():
            return {
                name: with_logical_types(
                    item,
                    type_.inner[0] if type_.inner else type_.fields[name].type,
                    convert,
                    has_labels=has_labels,
                )
                for name, item in datum.items()
            }
    try:
        return convert(datum, type_) if type_.kind == "float" or _logical_name(type_) else datum
    except (ArithmeticError, ValueError, EOFError, IndexError):
        return datum


def as_object(datum: Any, type_: Type) -> Any:
    """Convert to a Decimal, UUID, date, time, datetime or duration dict, truncating nanoseconds."""
    match _logical_name(type_), datum:
        case _, int() if is_time(type_):
            return _time_of(datum, _logical_name(type_))
        case _, bytes() if len(datum) <= _DIGITS_MAX and is_decimal(type_):
            return Decimal(f"{int.from_bytes(datum, signed=True)}e-{type_.attributes.get('scale', 0)}")
        case "big-decimal", bytes() if len(datum) <= _DIGITS_MAX:
            parts: Any = schemaless_reader(BytesIO(datum), _BIG_DECIMAL, None)
            return Decimal(f"{int.from_bytes(parts['unscaled'], signed=True)}e{-parts['scale']}")
        case "uuid", bytes():
            return UUID(bytes=datum)
        case "uuid", str():
            return UUID(datum)
        case "duration", bytes() if len(datum) == _DURATION.size:
            return dict(zip(("months", "days", "milliseconds"), _DURATION.unpack(datum), strict=True))
    return datum


def as_text(datum: Any, type_: Type) -> Any:
    """Like `as_object`, but return strings for use in JSON. Dates and times are in ISO 8601 format."""
    if type_.kind == "float":
        return short_float32(datum)

    value = datum if isinstance(datum, str) else as_object(datum, type_)
    if isinstance(value, datetime | time):
        digits = _FRACTION_DIGITS[_logical_name(type_).rpartition("-")[2]]
        seconds = value.replace(tzinfo=None).isoformat(timespec="seconds")
        return f"{seconds}.{datum % 10**digits:0{digits}}{'Z' if value.tzinfo else ''}"
    if isinstance(value, Decimal) and is_decimal(type_):
        return format(value, "f")
    return str(value) if isinstance(value, Decimal | date | UUID) else value


def _time_of(number: int, name: str) -> date | time | int:
    if name == "date":
        return _EPOCH.date() + timedelta(days=number)
    kind, _, unit = name.rpartition("-")
    moment = _EPOCH + timedelta(microseconds=number * 10**6 // 10 ** _FRACTION_DIGITS[unit])
    if kind == "time":
        return moment.time() if moment.date() == _EPOCH.date() else number
    return moment if kind == "timestamp" else moment.replace(tzinfo=None)


def encode_temporal(text: str, type_: Type, path: str) -> int:
    """Encode an ISO 8601 date or time without rounding. Raises InvalidData."""
    kind, _, unit = _logical_name(type_).rpartition("-")
    try:
        if unit == "date":
            return (parse_iso_date(text) - _EPOCH.date()).days
        digits = _FRACTION_DIGITS[unit]
        moment = (
            datetime.combine(_EPOCH, parse_iso_time(text)) if kind == "time" else parse_iso_timestamp(text)
        )
        fraction = fraction_match[1].rstrip("0") if (fraction_match := re.search(r"[.,](\d+)", text)) else ""
        if len(fraction) <= digits and (moment.tzinfo is not None) == (kind == "timestamp"):
            seconds = (moment.replace(tzinfo=moment.tzinfo or UTC) - _EPOCH) // timedelta(seconds=1)
            return int(seconds * 10**digits + int(fraction.ljust(digits, "0")))
    except ValueError:
        pass
    raise InvalidData(f"Expected a `{type_}`, such as {as_text(0, type_)} - at `{path}`")


def encode_decimal(number: Any, type_: Type, path: str) -> bytes:
    """Encode a decimal, given as a number or a string, without rounding. Raises InvalidData."""
    precision = type_.attributes["precision"]
    scale = type_.attributes.get("scale", 0)
    exact = Context(prec=precision, traps=[Inexact, InvalidOperation])
    try:
        unscaled = int(exact.quantize(exact.scaleb(Decimal(str(number)), scale), Decimal(1)))
        size = type_.attributes.get("size") or max(unscaled, ~unscaled).bit_length() // 8 + 1
        return unscaled.to_bytes(size, signed=True)
    except (DecimalException, ValueError, OverflowError):
        raise InvalidData(
            f"Expected a number with at most {precision} digits and {scale} decimal places - at `{path}`"
        ) from None
