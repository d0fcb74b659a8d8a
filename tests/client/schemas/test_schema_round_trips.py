"""Tests that values with schemas round-trip and interoperate with Confluent's serializers."""

import json
from collections.abc import Iterator
from dataclasses import asdict, dataclass, make_dataclass
from datetime import UTC, date, datetime, time
from decimal import Decimal
from traceback import format_exception
from typing import Any
from uuid import UUID
from zoneinfo import ZoneInfo

import pytest
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.common.serde import SchemaId
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.descriptor_pb2 import DescriptorProto
from google.protobuf.struct_pb2 import Struct
from google.protobuf.timestamp_pb2 import Timestamp
from google.protobuf.wrappers_pb2 import DoubleValue, StringValue
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from ottla.client.schemas import Avro, JsonSchema, Protobuf, SchemaRegistry
from tests.client.schemas.schema_registry import schema_registry

CONTEXT = SerializationContext("events", MessageField.VALUE)
SECRET = "Ana Ruiz"
few_examples = settings(max_examples=10, deadline=None, suppress_health_check=[HealthCheck.too_slow])


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with schema_registry("NONE") as running:
        yield running


@pytest.fixture(scope="module")
def confluent(url: str) -> Iterator[SchemaRegistryClient]:
    with SchemaRegistryClient({"url": url}) as client:
        yield client


def record(name: str, **fields: Any) -> dict[str, Any]:
    listed = [{"name": field, "type": type_} for field, type_ in fields.items()]
    return {"type": "record", "name": name, "namespace": "lab", "fields": listed}


def logical(type_: str, name: str, **more: int) -> dict[str, Any]:
    return {"type": type_, "logicalType": name, **more}


def avro(url: str, schema: Any, type_: Any, **more: Any) -> Avro[Any]:
    serde = Avro(SchemaRegistry(url), json.dumps(schema), type_, **more)
    serde.register_blocking("events-value")
    return serde


def box(hint: Any) -> Any:
    return make_dataclass("Box", [("field", hint)])


MILLIS = logical("long", "timestamp-millis")
MONEY = logical("bytes", "decimal", precision=9, scale=2)
MOMENTS = st.datetimes(timezones=st.just(UTC))
TEXTS = st.text("añ\0😀", max_size=3)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("type_", "hint", "values"),
    [
        ("long", int, st.integers(-(2**63), 2**63 - 1)),
        ("double", float, st.floats(allow_nan=False)),
        ("bytes", bytes, st.binary(max_size=3)),
        ({"type": "map", "values": "string"}, dict[str, str], st.dictionaries(TEXTS, TEXTS, max_size=2)),
        (logical("long", "timestamp-micros"), datetime, MOMENTS),
        (["null", logical("long", "timestamp-micros")], datetime | None, st.none() | MOMENTS),
        (logical("long", "local-timestamp-micros"), datetime, st.datetimes()),
        (logical("long", "time-micros"), time, st.times()),
        (logical("int", "date"), date, st.dates()),
        (logical("string", "uuid"), UUID, st.uuids()),
        (
            {"type": "array", "items": MONEY},
            list[Decimal],
            st.lists(st.decimals(-99, 99, places=2), max_size=2),
        ),
    ],
)
@few_examples
@given(data=st.data())
def test_avro_bytes_match_confluent_and_round_trip(
    url: str, confluent: SchemaRegistryClient, type_: Any, hint: Any, values: Any, data: st.DataObject
) -> None:
    schema, value, class_ = record("Box", field=type_), data.draw(values), box(hint)
    theirs = AvroSerializer(confluent, json.dumps(schema))({"field": value}, CONTEXT)
    for serde, written in (
        (avro(url, schema, class_), class_(value)),
        (avro(url, schema, dict), {"field": value}),
    ):
        ours = serde.serialize(written)
        assert ours[5:] == theirs[5:]
        assert serde.deserialize(ours) == serde.deserialize(theirs) == written


@pytest.mark.parametrize(
    ("type_", "written", "read"),
    [
        ("float", 36.6, 36.599998474121094),
        (MILLIS, datetime(2026, 1, 1, 0, 0, 0, 1999, UTC), datetime(2026, 1, 1, 0, 0, 0, 1000, UTC)),
        ("string", datetime(2026, 1, 1, 0, 0, 0, 1999, UTC), datetime(2026, 1, 1, 0, 0, 0, 1999, UTC)),
    ],
)
def test_avro_values_use_the_precision_of_their_schema(url: str, type_: Any, written: Any, read: Any) -> None:
    class_ = box(type(written))
    serde = avro(url, record("Box", field=type_), class_)
    assert serde.deserialize(serde.serialize(class_(written))) == class_(read)


