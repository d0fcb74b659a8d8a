"""Sends a sequence of increasing numbers, and prints the result of each send."""

import asyncio
import itertools
from collections.abc import Iterator
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from ottla.cli.clients.opening import producer
from ottla.cli.java.exceptions import java_class_name, message_of
from ottla.cli.load_tools.throttle import Throttle
from ottla.cli.load_tools.verifiable_clients import emit, stop_event
from ottla.client import Producer, RecordMetadata
from ottla.protocol.errors import ApiError
from ottla.server.runtime.loop.clock import Clock


class ProducerParameters(NamedTuple):
    """The producer's parameters. A negative `records` or `rate` means that there is no limit."""

    topic: str
    records: int
    rate: int
    first_stamp_ms: int | None
    value_prefix: int | None
    repeating_keys: int | None


@dataclass(slots=True)
class _Tally:
    sent: int = 0
    acknowledged: int = 0


async def send_numbers(task: ProducerParameters, properties: dict[str, str]) -> None:
    """Send records until the limit is reached or the process receives a stop signal.

    Raises JavaException if the producer can't be created.
    """
    clock = Clock()
    tally = _Tally()
    began_ms = clock.mono_ms()

    async with producer(properties, "producer-1") as client:
        emit("startup_complete")
        await _send_all(client, task, tally)
    emit("shutdown_complete")

    elapsed_ms = max(1, clock.mono_ms() - began_ms)
    emit(
        "tool_data",
        sent=tally.sent,
        acked=tally.acknowledged,
        target_throughput=task.rate,
        avg_throughput=1000 * tally.acknowledged / elapsed_ms,
    )


async def _send_all(client: Producer, task: ProducerParameters, tally: _Tally) -> None:
    clock = Clock()
    stop = stop_event()
    began_ms = clock.mono_ms()
    stamp_ms = task.first_stamp_ms
    throttle = Throttle(task.rate, asyncio.get_running_loop().time)
    keys = _keys(task.repeating_keys)

    while tally.sent != task.records and not stop.is_set():
        value = str(tally.sent) if task.value_prefix is None else f"{task.value_prefix}.{tally.sent}"
        await _send(client, task.topic, next(keys), value, stamp_ms, tally)
        if stamp_ms is not None:
            stamp_ms += clock.mono_ms() - began_ms
        await throttle.sent(tally.sent)


def _keys(count: int | None) -> Iterator[str | None]:
    return itertools.repeat(None) if count is None else (str(key) for key in itertools.cycle(range(count)))


async def _send(
    client: Producer, topic: str, key: str | None, value: str, stamp_ms: int | None, tally: _Tally
) -> None:
    tally.sent += 1
    key_bytes = None if key is None else key.encode()
    report = partial(_report, key, value, topic, tally)
    try:
        await client.enqueue(topic, value.encode(), key=key_bytes, timestamp_ms=stamp_ms, on_delivery=report)
    except ApiError as error:
        report(error)


def _report(
    key: str | None, value: str, topic: str, tally: _Tally, result: RecordMetadata | ApiError
) -> None:
    if isinstance(result, ApiError):
        exception = f"class {java_class_name(result)}"
        message = message_of(result)
        emit("producer_send_error", topic=topic, key=key, value=value, exception=exception, message=message)
    else:
        tally.acknowledged += 1
        emit(
            "producer_send_success",
            key=key,
            value=value,
            offset=result.offset,
            topic=topic,
            partition=result.partition,
        )
