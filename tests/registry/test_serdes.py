"""Tests for our serdes against a real registry and Confluent's serializers."""

import json
from dataclasses import dataclass, make_dataclass
from typing import Any

import msgspec
import pydantic
import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from ottla.cli import main
from ottla.client import Topic
from ottla.client.blocking import Producer
from ottla.client.producer import serialized
from ottla.client.schemas import Avro, JsonSchema, OneOf, RegistryError, SchemaRegistry
from ottla.client.topic import schemas_of
from ottla.streams import App, TopologyTestDriver
from ottla.testing import Kafka
from tests.client.schemas.schema_registry import subjects
from tests.schemas.test_avro import record
from tests.support.http_calls import call

pytestmark = pytest.mark.integration

VITAL = json.dumps(record("ward.Vital", pulse="int"))
MOVED = json.dumps(record("ward.Moved", bed="string"))


@dataclass
class Vital:
    pulse: int


@dataclass
class Moved:
    bed: str


def type_of(kind: str, **defaults: Any) -> Any:
    """Return a type with the field `pulse`, and more fields. One without a default has `...`."""
    fields: list[Any] = [
        ("pulse", int),
        *((k, int) if v is ... else (k, int, v) for k, v in defaults.items()),
    ]
    if kind == "pydantic":
        return pydantic.create_model("Vital", **{each[0]: (*each[1:], ...)[:2] for each in fields})  # type: ignore[call-overload]
    return (make_dataclass if kind == "dataclass" else msgspec.defstruct)("Vital", fields)


@pytest.mark.parametrize("kind", ["dataclass", "msgspec", "pydantic"])
def test_a_type_can_add_an_optional_field_but_not_a_required_one(kind: str) -> None:
    registry = SchemaRegistry(f"mock://gain-{kind}")
    old, new = (JsonSchema(registry, each) for each in (type_of(kind), type_of(kind, oxygen=0)))
    for each in (old, new):
        each.register_blocking("vitals-value")
    assert old.deserialize(new.serialize(new._class(pulse=72, oxygen=98))).pulse == 72
    with pytest.raises(RegistryError, match=r"`\$.bed` breaks REQUIRED_ATTRIBUTE_ADDED"):
        JsonSchema(registry, type_of(kind, bed=..., oxygen=0)).register_blocking("vitals-value")


def test_each_naming_strategy_and_each_reference_uses_the_expected_subject(url: str) -> None:
    stay = json.dumps(record("ward.Stay", vital="Vital"))
    for strategy in ("topic", "record", "topic_record"):
        serde = Avro(SchemaRegistry(url), stay, dict, references=[VITAL], subject_strategy=strategy)
        Topic("a-b", value=serde).register_blocking()
    assert subjects(url) == ["a-b-value", "a-b-ward.Stay", "ward.Stay", "ward.Vital"]


def test_a_schema_is_only_looked_up_if_automatic_registration_is_off(url: str) -> None:
    topic = Topic("t", value=Avro(SchemaRegistry(url, auto_register=False), VITAL, Vital))
    with pytest.raises(RegistryError, match="automatic registration is off"):
        topic.register_blocking()
    Topic("t", value=Avro(SchemaRegistry(url), VITAL, Vital)).register_blocking()
    topic.register_blocking()


def test_a_topic_can_have_several_types(kafka: Kafka, url: str) -> None:
    def serde() -> OneOf[Vital | Moved]:
        registry = SchemaRegistry(url)
        avro = Avro(registry, VITAL, Vital, subject_strategy="record")
        return OneOf(avro, JsonSchema(registry, Moved, subject_strategy="topic_record"))

    name = kafka.topic()
    kafka.produce(Topic(name, value=serde()), Vital(72), Moved("7"))
    assert [each.value for each in kafka.read(Topic(name, value=serde()), 2)] == [Vital(72), Moved("7")]


