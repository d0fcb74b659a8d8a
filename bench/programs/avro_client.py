"""A Python client process that writes or reads objects as Avro.

Run as `python -m bench.programs.avro_client LIBRARY VERB BOOTSTRAP TOPIC COUNT REGISTRY`. The output format
is the same as for `bench.programs.python_client`. Both producers are idempotent.
"""

import sys
from functools import partial

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

from bench.programs.python_client import (
    RECORDS_PER_POLL,
    confluent_consumer,
    confluent_producer,
    print_times,
    produce,
)
from bench.programs.readings import AVRO_SCHEMA, PULSE, Reading, reading
from ottla.client import Consumer, Producer, Topic
from ottla.client.schemas import Avro, SchemaRegistry


def _typed(topic: str, registry: str) -> Topic[bytes, Reading]:
    return Topic(topic, key=bytes, value=Avro(SchemaRegistry(registry), AVRO_SCHEMA, Reading))


async def _ottla_write(bootstrap: str, topic: str, count: int, registry: str) -> None:
    readings = _typed(topic, registry)
    async with Producer(bootstrap_servers=bootstrap) as producer:
        for value in map(reading, range(count)):
            await producer.enqueue(readings, value, key=value.patient.encode())


async def _ottla_read(bootstrap: str, topic: str, count: int, registry: str) -> None:
    async with Consumer(_typed(topic, registry), bootstrap_servers=bootstrap) as consumer:
        async for record in consumer:
            assert record.value.pulse == PULSE
            count -= 1
            if not count:
                return


def _confluent_write(bootstrap: str, topic: str, count: int, registry: str) -> None:
    client = SchemaRegistryClient({"url": registry})
    serialize = AvroSerializer(client, AVRO_SCHEMA, lambda value, _: vars(value), _BY_TOPIC)
    context = SerializationContext(topic, MessageField.VALUE)
    producer = confluent_producer(bootstrap, topic, is_idempotent=True)

    for value in map(reading, range(count)):
        produce(producer, topic, serialize(value, context), value.patient.encode())
    producer.flush()


def _confluent_read(bootstrap: str, topic: str, count: int, registry: str) -> None:
    client = SchemaRegistryClient({"url": registry})
    deserialize = AvroDeserializer(client, from_dict=lambda fields, _: Reading(**fields), conf=_BY_TOPIC)
    context = SerializationContext(topic, MessageField.VALUE)
    consumer = confluent_consumer(bootstrap, topic)

    while count > 0:
        for message in consumer.consume(min(count, RECORDS_PER_POLL), 1):
            assert deserialize(message.value(), context).pulse == PULSE
            count -= 1
    consumer.close()


_BY_TOPIC = {"subject.name.strategy.type": "TOPIC"}
WORK = {
    "Ottla": {"writes": _ottla_write, "reads": _ottla_read},
    "confluent-kafka": {"writes": _confluent_write, "reads": _confluent_read},
}

if __name__ == "__main__":
    library, verb, servers, name, records, url = sys.argv[1:]
    print_times(partial(WORK[library][verb], servers, name, int(records), url))
