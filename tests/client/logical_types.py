"""Each Avro 1.12 logical type, with its stored value, Python object and JSON form."""

from datetime import UTC, date, datetime, time
from decimal import Decimal
from io import BytesIO
from typing import Any
from uuid import UUID

from fastavro import schemaless_writer

_SECONDS = 1_772_375_400
_TEXT = "2026-03-01T14:30:00"
_MOMENT = datetime.fromisoformat(f"{_TEXT}.123456")
_UUID = UUID(int=7)
_DURATION = {"months": 1, "days": 2, "milliseconds": 3}


def _type(kind: str, name: str, **attributes: object) -> dict[str, object]:
    return {"type": kind, "logicalType": name, **attributes} | ({"name": "F"} if kind == "fixed" else {})


LOGICAL_TYPES: list[tuple[dict[str, object], object, object, object]] = [
    (_type("bytes", "decimal", precision=5, scale=2), b"\4\xe2", Decimal("12.50"), "12.50"),
    (_type("fixed", "decimal", precision=4, scale=2, size=2), b"\xff\xff", Decimal("-0.01"), "-0.01"),
    (_type("bytes", "big-decimal"), b"\4\4\xe2\4", Decimal("12.50"), "12.50"),
    (_type("string", "uuid"), str(_UUID), _UUID, str(_UUID)),
    (_type("fixed", "uuid", size=16), _UUID.bytes, _UUID, str(_UUID)),
    (_type("fixed", "duration", size=12), b"\1\0\0\0\2\0\0\0\3\0\0\0", _DURATION, _DURATION),
    (_type("int", "date"), -1, date(1969, 12, 31), "1969-12-31"),
    (_type("int", "date"), 2**31 - 1, 2**31 - 1, 2**31 - 1),
    (_type("int", "time-millis"), 61_001, time(0, 1, 1, 1_000), "00:01:01.001"),
    (_type("long", "time-micros"), 1, time(0, 0, 0, 1), "00:00:00.000001"),
    (
        _type("long", "timestamp-millis"),
        -1,
        datetime(1969, 12, 31, 23, 59, 59, 999_000, UTC),
        "1969-12-31T23:59:59.999Z",
    ),
    (
        _type("long", "timestamp-micros"),
        _SECONDS * 10**6 + 123_456,
        _MOMENT.replace(tzinfo=UTC),
        f"{_TEXT}.123456Z",
    ),
    (
        _type("long", "timestamp-nanos"),
        _SECONDS * 10**9 + 123_456_789,
        _MOMENT.replace(tzinfo=UTC),
        f"{_TEXT}.123456789Z",
    ),
    (
        _type("long", "local-timestamp-millis"),
        _SECONDS * 1000,
        _MOMENT.replace(microsecond=0),
        f"{_TEXT}.000",
    ),
    (_type("long", "local-timestamp-micros"), _SECONDS * 10**6 + 123_456, _MOMENT, f"{_TEXT}.123456"),
    (_type("long", "local-timestamp-nanos"), _SECONDS * 10**9 + 123_456_000, _MOMENT, f"{_TEXT}.123456000"),
    (_type("long", "unknown"), 5, 5, 5),
]


def encoded(type_: Any, datum: object) -> bytes:
    """Encode the stored value of a logical type."""
    schemaless_writer(
        out := BytesIO(), {key: type_[key] for key in type_.keys() & {"type", "name", "size"}}, datum
    )
    return out.getvalue()
