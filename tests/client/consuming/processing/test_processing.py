"""`Consumer.process` calls a handler for each record."""

import asyncio
import os
import signal
import threading
from collections import defaultdict
from typing import Any

import pytest

from ottla.client import Consumer, ConsumerRecord, Producer, Topic
from tests.client.running import run

pytestmark = pytest.mark.integration

Record = ConsumerRecord[bytes | None, bytes | None]


async def write(bootstrap: str, topic: str, *values: bytes, key: bytes | None = None) -> None:
    async with Producer(bootstrap_servers=bootstrap) as producer:
        for value in values:
            await producer.enqueue(topic, value, key=key)


def a_consumer(bootstrap: str, topic: Any) -> Consumer[Any, Any]:
    name = topic if isinstance(topic, str) else topic.name
    return Consumer(topic, bootstrap_servers=bootstrap, group_id=name, auto_offset_reset="earliest")


def test_a_signal_stops_processing_after_the_current_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        done = []

        async def handle(record: Record) -> None:
            if record.value == b"1":
                os.kill(os.getpid(), signal.SIGTERM)
            await asyncio.sleep(0.05)
            done.append(record.value)

        await write(ottla_servers, topic, b"0", b"1", b"2")
        async with a_consumer(ottla_servers, topic) as consumer:
            with consumer.stop_on_signals():
                await consumer.process(handle)
        assert done == [b"0", b"1"]
        async with a_consumer(ottla_servers, topic) as consumer:
            assert (await consumer.poll())[0].value == b"2"

    run(work)


def test_records_with_different_keys_are_processed_concurrently(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        order: defaultdict[bytes | None, list[bytes | None]] = defaultdict(list)
        running, most = 0, 0

        async def handle(record: Record) -> None:
            nonlocal running, most
            running += 1
            most = max(most, running)
            await asyncio.sleep(0.01)
            order[record.key].append(record.value)
            running -= 1
            if sum(map(len, order.values())) == 30:
                consumer.stop()

        for key in (b"a", b"b", b"c"):
            await write(ottla_servers, topic, *[b"%d" % number for number in range(10)], key=key)
        async with a_consumer(ottla_servers, topic) as consumer:
            await consumer.process(handle, concurrency=20)
        assert most == 3
        assert [*order.values()] == [[b"%d" % number for number in range(10)]] * 3

    run(work)


def test_plain_functions_run_concurrently_up_to_the_limit(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        all_run = threading.Barrier(40)

        def handle(record: Record) -> None:
            all_run.wait(timeout=30)
            consumer.stop()

        await write(ottla_servers, topic, *[b""] * 40)
        async with a_consumer(ottla_servers, topic) as consumer:
            await consumer.process(handle, concurrency=40, retry_delays_ms=())

    run(work)


def test_a_failed_record_is_retried(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        attempts = []

        def handle(record: Record) -> None:
            attempts.append(record.value)
            if len(attempts) < 3:
                raise LookupError
            consumer.stop()

        await write(ottla_servers, topic, b"x")
        async with a_consumer(ottla_servers, topic) as consumer:
            await consumer.process(handle, retry_delays_ms=(1, 1))
        assert attempts == [b"x"] * 3

    run(work)


def test_a_record_that_always_fails_goes_to_the_dead_letter_topic_unchanged(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        numbers = Topic(topic, value=int)

        async def handle(record: ConsumerRecord[bytes | None, int]) -> None:
            if record.value == 2:
                consumer.stop()

        await write(ottla_servers, topic, b"not a number", (2).to_bytes(8, "big"))
        async with a_consumer(ottla_servers, numbers) as consumer:
            await consumer.process(handle, dead_letter_topic=f"{topic}.dead")
        async with a_consumer(ottla_servers, f"{topic}.dead") as consumer:
            record = (await consumer.poll())[0]
        assert record.value == b"not a number"
        assert dict(record.headers)["__connect.errors.offset"] == b"0"
        assert dict(record.headers)["__connect.errors.exception.class.name"] == b"UndecodableRecord"

    run(work)


def test_a_failed_record_raises_and_is_read_again_if_there_is_no_dead_letter_topic(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        def handle(record: Record) -> None:
            if record.value == b"1":
                raise ZeroDivisionError

        await write(ottla_servers, topic, b"0", b"1", b"2")
        async with a_consumer(ottla_servers, topic) as consumer:
            with pytest.raises(ZeroDivisionError):
                await consumer.process(handle, concurrency=5, retry_delays_ms=())
        async with a_consumer(ottla_servers, topic) as consumer:
            assert [record.value for record in await consumer.poll()] == [b"1", b"2"]

    run(work)


def test_a_cancelled_service_stops_immediately(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        started, ended = asyncio.Event(), []

        async def handle(record: Record) -> None:
            started.set()
            try:
                await asyncio.Event().wait()
            finally:
                ended.append(record.value)

        await write(ottla_servers, topic, b"0")
        async with a_consumer(ottla_servers, topic) as consumer:
            service = asyncio.create_task(consumer.process(handle))
            await started.wait()
            service.cancel()
            with pytest.raises(asyncio.CancelledError):
                await service
            assert ended == [b"0"]

    run(work)


@pytest.mark.parametrize("steps", range(6))
def test_no_record_overtakes_a_failed_one_with_the_same_key(
    ottla_servers: str, topic: str, steps: int
) -> None:
    async def work() -> None:
        for key in (b"ana", b"luis", b"ana"):
            await write(ottla_servers, topic, b"", key=key)
        started: list[int] = []
        both_run = asyncio.Barrier(2)

        async def handle(record: Record) -> None:
            started.append(record.offset)
            await both_run.wait()
            for _ in range(steps if record.offset == 0 else 3):
                await asyncio.sleep(0)
            if record.offset == 0:
                raise ZeroDivisionError

        async with Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
            with pytest.raises(ZeroDivisionError):
                await consumer.process(handle, concurrency=2, retry_delays_ms=())
        assert started == [0, 1]

    run(work)