@pytest.mark.parametrize(
    ("type_", "value", "reason"),
    [
        ("int", {"field": SECRET}, "lab.Box.field"),
        (["null", "int"], {"field": SECRET}, "lab.Box.field"),
        ("int", {"field": 1, "name": SECRET}, "A key"),
        (MONEY, {"field": Decimal("0.001")}, "does not match"),
        (MILLIS, {"field": datetime(2026, 1, 1, tzinfo=UTC).replace(tzinfo=None)}, "a different `datetime`"),
    ],
)
def test_avro_rejects_a_value_that_would_not_round_trip(
    url: str, type_: Any, value: Any, reason: str
) -> None:
    with pytest.raises(TypeError, match=reason) as raised:
        avro(url, record("Box", field=type_), dict).serialize(value)
    assert SECRET not in "".join(format_exception(raised.value))


@dataclass
class Admitted:
    bed: int


@dataclass
class Discharged:
    bed: int


EVENTS = [record("Admitted", bed="int"), record("Discharged", bed="int")]


@pytest.mark.parametrize("event", [Admitted(3), Discharged(3)])
def test_the_python_class_of_a_value_selects_its_avro_union_branch(
    url: str, confluent: SchemaRegistryClient, event: Any
) -> None:
    schema = record("Box", field={"type": "array", "items": ["null", *EVENTS]})
    class_ = box(list[Admitted | Discharged | None])
    named = {"field": [(f"lab.{type(event).__name__}", {"bed": 3}), None]}
    theirs = AvroSerializer(confluent, json.dumps(schema))(named, CONTEXT)
    serde = avro(url, schema, class_)
    assert serde.serialize(class_([event, None]))[5:] == theirs[5:]
    assert avro(url, schema, dict).serialize(named)[5:] == theirs[5:]
    assert serde.deserialize(theirs) == class_([event, None])
    whole = avro(url, EVENTS, Admitted | Discharged)
    assert whole.deserialize(whole.serialize(event)) == event


def test_avro_with_references_interoperates_with_confluent(url: str, confluent: SchemaRegistryClient) -> None:
    bed, stay = json.dumps(record("Bed", number="int")), json.dumps(record("Stay", bed="Bed"))
    schema = record("Move", stay="lab.Stay", to=["null", "lab.Bed"])
    to_bed, to_stay = SchemaReference("lab.Bed", "bed", 1), SchemaReference("lab.Stay", "stay", 1)
    confluent.register_schema("bed", Schema(bed, "AVRO"))
    confluent.register_schema("stay", Schema(stay, "AVRO", [to_bed]))
    move = {"stay": {"bed": {"number": 1}}, "to": {"number": 2}}
    theirs = AvroSerializer(confluent, Schema(json.dumps(schema), "AVRO", [to_stay]))(move, CONTEXT)
    whole = record("Move", stay=record("Stay", bed=json.loads(bed)), to=["null", "lab.Bed"])
    assert avro(url, whole, dict).deserialize(theirs) == move
    ours = avro(url, schema, dict, references=[stay, bed]).serialize(move)
    assert AvroDeserializer(confluent)(ours, CONTEXT) == move


@dataclass
class Finding:
    text: str
    count: int
    levels: list[float]
    is_urgent: bool | None


@few_examples
@given(
    st.builds(
        Finding,
        count=st.integers(-(2**63), 2**63 - 1),
        levels=st.lists(st.floats(allow_nan=False, allow_infinity=False)),
    )
)
def test_json_schema_interoperates_with_confluent(
    url: str, confluent: SchemaRegistryClient, finding: Finding
) -> None:
    serde = JsonSchema(SchemaRegistry(url), Finding)
    serde.register_blocking("events-value")
    ours = serde.serialize(finding)
    assert JSONDeserializer(None, schema_registry_client=confluent)(ours, CONTEXT) == asdict(finding)
    schema = confluent.get_schema(int.from_bytes(ours[1:5]))
    assert serde.deserialize(JSONSerializer(schema, confluent)(asdict(finding), CONTEXT)) == finding


def protobuf(message: Any) -> Protobuf[Any]:
    serde = Protobuf(SchemaRegistry(f"mock://{message.DESCRIPTOR.file.name}"), message)
    serde.register_blocking("events-value")
    return serde


def framed_by_confluent(like: bytes, indexes: list[int], message: Any) -> bytes:
    """Return a message as Confluent's serializer frames it, with the schema id of the record `like`."""
    header = SchemaId("PROTOBUF", int.from_bytes(like[1:5]), message_indexes=indexes).id_to_bytes()
    return bytes(header + message.SerializeToString())


@few_examples
@given(TEXTS)
def test_protobuf_bytes_match_confluent_and_sibling_messages_are_rejected(text: str) -> None:
    for message, indexes in (
        (DoubleValue(value=len(text)), [0]),
        (StringValue(value=text), [7]),
        (DescriptorProto.ReservedRange(start=len(text)), [2, 1]),
    ):
        serde = protobuf(type(message))
        ours = serde.serialize(message)
        assert ours == framed_by_confluent(ours, indexes, message)
        assert serde.deserialize(ours) == message
        with pytest.raises(ValueError, match="it is not a"):
            serde.deserialize(framed_by_confluent(ours, [1], message))


