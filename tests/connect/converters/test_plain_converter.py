"""Tests that `PlainConverter` and Ottla's client read each other's keys and values."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal
from enum import StrEnum
from uuid import UUID

import pytest

from ottla.client import ConsumerRecord, Topic
from ottla.connect import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, DataError, Schema, Type, decimal_schema
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.plain_converter import PlainConverter

KEYS = PlainConverter.from_properties({"converter.type": "key"})
VALUES = PlainConverter.from_properties({"converter.type": "value"})
JSON = JsonConverter.from_properties({"schemas.enable": "false"})
Ward = StrEnum("Ward", {"ICU": "icu"})


def debezium(kind, name):
    return Schema(kind, name=f"io.debezium.time.{name}")


@pytest.mark.parametrize("key", ["A-1", "007", "", "año 7", '"chest pain"', "null", UUID(int=7), Ward.ICU])
def test_a_text_key_has_the_bytes_that_the_client_gives_it(key):
    assert KEYS.serialize("t", None, key) == Topic("t", key=type(key)).serialize(b"", key)[1]


@pytest.mark.parametrize(
    ("schema", "key"),
    [
        (None, 7),
        (None, {"id": "A-1", "site": 2}),
        (None, b"007"),
        (None, None),
        (Schema(Type.STRING, optional=True), None),
        (DATE_SCHEMA, date(1980, 5, 17)),
        (Schema(Type.STRUCT, fields={"id": decimal_schema(0)}), {"id": Decimal(7)}),
    ],
)
def test_any_other_key_has_the_bytes_that_json_converter_gives_it(schema, key):
    assert KEYS.serialize("t", schema, key) == JSON.serialize("t", schema, key)


@pytest.mark.parametrize(
    ("data", "key"),
    [
        *[(text.encode(), text) for text in ("007", "7", "1e3", "true", "", "[urgent] bed 7", '"a" or "b"')],
        (b'"A-1"', "A-1"),
        (b'{"id":7}', {"id": 7}),
        (b"[1]", [1]),
        (b"null", None),
    ],
)
def test_a_key_is_text_unless_it_is_a_json_object_array_string_or_null(data, key):
    assert KEYS.deserialize("t", data)[1] == key


@pytest.mark.parametrize("data", [(7).to_bytes(8), (-7).to_bytes(8, signed=True), b"\0\0\0\0\x01\x02A"])
def test_a_binary_key_is_invalid(data):
    with pytest.raises(DataError, match="LongConverter"):
        KEYS.deserialize("t", data)


@dataclass
class Stay:
    born: date
    dose: time
    seen: datetime
    admitted: datetime
    lasted: timedelta
    weight: Decimal
    balance: Decimal
    visits: list[date]


@pytest.mark.parametrize("is_captured", [False, True])
def test_a_dataclass_reads_the_dates_times_and_decimals_of_a_value(is_captured):
    stay = Stay(
        born=date(1980, 5, 17),
        dose=time(8, 30),
        seen=datetime.fromisoformat("1970-01-01T00:00:01.000002"),
        admitted=datetime(2026, 2, 11, 21, 30, tzinfo=UTC),
        lasted=timedelta(minutes=-90),
        weight=Decimal("61.50"),
        balance=Decimal("12345678901234567.89"),
        visits=[date(1970, 1, 2)],
    )
    day = debezium(Type.INT32, "Date")
    fields = {
        "born": (day, 3789) if is_captured else (DATE_SCHEMA, stay.born),
        "dose": (debezium(Type.INT32, "Time"), 30_600_000) if is_captured else (TIME_SCHEMA, stay.dose),
        "seen": (debezium(Type.INT64, "MicroTimestamp"), 1_000_002),
        "admitted": (TIMESTAMP_SCHEMA, stay.admitted),
        "lasted": (debezium(Type.INT64, "MicroDuration"), -5_400_000_000),
        "weight": (decimal_schema(2), stay.weight),
        "balance": (decimal_schema(2), stay.balance),
        "visits": (Schema(Type.ARRAY, value_schema=day), [1]),
    }
    schema = Schema(Type.STRUCT, fields={name: schema for name, (schema, _) in fields.items()})
    data = VALUES.serialize("t", schema, {name: value for name, (_, value) in fields.items()})

    assert b'"weight":61.50,"balance":"12345678901234567.89"' in data
    assert Topic("t", value=Stay).deserialize(ConsumerRecord("t", 0, 0, 0, None, data)).value == stay


@pytest.mark.parametrize(
    ("schema", "value"),
    [(DATE_SCHEMA, "today"), (decimal_schema(2), "GAY="), (debezium(Type.INT32, "Date"), "1")],
)
def test_a_value_that_does_not_fit_its_schema_is_invalid(schema, value):
    with pytest.raises(DataError, match="Invalid type"):
        VALUES.serialize("t", schema, value)


def test_a_text_value_keeps_its_quotes_and_bytes_stay_as_they_are():
    assert [VALUES.serialize("t", None, value) for value in ("007", b"007")] == [b'"007"', b"007"]


@pytest.mark.parametrize("data", [b"007", b"", b" ", b"bed 7", b'{"bed":'])
def test_a_value_that_is_not_json_is_invalid_instead_of_a_number_or_a_tombstone(data):
    with pytest.raises(DataError, match="StringConverter"):
        VALUES.deserialize("t", data)


def test_an_object_may_have_a_byte_order_mark():
    assert VALUES.deserialize("t", b'\xef\xbb\xbf{"bed":7}') == (None, {"bed": 7})
