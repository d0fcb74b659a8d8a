"""A Python client process that writes or reads records.

Run as `python -m bench.programs.python_client LIBRARY VERB BOOTSTRAP TOPIC COUNT`. VERB is `writes` or
`reads`. The last line of output is a JSON list of the elapsed seconds and the CPU seconds. Each client uses
its fastest settings, but keeps its default guarantee: Ottla's producer is idempotent, and confluent-kafka's
isn't.
"""

import asyncio
import json
import sys
import time
from collections.abc import Awaitable, Callable, Iterator
from functools import partial
from importlib import import_module
from typing import Any

_KEYS = [b"patient-%d" % number for number in range(1_000)]
RECORDS_PER_POLL = 10_000


def _records(count: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield keys and values to write."""
    value = bytes(100)
    for number in range(count):
        yield _KEYS[number % 1_000], value


async def _ottla_write(bootstrap: str, topic: str, count: int) -> None:
    from ottla.client import Producer

    async with Producer(bootstrap_servers=bootstrap) as producer:
        for key, value in _records(count):
            await producer.enqueue(topic, value, key=key)


async def _ottla_read(bootstrap: str, topic: str, count: int) -> None:
    from ottla.client import Consumer

    async with Consumer(topic, bootstrap_servers=bootstrap) as consumer:
        async for record in consumer:
            assert record.key != record.value
            count -= 1
            if not count:
                return


async def _aiokafka_write(bootstrap: str, topic: str, count: int) -> None:
    from aiokafka import AIOKafkaProducer

    async with AIOKafkaProducer(bootstrap_servers=bootstrap, linger_ms=5, max_batch_size=262_144) as producer:
        for key, value in _records(count):
            await producer.send(topic, value, key)


async def _aiokafka_read(bootstrap: str, topic: str, count: int) -> None:
    from aiokafka import AIOKafkaConsumer

    async with AIOKafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer:
        while count > 0:
            for polled in (await consumer.getmany(timeout_ms=1_000)).values():
                count -= len(polled)
                for record in polled:
                    assert record.key != record.value


def _kafka_python_write(bootstrap: str, topic: str, count: int) -> None:
    from kafka import KafkaProducer

    producer = KafkaProducer(bootstrap_servers=bootstrap, linger_ms=5, batch_size=262_144)
    for key, value in _records(count):
        producer.send(topic, value, key)
    producer.close()


def _kafka_python_read(bootstrap: str, topic: str, count: int) -> None:
    from kafka import KafkaConsumer

    consumer = KafkaConsumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="earliest")
    while count > 0:
        for polled in consumer.poll(1_000, RECORDS_PER_POLL).values():
            count -= len(polled)
            for record in polled:
                assert record.key != record.value
    consumer.close()


def confluent_producer(bootstrap: str, topic: str, *, is_idempotent: bool = False) -> Any:
    from confluent_kafka import Producer

    settings = {"queue.buffering.max.messages": 1_000_000, "enable.idempotence": is_idempotent}
    producer = Producer({"bootstrap.servers": bootstrap, **settings})
    producer.list_topics(topic)  # otherwise the producer waits up to a second for topic metadata
    return producer


def confluent_consumer(bootstrap: str, topic: str) -> Any:
    """Return a consumer that doesn't join a group, like the other libraries' consumers.

    We lower the fetch queue backoff, because by default a full queue pauses the consumer for 1 s.
    """
    from confluent_kafka import OFFSET_BEGINNING, Consumer, TopicPartition

    settings = {"group.id": topic, "enable.auto.commit": False, "fetch.queue.backoff.ms": 5}
    consumer = Consumer({"bootstrap.servers": bootstrap, **settings})
    consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING)])
    return consumer


def produce(producer: Any, topic: str, value: bytes, key: bytes) -> None:
    while True:
        try:
            producer.produce(topic, value, key)
        except BufferError:
            producer.poll(0.01)
        else:
            return


def _confluent_write(bootstrap: str, topic: str, count: int) -> None:
    producer = confluent_producer(bootstrap, topic)
    for key, value in _records(count):
        produce(producer, topic, value, key)
    producer.flush()


def _confluent_read(bootstrap: str, topic: str, count: int) -> None:
    consumer = confluent_consumer(bootstrap, topic)
    while count > 0:
        for message in consumer.consume(min(count, RECORDS_PER_POLL), 1):
            assert message.key() != message.value()
            count -= 1
    consumer.close()


Work = Callable[[str, str, int], Awaitable[None] | None]
"""Writes or reads records. Arguments: bootstrap servers, topic, number of records."""
WORK: dict[str, dict[str, Work]] = {
    "Ottla": {"writes": _ottla_write, "reads": _ottla_read},
    "aiokafka": {"writes": _aiokafka_write, "reads": _aiokafka_read},
    "kafka-python": {"writes": _kafka_python_write, "reads": _kafka_python_read},
    "confluent-kafka": {"writes": _confluent_write, "reads": _confluent_read},
}
_MODULES = {
    "Ottla": "ottla.client.consumer",
    "kafka-python": "kafka",
    "confluent-kafka": "confluent_kafka",
}
"""The module to import before measuring, where it differs from the library's name."""


def print_times(work: Callable[[], Awaitable[None] | None]) -> None:
    """Run the work, and print its elapsed seconds and its CPU seconds as JSON."""

    async def run() -> None:
        running = work()
        if running is not None:
            await running

    started_s = time.perf_counter()
    cpu_before_s = time.process_time()
    asyncio.run(run())
    print(json.dumps([time.perf_counter() - started_s, time.process_time() - cpu_before_s]))


def main() -> None:
    library, verb, bootstrap, topic, count = sys.argv[1:]
    import_module(_MODULES.get(library, library))  # not part of the measurement
    print_times(partial(WORK[library][verb], bootstrap, topic, int(count)))


if __name__ == "__main__":
    main()
