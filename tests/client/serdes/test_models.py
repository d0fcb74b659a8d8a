"""Tests that a model controls its own serialization, and that only stores require a round trip."""

import json
from dataclasses import dataclass
from datetime import UTC, datetime
from io import BytesIO
from typing import Annotated, Any
from uuid import UUID, uuid4

import pytest
from fastavro import schemaless_writer
from pydantic import BaseModel, Field, HttpUrl, PlainSerializer, create_model

from ottla.client.schemas import Avro, JsonSchema, OneOf, SchemaRegistry
from ottla.client.serdes.invalid_data import InvalidData
from ottla.client.serdes.serde import exact_serializer, nullable, serde_for


class Patient(BaseModel):
    bed: int
    name: str = Field(exclude=True)


class Reading(BaseModel):
    at: Annotated[datetime, PlainSerializer(lambda at: int(at.timestamp() * 1000))]


class Event(BaseModel):
    details: dict[str, Any]


MODELS = [
    Patient(bed=1, name="Jane Doe"),
    Reading(at=datetime(2026, 3, 1, microsecond=123_456, tzinfo=UTC)),
    Event(details={"id": UUID(int=1)}),
]


@pytest.mark.parametrize("model", MODELS)
def test_a_topic_uses_the_json_that_the_model_produces(model: BaseModel) -> None:
    assert serde_for(type(model)).serialize(model) == model.model_dump_json().encode()


@pytest.mark.parametrize("value", [*MODELS, {"id": UUID(int=1)}, {1: "a"}, {"level": float("nan")}])
def test_only_a_store_rejects_a_value_that_would_not_round_trip(value: Any) -> None:
    serde = nullable(type(value))
    assert serde.serialize(value)
    with pytest.raises(InvalidData):
        exact_serializer(serde)(value)


def test_a_model_of_another_class_is_rejected() -> None:
    with pytest.raises(InvalidData):
        serde_for(Patient).serialize(MODELS[1])  # type: ignore[arg-type]


def registry() -> SchemaRegistry:
    return SchemaRegistry(f"mock://{uuid4()}")


def record(name: str, /, **fields: Any) -> dict[str, Any]:
    return {"type": "record", "name": name, "fields": [{"name": key, "type": fields[key]} for key in fields]}


def avro(schema: Any, type_: Any) -> Avro[Any]:
    serde = Avro(registry(), json.dumps(schema), type_)
    serde.register_blocking("events-value")
    return serde


MILLIS = {"type": "long", "logicalType": "timestamp-millis"}
TEXTS = {"type": "map", "values": "string"}


@pytest.mark.parametrize(
    ("value", "fields", "expected"),
    [
        (MODELS[0], {"bed": "int"}, {"bed": 1}),
        (MODELS[0], {"bed": "int", "name": ["null", "string"]}, {"bed": 1, "name": None}),
        (MODELS[1], {"at": "long"}, {"at": 1772323200123}),
        (MODELS[1], {"at": MILLIS}, {"at": 1772323200123}),
        (MODELS[2], {"details": TEXTS}, {"details": {"id": str(UUID(int=1))}}),
        ({"id": UUID(int=1)}, {"id": "string"}, {"id": str(UUID(int=1))}),
    ],
)
def test_avro_encodes_the_serialized_form_of_the_model(value: Any, fields: Any, expected: Any) -> None:
    schema = record("Value", **fields)
    schemaless_writer(out := BytesIO(), schema, expected)
    assert avro(schema, type(value)).serialize(value)[5:] == out.getvalue()


class Admitted(BaseModel):
    bed_number: int = Field(alias="bed")


class Discharged(BaseModel):
    bed: int


class Stay(BaseModel):
    events: list[Admitted | Discharged]
    chart: HttpUrl
    at: datetime


def test_avro_restores_the_union_member_classes_in_models() -> None:
    events = [record("Admitted", bed="int"), record("Discharged", bed="int")]
    serde = avro(record("Stay", events={"type": "array", "items": events}, chart="string", at=MILLIS), Stay)
    stay = Stay(
        events=[Discharged(bed=1), Admitted(bed=2)],
        chart=HttpUrl("https://ward.example/1"),
        at=datetime(2026, 3, 1, tzinfo=UTC),
    )
    assert serde.deserialize(exact_serializer(serde)(stay)) == stay


@pytest.mark.parametrize("fields", [{}, {"at": MILLIS}], ids=["no such field", "no time zone"])
def test_avro_rejects_model_output_that_the_schema_would_drop(fields: Any) -> None:
    dose = create_model("Dose", at=(datetime | None, None))
    with pytest.raises(TypeError, match=r"\.at`|\[\.\.\.]"):
        avro(record("Dose", **fields), dose).serialize(dose(at="2026-03-01T00:00"))


def test_a_store_with_schemas_rejects_a_value_that_would_not_round_trip() -> None:
    one_of = OneOf(JsonSchema(registry(), Event, subject_strategy="record"))
    one_of.register_blocking("events-value")
    for serde in (one_of, avro(record("Event", details=TEXTS), Event)):
        with pytest.raises(InvalidData, match="read back"):
            exact_serializer(serde)(MODELS[2])


@dataclass
class Envelope:
    stay: Stay | None


def test_a_dataclass_can_hold_a_model() -> None:
    stay = Stay(events=[Admitted(bed=2)], chart=HttpUrl("https://ward.example/1"), at=datetime.now(UTC))
    with_schema = JsonSchema(registry(), Envelope)
    with_schema.register_blocking("events-value")
    for serde in (serde_for(Envelope), with_schema):
        assert serde.deserialize(serde.serialize(Envelope(stay))) == Envelope(stay)


def test_a_model_inside_a_dict_uses_its_own_serialization() -> None:
    assert serde_for(dict).serialize({"patient": MODELS[0]}) == b'{"patient":{"bed":1}}'
