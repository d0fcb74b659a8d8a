"""A program that runs an idempotent producer and a group consumer with default timeouts.

Its arguments are the library, the topic, and the settings of Ottla's client as JSON. It writes numbers to the
partitions in turn. For each record it prints `acknowledged NUMBER TIME` and `received NUMBER TIME`.
"""

import json
import os
import sys
import time
from collections.abc import Iterator
from functools import partial
from itertools import count
from threading import Thread
from typing import Any

import confluent_kafka

from ottla.client import blocking
from tests.support.nodes.production import for_librdkafka
from tests.system.availability.deployment import PARTITIONS

OTTLA = "Ottla's client"
LIBRDKAFKA = "librdkafka"
_INTERVAL_S = 0.2
"""Time between two records of a partition."""


def partition_of(number: int) -> int:
    return number % len(PARTITIONS)


def _run_ottla(topic: str, arguments: dict[str, Any]) -> None:
    def delivered(number: int, result: object) -> None:
        if not isinstance(result, Exception):
            _report("acknowledged", number)

    def consume() -> None:
        with blocking.Consumer(topic, group_id=topic, **arguments) as consumer:
            for record in consumer:
                _report("received", int(record.value or b""))

    Thread(target=consume, daemon=True).start()
    with blocking.Producer(**arguments) as producer:
        for number in _paced_numbers():
            producer.enqueue(
                topic, str(number), partition=partition_of(number), on_delivery=partial(delivered, number)
            )


def _run_librdkafka(topic: str, arguments: dict[str, Any]) -> None:
    settings = for_librdkafka(arguments)

    def delivered(number: int, error: object, _: object) -> None:
        if error is None:
            _report("acknowledged", number)

    def consume() -> None:
        consumer = confluent_kafka.Consumer(settings | {"group.id": topic, "auto.offset.reset": "earliest"})
        consumer.subscribe([topic])
        while True:
            message = consumer.poll()
            if message is not None and message.error() is None:
                _report("received", int(message.value() or b""))

    Thread(target=consume, daemon=True).start()
    producer = confluent_kafka.Producer(settings | {"enable.idempotence": True})
    for number in _paced_numbers():
        producer.produce(
            topic, str(number), partition=partition_of(number), on_delivery=partial(delivered, number)
        )
        producer.poll(0)


def _paced_numbers() -> Iterator[int]:
    for number in count():
        if partition_of(number) == 0:
            time.sleep(_INTERVAL_S)
        yield number


def _report(event: str, number: int) -> None:
    """Print a line with one call, so that the lines of two threads don't mix."""
    os.write(sys.stdout.fileno(), f"{event} {number} {time.monotonic()}\n".encode())


if __name__ == "__main__":
    library, topic, arguments = sys.argv[1:]
    run = _run_ottla if library == OTTLA else _run_librdkafka
    run(topic, json.loads(arguments))
