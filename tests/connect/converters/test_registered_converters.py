"""Tests for the Avro, JSON Schema and Protobuf converters."""

import json
from dataclasses import dataclass, make_dataclass, replace
from datetime import UTC, date, datetime, time
from decimal import Decimal
from typing import Annotated, Any, Literal, NamedTuple
from uuid import uuid4

import pytest

from ottla.client.schemas import Avro, SchemaRegistry
from ottla.client.schemas.as_json import from_json, to_json
from ottla.client.schemas.schema import ResolvedSchema
from ottla.client.serdes.schema_ids import id_prefix
from ottla.connect import ConnectError, Converter, DataError, Schema, Type
from ottla.connect.api.schema import DATE_SCHEMA, TIME_SCHEMA, TIMESTAMP_SCHEMA, decimal_schema
from ottla.connect.converters.registered.avro import AvroConverter
from ottla.connect.converters.registered.json_schema import JsonSchemaConverter
from ottla.connect.converters.registered.protobuf import ProtobufConverter
from ottla.testing import broker, schema_registry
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
    **{name: (TEXT, name) for name in ("名前", "住所", "a-b", "a_b", "aB")},
    "no_list": (Schema(Type.ARRAY, optional=True, value_schema=TEXT), None),
    "empty_list": (Schema(Type.ARRAY, optional=True, value_schema=TEXT), []),
    "no_map": (Schema(Type.MAP, optional=True, key_schema=TEXT, value_schema=TEXT), None),
    "days": (Schema(Type.INT32, name="io.debezium.time.Date", version=1), 3),
    "beds": (Schema(Type.ARRAY, value_schema=BED), [{"number": 1}]),
    "by_ward": (Schema(Type.MAP, key_schema=TEXT, value_schema=BED), {"a": {"number": 2}}),
}
STAY = Schema(
    Type.STRUCT, name="io.confluent.Stay", fields={name: each for name, (each, _) in FIELDS.items()}
)
VALUE = {name: each for name, (_, each) in FIELDS.items()}
ALL = pytest.mark.parametrize(
    "class_",
    [AvroConverter, JsonSchemaConverter, pytest.param(ProtobufConverter, marks=pytest.mark.integration)],
)


@pytest.fixture
def url() -> str:
    return f"mock://{uuid4()}"


def converter(class_: type[Converter], url: str, **keys: str) -> Converter:
    return class_.from_properties(
        {"schema.registry.url": url, **{k.replace("_", "."): v for k, v in keys.items()}}
    )


@ALL
def test_every_connect_type_round_trips(class_: type[Converter], url: str) -> None:
    schema, value = converter(class_, url).deserialize(
        "t", converter(class_, url).serialize("t", STAY, VALUE)
    )
    assert value == VALUE
    assert schema is not None
    assert [(k, v.type, v.name) for k, v in schema.fields.items()] == [
        (k, v.type, v.name) for k, v in STAY.fields.items()
    ]
    assert (
        converter(class_, url).deserialize("u", converter(class_, url).serialize("u", schema, value))[1]
        == VALUE
    )


