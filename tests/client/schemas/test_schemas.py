"""Records with registered schemas can be exchanged with Confluent's client."""

from collections.abc import Iterator
from dataclasses import dataclass

import pytest
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf.timestamp_pb2 import Timestamp

from ottla.client import Consumer, Producer, Topic, UndecodableRecord, nullable
from ottla.client.schemas import Avro, JsonSchema, Protobuf, RegistryError, SchemaRegistry
from tests.client.running import run
from tests.client.schemas.schema_registry import schema_registry, subjects

pytestmark = pytest.mark.integration

VITAL = '{"type":"record","name":"Vital","fields":[{"name":"pulse","type":"int"}]}'


@dataclass
class Vital:
    pulse: int


@pytest.fixture(scope="module")
def url() -> Iterator[str]:
    with schema_registry() as running:
        yield running


@pytest.mark.parametrize("format_", ["avro", "nullable", "json", "protobuf"])
def test_records_are_written_and_read(ottla_servers: str, topic: str, url: str, format_: str) -> None:
    def a_topic() -> Topic[bytes | None, object]:
        registry = SchemaRegistry(url)
        if format_ == "avro":
            return Topic(topic, value=Avro(registry, VITAL, Vital))
        if format_ == "nullable":
            return Topic(topic, value=nullable(Avro(registry, VITAL, Vital)))
        if format_ == "json":
            return Topic(topic, value=JsonSchema(registry, Vital))
        return Topic(topic, value=Protobuf(registry, Timestamp))

    written = Timestamp(seconds=5) if format_ == "protobuf" else Vital(72)

    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(a_topic(), written)
            await producer.enqueue(a_topic(), written)
        async with Consumer(
            a_topic(), bootstrap_servers=ottla_servers, auto_offset_reset="earliest"
        ) as consumer:
            assert [(await anext(aiter(consumer))).value for _ in range(2)] == [written] * 2

    run(work)


def test_the_confluent_client_reads_and_writes_the_same_avro(
    ottla_servers: str, topic: str, url: str
) -> None:
    client, context = SchemaRegistryClient({"url": url}), SerializationContext(topic, MessageField.VALUE)

    async def work() -> None:
        vitals = Topic(topic, value=Avro(SchemaRegistry(url), VITAL, Vital))
        theirs = AvroSerializer(client, VITAL)({"pulse": 80}, context)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, theirs)
            await producer.send(vitals, Vital(72))
        async with Consumer(
            vitals, bootstrap_servers=ottla_servers, auto_offset_reset="earliest"
        ) as consumer:
            assert [record.value for record in await consumer.poll(max_records=2)] == [Vital(80), Vital(72)]
        async with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
            ours = (await consumer.poll(max_records=2))[1].value
        assert AvroDeserializer(client)(ours, context) == {"pulse": 72}

    with client:
        run(work)


@pytest.mark.parametrize(
    ("data", "reason"),
    [(b"no schema", "it was written without a schema"), (b"\0\0\0\1\0", "no schema with the id 256")],
)
def test_data_without_a_schema_can_be_skipped(
    ottla_servers: str, topic: str, url: str, data: bytes, reason: str
) -> None:
    async def work() -> None:
        vitals = Topic(topic, value=Avro(SchemaRegistry(url), VITAL, Vital))
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, data)
            await producer.send(vitals, Vital(72))
        async with Consumer(
            vitals, bootstrap_servers=ottla_servers, auto_offset_reset="earliest"
        ) as consumer:
            with pytest.raises(UndecodableRecord, match=reason):
                await anext(aiter(consumer))
            assert (await anext(aiter(consumer))).value == Vital(72)

    run(work)


def test_a_serde_is_registered_for_each_of_its_topics(ottla_servers: str, topic: str, url: str) -> None:
    async def work() -> None:
        serde = Avro(SchemaRegistry(url), VITAL, Vital)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(Topic(topic, value=serde), Vital(72))
            await producer.send(Topic(f"{topic}-copy", value=serde), Vital(72))

    run(work)
    assert {f"{topic}-value", f"{topic}-copy-value"} <= set(subjects(url))


def test_an_unreachable_registry_is_reported(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        vitals = Topic(topic, value=JsonSchema(SchemaRegistry("http://127.0.0.1:9"), Vital))
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            with pytest.raises(RegistryError, match=r"http://127\.0\.0\.1:9 can't be reached"):
                await producer.send(vitals, Vital(72))

    run(work)
