"""Tests that a source record is restored unchanged from its dead letter."""

import math
from datetime import UTC, date, datetime, time
from decimal import Decimal

import pytest

from ottla.connect import Header, Schema, Type
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter
from ottla.connect.tasks.dead_letters import Formats, restored_headers
from tests.connect.tasks.running import worker_config

VALUES = [
    Decimal("12345678901234567890.10"),
    datetime(2026, 1, 2, 3, 4, 5, 678901, tzinfo=UTC),
    date(2026, 1, 2),
    time(3, 4),
    b"\xff",
    math.nan,
    -math.inf,
    1e22,
    2**70,
    "\udcff",
    {1: "a", "1": "b"},
    {"$decimal": "1"},
]


@pytest.mark.parametrize("value", VALUES, ids=ascii)
def test_a_value_without_a_schema_keeps_its_types(value: object) -> None:
    formats = Formats(worker_config())
    for given in (value, {"a": [value]}):
        assert repr(formats.decode(*formats.encode(None, given))) == repr((None, given))


def test_a_null_is_not_replaced_by_the_field_default() -> None:
    formats = Formats(worker_config())
    schema = Schema(Type.STRUCT, fields={"unit": Schema(Type.STRING, optional=True, default="mg")})
    assert formats.decode(*formats.encode(schema, {"unit": None})) == (schema, {"unit": None})


def test_a_defaulted_required_field_round_trips_with_its_schema() -> None:
    formats = Formats(worker_config())
    schema = Schema(Type.STRUCT, fields={"unit": Schema(Type.STRING, default="mg")})
    assert formats.decode(*formats.encode(schema, {"unit": None})) == (schema, {"unit": "mg"})


@pytest.mark.parametrize(
    "data", [b'{"$decimal":"x"}', b'{"$date":1}', b'{"$map":[[[],1]]}', b"[" * 9_999], ids=len
)
def test_a_corrupt_dead_letter_is_an_invalid_value(data: bytes) -> None:
    with pytest.raises(ValueError, match="corrupt"):
        Formats(worker_config()).decode("json", data)


@pytest.mark.parametrize("text", ["007", "1.50", "1e5", "+4930", "null", '{"a": 1}'])
def test_a_header_that_looks_like_another_type_stays_a_string(text: str) -> None:
    restored = restored_headers(SimpleHeaderConverter(), "t", [("a", text.encode())])
    assert restored == (Header("a", text, Schema(Type.STRING)),)
