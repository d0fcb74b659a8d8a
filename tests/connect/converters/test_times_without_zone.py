"""Tests that no converter takes a time without a zone for a time in UTC."""

from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta, timezone
from typing import Any
from uuid import uuid4

import pytest

from ottla.connect import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, Converter, DataError, Schema, Type
from ottla.connect.converters.json.converter import JsonConverter
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.connect.converters.registered.json_schema import JsonSchemaConverter
from ottla.connect.converters.registered.protobuf import ProtobufConverter
from ottla.connect.converters.simple_header_converter import SimpleHeaderConverter
from ottla.connect.converters.string_converter import StringConverter

LOCAL = datetime(2026, 3, 1, 8, 30)  # noqa: DTZ001
MADRID = timezone(timedelta(hours=1))
REGISTERED = [
    AvroConverter,
    JsonSchemaConverter,
    pytest.param(ProtobufConverter, marks=pytest.mark.integration),
]
each_converter = pytest.mark.parametrize("kind", [JsonConverter, *REGISTERED])


@dataclass
class Visit:
    seen: datetime


def create(kind: type[Converter], url: str = "", **settings: str) -> Converter:
    return kind.from_properties({"schema.registry.url": url or f"mock://{uuid4()}", **settings})


def round_trip(converter: Converter, field: Schema, value: Any) -> Any:
    data = converter.serialize("t", Schema(Type.STRUCT, fields={"seen": field}), {"seen": value})
    return converter.deserialize("t", data)[1]["seen"]


@each_converter
@pytest.mark.parametrize(
    ("schema", "value"),
    [
        (TIMESTAMP_SCHEMA, LOCAL.replace(tzinfo=MADRID)),
        (DATE_SCHEMA, LOCAL.date()),
        (TIME_SCHEMA, LOCAL.time()),
    ],
)
def test_an_instant_a_date_and_a_local_time_of_day_need_no_zone(kind, schema, value):
    assert round_trip(create(kind), schema, value) == value


@each_converter
@pytest.mark.parametrize("value", [LOCAL, LOCAL.date(), LOCAL.time()])
def test_a_timestamp_rejects_a_value_without_a_zone(kind, value):
    with pytest.raises(DataError, match=r"Field seen: .*no time zone.*tzinfo"):
        round_trip(create(kind), TIMESTAMP_SCHEMA, value)


@each_converter
def test_a_time_of_day_with_an_offset_is_not_moved_to_utc(kind):
    with pytest.raises(DataError, match=r"Field seen: .*offset"):
        round_trip(create(kind), TIME_SCHEMA, time(8, 30, tzinfo=MADRID))


@pytest.mark.parametrize("kind", REGISTERED)
def test_a_dataclass_needs_a_zone_in_its_datetime(kind):
    create(kind).serialize("t", None, Visit(LOCAL.replace(tzinfo=UTC)))
    with pytest.raises(DataError, match="no time zone"):
        create(kind).serialize("t", None, Visit(LOCAL))


@pytest.mark.parametrize("kind", [AvroConverter, REGISTERED[-1]])
def test_a_timestamp_in_the_latest_schema_needs_a_zone(kind):
    url = f"mock://{uuid4()}"
    create(kind, url).serialize("t", None, Visit(LOCAL.replace(tzinfo=UTC)))
    with pytest.raises(DataError, match="no time zone"):
        create(kind, url, **{"use.latest.version": "true"}).serialize("t", None, {"seen": LOCAL})


@pytest.mark.parametrize(
    ("schema", "value", "text"),
    [
        (None, LOCAL, "2026-03-01T08:30:00.000"),
        (None, LOCAL.replace(microsecond=1), "2026-03-01T08:30:00.000001"),
        (None, LOCAL.time(), "08:30:00.000"),
        (None, date(1970, 1, 1), "1970-01-01"),
        (None, LOCAL.replace(tzinfo=MADRID), "2026-03-01T07:30:00.000Z"),
        (TIMESTAMP_SCHEMA, datetime(2026, 3, 1, tzinfo=UTC), "2026-03-01T00:00:00.000Z"),
        (TIME_SCHEMA, LOCAL.time(), "08:30:00.000Z"),  # Java only recognizes a Time by its Z
    ],
)
def test_a_header_shows_whether_a_time_has_a_zone(schema, value, text):
    assert SimpleHeaderConverter().serialize("t", schema, value) == text.encode()


def test_the_string_converter_names_no_zone_for_a_local_time():
    assert StringConverter().serialize("t", None, LOCAL) == b"Sun Mar 01 08:30:00 2026"
