"""Tests that the plain form of a value says what its encoded form meant."""

from datetime import UTC, date, datetime, time, timedelta
from decimal import Decimal

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.connect import DataError, Schema, Type
from ottla.connect.values.debezium import EPOCH, PLACEHOLDER
from ottla.connect.values.logical_types import _BY_SCHEMA_NAME, meaning
from ottla.connect.values.plain_form import plain_type, plain_value, speller

MICROSECOND = timedelta(microseconds=1)


def spelt(logical, value):
    return speller(logical)(value)


@given(st.datetimes())
def test_the_client_reads_a_spelt_date_or_time_as_the_same_one(moment):
    micros = (moment - EPOCH) // MICROSECOND
    assert msgspec.convert(spelt("timestamp-us", micros), datetime) == moment
    assert msgspec.convert(spelt("instant-ns", micros * 1000), datetime) == moment.replace(tzinfo=UTC)
    assert msgspec.convert(spelt("date", (moment - EPOCH).days), date) == moment.date()
    assert msgspec.convert(spelt("time-us", micros % 86_400_000_000), time) == moment.time()
    assert msgspec.convert(spelt("duration-us", micros), timedelta) == moment - EPOCH


@pytest.mark.parametrize(
    ("logical", "encoded", "plain"),
    [
        ("decimal:2", "GAY=", Decimal("61.50")),
        ("decimal:3", "GAY=", Decimal("6.150")),
        ("decimal", {"scale": 2, "value": b"\x18\x06"}, Decimal("61.50")),
        ("decimal", "1234", "1234"),
        ("time-ms", 30_600_000, "08:30:00"),
        ("time-us", 86_400_000_000, "24:00:00"),
        ("time-iso", "08:30:00Z", "08:30:00"),
        ("timestamp-ns", 1, "1970-01-01T00:00:00.000000001"),
        ("timestamp-us", 2**63 - 1, "infinity"),
        ("instant-ms", datetime(2026, 3, 1, tzinfo=UTC), "2026-03-01T00:00:00Z"),
        ("date", -(2**31), "-infinity"),
        ("date", 2_932_897, "+10000-01-01"),
        ("date", -735_160, "-0043-03-15"),
        ("date[]", [3789, None], ["1980-05-17", None]),
        ("date[]", list(PLACEHOLDER.encode()), list(PLACEHOLDER.encode())),
        ("duration-seconds", {"seconds": -1, "nanos": -5}, "-PT1.000000005S"),
        ("uuid", bytes(16), "00000000-0000-0000-0000-000000000000"),
    ],
)
def test_an_encoded_value_is_spelt_out(logical, encoded, plain):
    assert repr(spelt(logical, encoded)) == repr(plain)


@pytest.mark.parametrize("logical", sorted({*_BY_SCHEMA_NAME.values(), "decimal:2"}))
def test_a_plain_type_has_no_unit_or_scale_that_could_change_a_value(logical):
    plain = plain_type(logical)
    assert (meaning(plain).unit_ns, meaning(plain).scale, plain_type(plain)) == (None, None, plain)
    assert meaning(plain).is_local in (meaning(logical).is_local, None)


def test_a_time_of_day_beyond_midnight_is_invalid():
    with pytest.raises(DataError, match="not a valid time"):
        spelt("time-ms", 86_400_001)


def test_nested_fields_are_spelt_out_too():
    day = Schema(Type.INT32, name="io.debezium.time.Date", optional=True)
    visit = Schema(Type.STRUCT, fields={"day": day, "bed": Schema(Type.INT32)}, optional=True)
    schema = Schema(
        Type.STRUCT,
        fields={
            "visits": Schema(Type.ARRAY, value_schema=visit),
            "due": Schema(Type.MAP, key_schema=Schema(Type.STRING), value_schema=day),
        },
    )
    assert plain_value(schema, {"visits": [{"day": 1, "bed": 1}, None], "due": {"a": 2}}) == {
        "visits": [{"day": "1970-01-02", "bed": 1}, None],
        "due": {"a": "1970-01-03"},
    }
