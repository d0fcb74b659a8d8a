"""The converters of Avro, JSON Schema and Protobuf."""

import json
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Any
from uuid import uuid4

import pytest

from ottla.client.schemas import Avro, SchemaRegistry
from ottla.connect import ConnectError, Converter, DataError, Schema, Type
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, decimal_schema
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.connect.converters.registered.json_schema import JsonSchemaConverter
from ottla.connect.converters.registered.protobuf import ProtobufConverter
from tests.schemas.test_avro import record

TEXT = Schema(Type.STRING)
BED = Schema(Type.STRUCT, name="ward.Bed", fields={"number": Schema(Type.INT16)})
FIELDS: dict[str, tuple[Schema, Any]] = {
    "name": (TEXT, "é"),
    "unit/kg": (TEXT.as_optional(), None),
    "big": (Schema(Type.INT64), -(2**63)),
    "ratio": (Schema(Type.FLOAT64), 0.1),
    "is_new": (Schema(Type.BOOLEAN), False),
    "scan": (Schema(Type.BYTES), b"\0\xff"),
    "dose": (decimal_schema(2), Decimal("-1.50")),
    "born": (DATE_SCHEMA, date(1930, 1, 2)),
    "round": (TIME_SCHEMA, time(7, 30, 0, 5000)),
    "seen": (TIMESTAMP_SCHEMA.as_optional(), datetime(1969, 12, 31, 23, 59, 59, 999_000, UTC)),
    "before": (BED.as_optional(), None),
    "after": (BED.as_optional(), {"number": 7}),
    "beds": (Schema(Type.ARRAY, value_schema=BED), [{"number": 1}]),
    "by_ward": (Schema(Type.MAP, key_schema=TEXT, value_schema=BED), {"a": {"number": 2}}),
}
STAY = Schema(Type.STRUCT, name="ward.Stay", fields={name: each for name, (each, _) in FIELDS.items()})
VALUE = {name: each for name, (_, each) in FIELDS.items()}
ALL = pytest.mark.parametrize(
    "class_",
    [AvroConverter, JsonSchemaConverter, pytest.param(ProtobufConverter, marks=pytest.mark.integration)],
)


@pytest.fixture
def url() -> str:
    return f"mock://{uuid4()}"


def converter(class_: type[Converter], url: str, **keys: str) -> Converter:
    return class_.configured(
        {"schema.registry.url": url, **{k.replace("_", "."): v for k, v in keys.items()}}
    )


@ALL
def test_each_type_of_connect_is_read_as_it_was_written(class_: type[Converter], url: str) -> None:
    schema, value = converter(class_, url).deserialize(
        "t", converter(class_, url).serialize("t", STAY, VALUE)
    )
    assert value == VALUE
    assert schema is not None
    assert [(k, v.type) for k, v in schema.fields.items()] == [(k, v.type) for k, v in STAY.fields.items()]
    assert (
        converter(class_, url).deserialize("u", converter(class_, url).serialize("u", schema, value))[1]
        == VALUE
    )


@ALL
def test_a_struct_can_gain_an_optional_field_and_another_change_fails_the_task(
    class_: type[Converter], url: str
) -> None:
    def write(**fields: Schema) -> None:
        schema = Schema(Type.STRUCT, name="S", fields=fields)
        converter(class_, url).serialize(
            "t", schema, {name: None if each.optional else "" for name, each in fields.items()}
        )

    write(a=TEXT)
    write(a=TEXT, b=TEXT.as_optional())
    with pytest.raises(ConnectError, match="incompatible") as failed:
        write(a=TEXT, b=BED.as_optional())
    assert not isinstance(failed.value, DataError)


@ALL
def test_a_value_without_a_schema_is_written_with_the_latest_one_or_refused(
    class_: type[Converter], url: str
) -> None:
    converter(class_, url).serialize("t", BED, {"number": 1})
    latest = converter(class_, url, use_latest_version="true")
    assert latest.deserialize("t", latest.serialize("t", None, {"number": 2}))[1] == {"number": 2}
    for wrong in ({"number": "tiger"}, {"number": 2, "tiger": 1}):
        with pytest.raises(DataError) as refused:
            latest.serialize("t", None, wrong)
        assert "tiger" not in str(refused.value)
    with pytest.raises(DataError, match=r"use\.latest\.version"):
        converter(class_, url).serialize("t", None, {"number": 2})


def test_avro_of_other_producers_has_unions_as_structs_and_no_schema_if_it_is_recursive(url: str) -> None:
    def read(subject: str, schema: Any, value: Any) -> tuple[Schema | None, Any]:
        serde = Avro(SchemaRegistry(url), json.dumps(schema), dict)
        serde.register_blocking(subject)
        return converter(AvroConverter, url).deserialize("t", serde.serialize(value))

    assert read("a", record(a=["null", "int", "string"]), {"a": "x"})[1] == {
        "a": {"int": None, "string": "x"}
    }
    assert read("b", record(next=["null", "R"]), {"next": {"next": None}}) == (None, {"next": {"next": None}})


def test_a_registry_that_is_away_makes_no_record_wrong() -> None:
    with pytest.raises(ConnectError, match="can't be reached") as failed:
        converter(AvroConverter, "http://127.0.0.1:9").deserialize("t", b"\0\0\0\0\1")
    assert not isinstance(failed.value, DataError)