def test_schema_ids_in_headers_interoperate_with_confluent(kafka: Kafka, url: str) -> None:
    name, headers = kafka.topic(), list[Any]()
    with (
        SchemaRegistryClient({"url": url}) as client,
        Producer(bootstrap_servers=kafka.bootstrap) as producer,
    ):
        serializer = AvroSerializer(client, MOVED, conf={"schema.id.serializer": header_schema_id_serializer})
        data = serializer({"bed": "north 1"}, SerializationContext(name, MessageField.VALUE, headers))
        producer.send(name, data, headers=headers)
        producer.send(
            Topic(name, value=Avro(SchemaRegistry(url), MOVED, Moved, id_in_header=True)), Moved("north 2")
        )
        ours = kafka.read(name, 2)[1]
        context = SerializationContext(name, MessageField.VALUE, list(ours.headers))
        assert (len(ours.value or b""), AvroDeserializer(client)(ours.value, context)) == (
            8,
            {"bed": "north 2"},
        )
    read = kafka.read(Topic(name, value=Avro(SchemaRegistry(url), MOVED, Moved)), 2)
    assert [(each.value, each.headers) for each in read] == [(Moved("north 1"), ()), (Moved("north 2"), ())]


@pytest.mark.parametrize("id_in_header", [False, True])
@pytest.mark.parametrize("headers", [(), [("__value_schema_id", b"of another record")]])
def test_a_record_carries_only_its_own_schema_id(headers: Any, id_in_header: bool) -> None:
    registry = SchemaRegistry("mock://own-ids")
    vitals = Topic("vitals", value=Avro(registry, VITAL, Vital, id_in_header=id_in_header))
    vitals.register_blocking()
    whole, _ = vitals.serialize(Vital(72), None)
    assert whole is not None

    _, value, _, written = serialized(vitals, Vital(72), None, headers)
    expected = (whole[17:], [("__value_schema_id", whole[:17])]) if id_in_header else (whole, [])
    assert (value, list(written or ())) == expected


def test_streams_reads_and_writes_schema_ids_in_headers() -> None:
    registry, app = SchemaRegistry("mock://streams-headers"), App("app")
    vitals = Topic("in", value=Avro(registry, VITAL, Vital, id_in_header=True, subject_strategy="record"))
    moves = Topic(
        "out", value=JsonSchema(registry, Moved, id_in_header=True, subject_strategy="topic_record")
    )
    app.stream(vitals).map_values(lambda each: Moved(str(each.pulse))).to(moves)
    driver = TopologyTestDriver(app)
    vitals.register_blocking()
    value, _, headers = schemas_of(vitals).move_ids_to_headers(*vitals.serialize(Vital(72), None), ())
    driver.send(Topic("in"), value, headers=headers)
    assert driver.read(moves) == [(None, Moved("72"))]


def test_the_client_fails_over_to_the_next_address_without_exposing_passwords(url: str) -> None:
    Topic("t", value=JsonSchema(SchemaRegistry(f"http://127.0.0.1:9,{url}"), Vital)).register_blocking()
    with pytest.raises(RegistryError, match=r"^The schema registry http://127\.0\.0\.1:9 can't"):
        SchemaRegistry("http://ana:tiger@127.0.0.1:9", timeout_ms=0).find_blocking(1)


def test_a_serde_rejects_a_subject_that_maps_its_schema_to_a_different_id(url: str) -> None:
    with_owner = {"schema": VITAL, "metadata": {"properties": {"owner": "ward"}}}
    for subject in ("owned-value", "app-top-changelog-value", "app-top-repartition-value"):
        call(f"{url}/subjects/{subject}/versions", "POST", with_owner)
    serde = Avro(SchemaRegistry(url), VITAL, Vital)
    for name in ("first", "second", "app-top-changelog", "app-top-repartition"):
        Topic(name, value=serde).register_blocking()
    with pytest.raises(
        RegistryError, match=r"id 1 in owned-value.*2 from first-value. Create a separate serde for each"
    ):
        Topic("owned", value=serde).register_blocking()


def test_options_can_precede_the_subcommand_name(url: str, capsys: pytest.CaptureFixture[str]) -> None:
    Topic("t", value=Avro(SchemaRegistry(url), VITAL, Vital)).register_blocking()
    assert main.run(["schemas", "--registry", url, "show", "t-value"]) == 0
    assert '"pulse"' in capsys.readouterr().out
    assert main.run(["schemas", "--json", "--registry", url]) == 0
    assert json.loads(capsys.readouterr().out)[0]["subject"] == "t-value"