@ALL
def test_a_struct_can_gain_an_optional_field_but_other_changes_fail_the_task(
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
def test_a_schemaless_value_is_written_with_the_latest_schema_or_rejected(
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


def test_foreign_avro_unions_become_structs_and_recursive_types_become_schemaless(url: str) -> None:
    def read(subject: str, schema: Any, value: Any) -> tuple[Schema | None, Any]:
        serde = Avro(SchemaRegistry(url), json.dumps(schema), dict)
        serde.register_blocking(subject)
        return converter(AvroConverter, url).deserialize("t", serde.serialize(value))

    assert read("a", record(a=["null", "int", "string"]), {"a": "x"})[1] == {
        "a": {"int": None, "string": "x"}
    }
    assert read("b", record(next=["null", "R"]), {"next": {"next": None}}) == (None, {"next": {"next": None}})


@pytest.mark.parametrize(
    ("content", "is_lossy"),
    [
        ('{"private": 1}', True),
        ('{"beds": [{"number": 1, "private": 1}]}', True),
        ('{"wards": {"icu": {"private": 1}}}', True),
        ('{"private": null, "beds": [{"number": 1}], "wards": {"icu": {}}}', False),
    ],
)
def test_an_undeclared_json_property_is_only_dropped_by_choice(
    content: str, is_lossy: bool, url: str
) -> None:
    bed = {"type": "object", "properties": {"number": {"type": "integer"}}}
    properties = {
        "beds": {"type": "array", "items": bed},
        "wards": {"type": "object", "additionalProperties": bed},
    }
    foreign = ResolvedSchema("JSON", json.dumps({"type": "object", "properties": properties}))
    data = id_prefix(SchemaRegistry(url).register_blocking("t-value", foreign).number) + content.encode()

    _, value = converter(JsonSchemaConverter, url, object_additional_properties="true").deserialize("t", data)
    assert "private" not in str(value)
    if is_lossy:
        with pytest.raises(DataError, match=r"object\.additional\.properties=true") as raised:
            converter(JsonSchemaConverter, url).deserialize("t", data)
        assert "private" not in str(raised.value)
    else:
        assert converter(JsonSchemaConverter, url).deserialize("t", data)[1] == value


def test_optional_properties_in_a_foreign_json_schema_stay_optional(url: str) -> None:
    properties = {"id": {"type": "string"}, "ward": {"type": "string"}}
    foreign = ResolvedSchema(
        "JSON", json.dumps({"type": "object", "properties": properties, "required": ["id"]})
    )
    data = id_prefix(SchemaRegistry(url).register_blocking("t-value", foreign).number) + b'{"id": "7"}'

    schema, value = converter(JsonSchemaConverter, url).deserialize("t", data)
    assert schema is not None
    assert {name: field.optional for name, field in schema.fields.items()} == {"id": False, "ward": True}
    assert value == {"id": "7", "ward": None}


def test_an_unavailable_registry_does_not_make_a_record_invalid() -> None:
    with pytest.raises(ConnectError, match="can't be reached") as failed:
        converter(AvroConverter, "http://127.0.0.1:9").deserialize("t", b"\0\0\0\0\1")
    assert not isinstance(failed.value, DataError)


def read_back(class_: type[Converter], url: str, fields: dict[str, Schema], value: Any) -> Any:
    both = converter(class_, url)
    return both.deserialize("t", both.serialize("t", Schema(Type.STRUCT, fields=fields), value))


def read_foreign(class_: Any, url: str, schema: Any, content: bytes) -> Any:
    id_ = SchemaRegistry(url).register_blocking("foreign", ResolvedSchema(class_.kind, json.dumps(schema)))
    return converter(class_, url).deserialize("t", id_.number.to_bytes(5) + content)


@pytest.mark.parametrize("class_", [AvroConverter, JsonSchemaConverter])
def test_a_default_of_each_type_reaches_the_sink(class_: type[Converter], url: str) -> None:
    fields = {name: replace(schema, default=value) for name, (schema, value) in FIELDS.items()}
    schema, _ = read_back(class_, url, fields, VALUE)
    assert {name: each.default for name, each in schema.fields.items()} == VALUE


@ALL
def test_a_default_replaces_null_only_where_null_is_not_allowed(class_: type[Converter], url: str) -> None:
    fields = {"a": replace(TEXT, default="x"), "b": replace(TEXT, default="x", optional=True)}
    assert read_back(class_, url, fields, {"a": None, "b": None})[1] == {"a": "x", "b": None}


@ALL
def test_a_value_that_violates_its_own_schema_is_rejected(class_: type[Converter], url: str) -> None:
    fields = {"a": Schema(Type.INT8), "b": DATE_SCHEMA.as_optional()}
    for wrong in ({"a": None}, {"a": 300}, {"a": 1, "b": datetime(2020, 1, 1, 5, tzinfo=UTC)}):
        with pytest.raises(DataError):
            read_back(class_, url, fields, wrong)


@pytest.mark.integration
def test_protobuf_field_numbers_are_stable_and_never_reused(url: str) -> None:
    def numbers(names: str) -> list[str]:
        row = Schema(Type.STRUCT, fields=dict.fromkeys(names, TEXT))
        schema, _ = read_back(ProtobufConverter, url, {"after": row}, {"after": dict.fromkeys(names, "")})
        return [n for each in schema.fields["after"].fields.values() for n in each.parameters.values()]

    assert [numbers(each) for each in ("abc", "b", "bd")] == [["1", "2", "3"], ["2"], ["2", "4"]]
    assert numbers("abc") == ["1", "2", "3"]  # a record of the first version adds no version


def test_a_property_omitted_by_the_producer_gets_its_default(url: str) -> None:
    text = {"type": ["string", "null"], "default": "x"}
    schema = {"type": "object", "properties": {"a": text, "b": text}}
    assert read_foreign(JsonSchemaConverter, url, schema, b'{"b": null}')[1] == {"a": "x", "b": None}


def test_a_default_that_connect_cannot_express_leaves_the_records_readable(url: str) -> None:
    never = {"name": "a", "type": {"type": "long", "logicalType": "timestamp-millis"}, "default": 2**63 - 1}
    _, value = read_foreign(AvroConverter, url, record() | {"fields": [never]}, b"\0")
    assert value == {"a": datetime(1970, 1, 1, tzinfo=UTC)}


def test_a_time_of_day_beyond_24_hours_is_rejected(url: str) -> None:
    with pytest.raises(DataError, match="within a day"):
        read_foreign(AvroConverter, url, {"type": "int", "logicalType": "time-millis"}, b"\1")


def test_a_union_of_an_enum_and_a_string_can_be_written_again(url: str) -> None:
    union: list[Any] = [{"type": "enum", "name": "E", "symbols": ["A"]}, "string"]
    schema, value = read_foreign(
        AvroConverter, url, record(a=union, b=[union[0] | {"name": "F"}, "int"]), bytes(4)
    )
    assert read_back(AvroConverter, url, schema.fields, value)[1] == value


def test_plain_bytes_are_written_without_a_length_by_the_client_tools_and_converter(url: str) -> None:
    serde = Avro(SchemaRegistry(url), '"bytes"', bytes)
    serde.register_blocking("t-value")
    data = converter(AvroConverter, url).serialize("t", Schema(Type.BYTES), b"\2bc")
    assert serde.serialize(b"\2bc") == data == b"\0\0\0\0\1\2bc"
    assert serde.deserialize(data) == b"\2bc"
    assert from_json(serde.schema, to_json(serde.schema, b"\2bc").encode()) == b"\2bc"


def test_the_tools_show_json_numbers_in_full_and_never_write_nan() -> None:
    number = ResolvedSchema("JSON", '{"type": "number"}')
    assert to_json(number, b"12345678901234567.89") == "12345678901234567.89"
    with pytest.raises(ValueError, match="does not support NaN"):
        from_json(number, b"NaN")


@pytest.mark.parametrize("items", ["null", {"type": "record", "name": "Empty", "fields": []}])
def test_a_tiny_payload_that_expands_to_countless_empty_values_is_rejected(items: Any, url: str) -> None:
    schema, endless = {"type": "array", "items": items}, b"\xfe" + b"\xff" * 7 + b"\x7f\0"
    assert len(read_foreign(AvroConverter, url, schema, b"\4\0")[1]) == 2
    with pytest.raises(DataError, match="too many values"):
        read_foreign(AvroConverter, url, schema, endless)
    with pytest.raises(ValueError, match="too many values"):
        Avro(SchemaRegistry(url), json.dumps(schema), list).deserialize(b"\0\0\0\0\1" + endless)


def test_recursive_avro_is_read_unless_it_is_deep_enough_to_crash_the_process(url: str) -> None:
    texts = {"type": "map", "values": {"type": "array", "items": "string"}}
    schema = record(next=["null", "R"], texts=texts, ratio="double", big="long")
    serde = Avro(SchemaRegistry(url), json.dumps(schema), dict)
    serde.register_blocking("t-value")
    last = {"next": None, "texts": {"a": ["b", ""]}, "ratio": 0.5, "big": -(2**63)}
    assert serde.deserialize(serde.serialize(last | {"next": last})) == last | {"next": last}
    deep = b"\0\0\0\0\1" + b"\2" * 500_000
    with pytest.raises(ValueError, match="levels"):
        serde.deserialize(deep)
    with pytest.raises(DataError, match="levels"):
        converter(AvroConverter, url).deserialize("t", deep)


class Bed(NamedTuple):
    number: int


@dataclass
class Dose:
    mg: Annotated[Decimal, decimal_schema(2)] | None
    day: date
    beds: list[Bed]
    note: str | None = "none"
    route: Literal["oral", "iv"] = "oral"


@ALL
def test_a_dataclass_is_written_with_a_schema_derived_from_its_annotations(
    class_: type[Converter], url: str
) -> None:
    dose = Dose(Decimal("1.50"), date(2026, 1, 2), [Bed(7)], note=None)
    data = converter(class_, url).serialize("t", None, dose)
    assert converter(class_, url).deserialize("t", data)[1] == vars(dose) | {"beds": [{"number": 7}]}


@pytest.mark.parametrize("annotation", [Decimal, Any, dict, int | str])
def test_a_field_with_an_ambiguous_schema_is_reported(url: str, annotation: Any) -> None:
    with pytest.raises(ConnectError, match=r"Dose\.mg has no schema"):
        converter(AvroConverter, url).serialize("t", None, make_dataclass("Dose", [("mg", annotation)])(1))


def test_an_inherited_schema_that_cannot_be_read_fails_the_task_and_not_the_record() -> None:
    with broker() as kafka:
        topic = kafka.topic(cleanup_policy="compact")
        version = {"subject": "t-value", "version": 1}
        value = {**version, "id": 1, "schema": '"unknown"', "deleted": False}
        key = {"keytype": "SCHEMA", "magic": 1, **version}
        kafka.produce(topic, json.dumps(value).encode(), key=json.dumps(key).encode())
        with schema_registry(kafka, topic) as url, pytest.raises(ConnectError) as raised:
            AvroConverter(schema_registry_url=url).deserialize("t", b"\0\0\0\0\1\2")
        assert not isinstance(raised.value, DataError)


@pytest.fixture
def latest_protobuf(url: str) -> Converter:
    text = """syntax = "proto3";
        import "google/protobuf/wrappers.proto";
        message Chart {
          enum Sex { FEMALE = 0; MALE = 1; }
          message Dose { double mg = 1; }
          bool allergic = 1;
          Sex sex = 2;
          repeated string allergies = 3;
          map<string, string> notes = 4;
          Dose dose = 5;
          optional bool pregnant = 6;
          google.protobuf.BoolValue smokes = 7;
          oneof contact { string phone = 8; string email = 9; }
        }"""
    SchemaRegistry(url).register_blocking("t-value", ResolvedSchema("PROTOBUF", text))
    return converter(ProtobufConverter, url, use_latest_version="true")


@pytest.mark.integration
@pytest.mark.parametrize(
    ("value", "name"),
    [
        *(({name: None}, name) for name in ("allergic", "sex", "allergies", "notes")),
        ({"dose": {"mg": None}}, "mg"),
    ],
)
def test_a_null_is_rejected_if_protobuf_would_turn_it_into_a_value(
    latest_protobuf: Converter, value: dict[str, Any], name: str
) -> None:
    with pytest.raises(DataError, match=f"{name} is null"):
        latest_protobuf.serialize("t", None, value)


@pytest.mark.integration
def test_protobuf_keeps_the_nulls_that_it_can_represent_and_gives_absent_fields_their_default(
    latest_protobuf: Converter,
) -> None:
    nulls = {"dose": None, "pregnant": None, "smokes": None, "contact_0": {"phone": None, "email": "a"}}
    _, value = latest_protobuf.deserialize("t", latest_protobuf.serialize("t", None, nulls))
    assert value == nulls | {"allergic": False, "sex": "FEMALE", "allergies": [], "notes": {}}
