"""A Python client process that uses one feature of Ottla's client, or its baseline.

Run as `python -m bench.programs.client_features LIBRARY FEATURE BOOTSTRAP TOPIC COUNT`. The output format is
the same as for `bench.programs.python_client`. All producers are idempotent, and wait for each record's
acknowledgement.
"""

import logging
import sys
import traceback
from functools import partial
from typing import Any

import confluent_kafka

from bench.harness.results import BASELINE, OURS
from bench.programs.python_client import Work, confluent_consumer, print_times
from ottla.client import Consumer, ConsumerRecord, Producer, ShareConsumer

_KEY = b"patient-7"
_VALUE = bytes(100)
_BATCH_SIZE = 500


def eager_producer(bootstrap: str, topic: str) -> Any:
    """Return a confluent-kafka producer that sends each record at once."""
    settings = {"bootstrap.servers": bootstrap, "enable.idempotence": True, "linger.ms": 0}
    producer = confluent_kafka.Producer(settings)
    producer.list_topics(topic)  # otherwise the producer waits up to a second for topic metadata
    return producer


async def _send(bootstrap: str, topic: str, count: int) -> None:
    async with Producer(bootstrap_servers=bootstrap) as producer:
        for _ in range(count):
            await producer.send(topic, _VALUE, key=_KEY)


def _produce_and_flush(bootstrap: str, topic: str, count: int) -> None:
    producer = eager_producer(bootstrap, topic)
    for _ in range(count):
        producer.produce(topic, _VALUE, _KEY)
        producer.flush()


def _reject() -> None:
    raise ValueError("The reading belongs to an unknown patient.")


async def _process(bootstrap: str, topic: str, count: int, *, fails: bool, concurrency: int = 1) -> None:
    async def handle(_: ConsumerRecord[Any, Any]) -> None:
        nonlocal count
        count -= 1
        if not count:
            consumer.stop()
        if fails:
            _reject()

    async with Consumer(topic, bootstrap_servers=bootstrap, group_id=topic) as consumer:
        await consumer.process(
            handle, concurrency=concurrency, retry_delays_ms=[], dead_letter_topic=f"{topic}.failed"
        )


def _write_dead_letters(bootstrap: str, topic: str, count: int) -> None:
    """Log each failure, and write a dead letter with the record's origin and the traceback."""
    consumer = confluent_consumer(bootstrap, topic)
    producer = eager_producer(bootstrap, f"{topic}.failed")
    while count > 0:
        for message in consumer.consume(min(count, _BATCH_SIZE), 1):
            count -= 1
            try:
                _reject()
            except ValueError as error:
                origin = f"{topic}-{message.partition()}@{message.offset()}"
                headers = {"origin": origin, "error": repr(error), "traceback": traceback.format_exc()}
                logging.getLogger().warning("%s failed: %s", origin, headers["traceback"])
                producer.produce(f"{topic}.failed", message.value(), message.key(), headers=headers)
                producer.flush()
    consumer.close()


def _replay(bootstrap: str, topic: str, count: int) -> None:
    """Read each dead letter, and write a receipt for it."""
    consumer = confluent_consumer(bootstrap, f"{topic}.failed")
    producer = eager_producer(bootstrap, f"{topic}.receipts")
    while count > 0:
        for message in consumer.consume(min(count, _BATCH_SIZE), 1):
            count -= 1
            assert dict(message.headers())
            producer.produce(f"{topic}.receipts", b"replayed", str(message.offset()))
            producer.flush()
    consumer.close()


async def _poll(kind: type[Consumer | ShareConsumer], bootstrap: str, topic: str, count: int) -> None:
    async with kind(topic, bootstrap_servers=bootstrap, group_id=topic) as consumer:
        while count > 0:
            for record in await consumer.poll():
                assert record.key != record.value
                count -= 1


WORK: dict[str, dict[str, Work]] = {
    "send": {OURS: _send, BASELINE: _produce_and_flush},
    "fail": {OURS: partial(_process, fails=True), BASELINE: _write_dead_letters},
    "fail-concurrently": {OURS: partial(_process, fails=True, concurrency=100)},
    "replay": {OURS: partial(_process, fails=False), BASELINE: _replay},
    "share": {OURS: partial(_poll, ShareConsumer), BASELINE: partial(_poll, Consumer)},
}

if __name__ == "__main__":
    library, feature, servers, name, records = sys.argv[1:]
    print_times(partial(WORK[feature][library], servers, name, int(records)))
