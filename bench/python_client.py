"""One Python client writes or reads records, in a process of its own.

Run as `python -m bench.python_client LIBRARY VERB BOOTSTRAP TOPIC COUNT SIZE KEYS`. VERB is `writes`, `reads`
or `copies`, which writes each record that it reads to another topic. KEYS is `keys` or `none`.
The last line of the output has the elapsed seconds and the CPU seconds as JSON. Each client has the settings
that made it fastest.
"""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from importlib import import_module
from typing import Any

_KEYS = [b"patient-%d" % number for number in range(1_000)]
_RECORDS_PER_POLL = 10_000
_Records = Iterator[tuple[bytes | None, bytes]]
"""Keys and values to write."""


def new_records(count: int, size: int, *, has_keys: bool) -> _Records:
    value = bytes(size)
    for number in range(count):
        yield _KEYS[number % 1_000] if has_keys else None, value


async def _ottla_write(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from ottla.client import Producer

    async with Producer(bootstrap_servers=bootstrap) as producer:
        for key, value in records:
            await producer.enqueue(topic, value, key=key)


async def _ottla_read(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from ottla.client import Consumer

    async with Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
        async for record in consumer:
            assert record.key != record.value
            count -= 1
            if not count:
                return


async def _ottla_copy(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from ottla.client import Consumer, Producer

    async with (
        Producer(bootstrap_servers=bootstrap) as producer,
        Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
    ):
        async for record in consumer:
            await producer.enqueue(f"{topic}-copy", record.value, key=record.key)
            count -= 1
            if not count:
                return


async def _aiokafka_write(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from aiokafka import AIOKafkaProducer

    async with AIOKafkaProducer(
        bootstrap_servers=bootstrap, linger_ms=5, max_batch_size=262_144, enable_idempotence=True
    ) as producer:
        for key, value in records:
            await producer.send(topic, value, key)


async def _aiokafka_read(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from aiokafka import AIOKafkaConsumer

    async with AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
        async for record in consumer:
            assert record.key != record.value
            count -= 1
            if not count:
                return


async def _aiokafka_copy(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

    async with (
        AIOKafkaProducer(
            bootstrap_servers=bootstrap, linger_ms=5, max_batch_size=262_144, enable_idempotence=True
        ) as producer,
        AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
    ):
        async for record in consumer:
            await producer.send(f"{topic}-copy", record.value, record.key)
            count -= 1
            if not count:
                return


def _kafka_python_write(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=bootstrap, linger_ms=5, batch_size=262_144)
    for key, value in records:
        producer.send(topic, value, key)
    producer.close()


def _kafka_python_read(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from kafka import KafkaConsumer

    consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest")
    for record in consumer:
        assert record.key != record.value
        count -= 1
        if not count:
            break
    consumer.close()


def _kafka_python_copy(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from kafka import KafkaConsumer, KafkaProducer

    producer = KafkaProducer(bootstrap_servers=bootstrap, linger_ms=5, batch_size=262_144)
    consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest")
    for record in consumer:
        producer.send(f"{topic}-copy", record.value, record.key)
        count -= 1
        if not count:
            break
    producer.close()
    consumer.close()


def _confluent_write(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from confluent_kafka import Producer

    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    for key, value in records:
        _produce(producer, topic, value, key)
    producer.flush()


def _produce(producer: Any, topic: str, value: bytes | None, key: bytes | None) -> None:
    while True:
        try:
            producer.produce(topic, value, key)
        except BufferError:
            producer.poll(0.01)
        else:
            return


def _confluent_read(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from confluent_kafka import Consumer

    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while count > 0:
        for message in consumer.consume(_RECORDS_PER_POLL, 1):
            assert message.key() != message.value()
            count -= 1
    consumer.close()


def _confluent_copy(bootstrap: str, topic: str, count: int, records: _Records) -> None:
    from confluent_kafka import Consumer, Producer

    producer = Producer({"bootstrap.servers": bootstrap, "enable.idempotence": True})
    consumer = Consumer({"bootstrap.servers": bootstrap, "group.id": topic, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    while count > 0:
        for message in consumer.consume(_RECORDS_PER_POLL, 1):
            _produce(producer, f"{topic}-copy", message.value(), message.key())
            count -= 1
    producer.flush()
    consumer.close()


Work = Callable[[str, str, int, _Records], Awaitable[None] | None]
"""Writes or reads records. Arguments: bootstrap servers, topic, number of records, records to write."""
WORK: dict[str, dict[str, Work]] = {
    "ottla.client": {"writes": _ottla_write, "reads": _ottla_read, "copies": _ottla_copy},
    "aiokafka": {"writes": _aiokafka_write, "reads": _aiokafka_read, "copies": _aiokafka_copy},
    "kafka-python": {
        "writes": _kafka_python_write,
        "reads": _kafka_python_read,
        "copies": _kafka_python_copy,
    },
    "confluent-kafka": {"writes": _confluent_write, "reads": _confluent_read, "copies": _confluent_copy},
}


_MODULES = {
    "ottla.client": "ottla.client.consumer",
    "kafka-python": "kafka",
    "confluent-kafka": "confluent_kafka",
}
"""What to import before the measurement, if this is not the name of the library."""


def main() -> None:
    library, verb, bootstrap, topic, count, size, keys = sys.argv[1:]
    records = new_records(int(count), int(size), has_keys=keys == "keys")
    work = WORK[library][verb]
    import_module(_MODULES.get(library, library))  # not part of the measurement

    async def run() -> None:
        running = work(bootstrap, topic, int(count), records)
        if running is not None:
            await running

    started_s, cpu_before_s = time.perf_counter(), time.process_time()
    asyncio.run(run())
    print(json.dumps([time.perf_counter() - started_s, time.process_time() - cpu_before_s]))


if __name__ == "__main__":
    main()