@pytest.mark.parametrize("indexes", [b"", b"\x04\x02", b"\x01", b"\xff\xff"])
def test_invalid_message_indexes_are_undecodable(indexes: bytes) -> None:
    serde = protobuf(Timestamp)
    with pytest.raises(ValueError, match="message indexes"):
        serde.deserialize(serde.serialize(Timestamp())[:5] + indexes)


def test_protobuf_rejects_a_message_nested_too_deeply_to_read() -> None:
    message = inner = Struct()
    for _ in range(60):
        inner = inner.fields["inner"].struct_value
    inner["pulse"] = 72
    with pytest.raises(TypeError, match="nested too deeply"):
        protobuf(Struct).serialize(message)


def test_protobuf_rejects_a_message_of_another_class() -> None:
    with pytest.raises(TypeError, match="Expected `Timestamp`, got `StringValue`"):
        protobuf(Timestamp).serialize(StringValue(value=SECRET))


@pytest.mark.parametrize("outermost", ["record", "union", "array", "map"])
@pytest.mark.parametrize(
    ("type_", "default", "expected"),
    [
        (logical("int", "date"), 1, date(1970, 1, 2)),
        ([MILLIS, "null"], 0, datetime(1970, 1, 1, tzinfo=UTC)),
        (MONEY, "\xff", Decimal("-0.01")),
        ({"type": "array", "items": MONEY}, ["\x01"], [Decimal("0.01")]),
        ({"type": "map", "values": MONEY}, {"fee": "\x01"}, {"fee": Decimal("0.01")}),
        (record("Bill", fee=MONEY), {"fee": "\x01"}, {"fee": Decimal("0.01")}),
    ],
)
def test_a_field_missing_from_an_older_record_gets_its_default_as_a_logical_type(
    type_: Any, default: Any, expected: Any, outermost: str
) -> None:
    def schema(visit: Any) -> Any:
        array, map_ = {"type": "array", "items": visit}, {"type": "map", "values": visit}
        return {"record": visit, "union": [visit], "array": array, "map": map_}[outermost]

    def value(visit: Any) -> Any:
        return {"array": [visit], "map": {"ana": visit}}.get(outermost, visit)

    old, new = record("Visit", bed="int"), record("Visit", bed="int")
    new["fields"].append({"name": "added", "type": type_, "default": default})
    mock = f"mock://{outermost}-{type_}"
    writer, reader = (avro(mock, schema(each), type(value({}))) for each in (old, new))
    assert reader.deserialize(writer.serialize(value({"bed": 1}))) == value({"bed": 1, "added": expected})


@pytest.mark.parametrize("type_", ["int", {"type": "int"}, ["null", "int"]])
def test_an_avro_int_is_limited_to_32_bits(type_: Any) -> None:
    serde = avro(f"mock://ints-{type_}", record("Count", field=type_), dict)
    for number in (-(2**31), 2**31 - 1):
        serde.serialize({"field": number})
    for number in (-(2**31) - 1, 2**31):
        with pytest.raises(TypeError, match="does not match"):
            serde.serialize({"field": number})


@pytest.mark.parametrize("fold", [0, 1])
def test_an_ambiguous_dst_time_survives_an_avro_round_trip(fold: int) -> None:
    moment = datetime(2025, 10, 26, 2, 30, 0, 1500, ZoneInfo("Europe/Madrid"), fold=fold)
    serde = avro("mock://autumn", record("Dose", field=MILLIS), dict)
    read = serde.deserialize(serde.serialize({"field": moment}))
    assert read["field"] == datetime(2025, 10, 26, fold, 30, 0, 1000, UTC)


@pytest.mark.parametrize(
    ("type_", "default", "expected"),
    [
        ("bytes", "\xff", b"\xff"),
        ({"type": "fixed", "name": "Two", "size": 2}, "a\xff", b"a\xff"),
        (["null", "bytes"], "\xff", b"\xff"),
        (["string", "bytes"], "\xff", "\xff"),
        (["null", MILLIS], 0, datetime(1970, 1, 1, tzinfo=UTC)),
        ([MILLIS, "null"], None, None),
        ([MILLIS, "boolean"], True, True),
        (["null", {"type": "array", "items": MILLIS}], [0], [datetime(1970, 1, 1, tzinfo=UTC)]),
    ],
)
def test_a_default_is_a_value_of_the_first_type_that_it_matches(
    type_: Any, default: Any, expected: Any
) -> None:
    old, new = record("Visit", bed="int"), record("Visit", bed="int")
    new["fields"].append({"name": "added", "type": type_, "default": default})
    writer, reader = (avro(f"mock://defaults-{type_}", each, dict) for each in (old, new))
    assert reader.deserialize(writer.serialize({"bed": 1})) == {"bed": 1, "added": expected}
