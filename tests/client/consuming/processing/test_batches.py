"""`Consumer.process` with a `batch_size` passes lists, and handles errors as for one record."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Consumer, Topic, TopicPartition, blocking
from ottla.client.serdes.json_serdes import Json
from tests.client.consuming.processing.test_processing import Record, a_consumer, write
from tests.client.running import run

pytestmark = pytest.mark.integration

THIRTY = [b"%d" % number for number in range(30)]


async def first_batches(consumer: Consumer[Any, Any], count: int, **options: Any) -> list[list[Any]]:
    batches = []

    async def handle(records: list[Record]) -> None:
        batches.append([record.value for record in records])
        if len(batches) == count:
            consumer.stop()

    await consumer.process(handle, **options)
    return batches


def test_a_partial_batch_is_delivered_after_the_batch_wait(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        await write(bootstrap, topic, b"0")
        async with a_consumer(bootstrap, topic) as consumer:
            assert await first_batches(consumer, 1, batch_size=3, batch_wait_ms=300) == [[b"0"]]

    run(work)


def test_a_batch_waits_for_records_until_it_is_full(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        async with a_consumer(bootstrap, topic) as consumer:
            batches = asyncio.create_task(first_batches(consumer, 2, batch_size=3, batch_wait_ms=100_000))
            for number in range(7):
                await write(bootstrap, topic, b"%d" % number, key=b"%d" % (number % 2))
            assert await batches == [THIRTY[:3], THIRTY[3:6]]

    run(work)


@pytest.mark.parametrize("offsets", ["group", "none", "stored"])
def test_only_the_invalid_records_in_a_failed_batch_are_dead_lettered(
    bootstrap: str, topic: str, offsets: str
) -> None:
    stored: list[int] = []
    sizes = []

    async def work() -> None:
        await write(bootstrap, topic, *THIRTY[:3], b"no number", *THIRTY[4:])
        group_id = topic if offsets == "group" else None
        consumer = Consumer(
            Topic(topic, value=Json(int)),
            bootstrap_servers=bootstrap,
            group_id=group_id,
        )
        if offsets == "stored":
            consumer.stored_offsets = lambda _: {}

        async def store(records: Sequence[Any]) -> None:
            values = [record.value for record in records]
            if 5 in values:
                raise ValueError
            stored.extend(values)
            sizes.append(len(values))
            if 29 in values:
                consumer.stop()

        async with consumer:
            await consumer.process(
                store, batch_size=10, retry_delays_ms=[1], dead_letter_topic=f"{topic}.failed"
            )
        async with a_consumer(bootstrap, f"{topic}.failed") as letters:
            assert [(await anext(aiter(letters))).value for _ in range(2)] == [b"no number", b"5"]

    run(work)
    assert stored == [number for number in range(30) if number not in (3, 5)]
    assert max(sizes) >= 8


def test_a_commit_in_a_handler_includes_its_batch(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        await write(bootstrap, topic, *THIRTY)
        async with a_consumer(bootstrap, topic) as consumer:

            async def handle(_: list[Record]) -> None:
                await consumer.commit()
                assert await consumer.committed(consumer.assignment) == {TopicPartition(topic, 0): 10}
                consumer.stop()

            await consumer.process(handle, batch_size=10, batch_wait_ms=100_000, retry_delays_ms=[])

    run(work)


def test_records_from_an_incomplete_batch_are_read_again(bootstrap: str, topic: str) -> None:
    async def work() -> None:
        await write(bootstrap, topic, b"0", b"1")
        async with a_consumer(bootstrap, topic) as consumer:
            await consumer.poll(max_records=1)
            consumer.seek(TopicPartition(topic, 0), 0)
            with suppress(TimeoutError):
                async with asyncio.timeout(0.5):
                    await first_batches(consumer, 1, batch_size=3, batch_wait_ms=100_000)
        async with a_consumer(bootstrap, topic) as consumer:
            assert (await anext(aiter(consumer))).value == b"0"

    run(work)


def test_a_blocking_consumer_also_supports_batches(bootstrap: str, topic: str) -> None:
    batches = []

    def handle(records: list[Any]) -> None:
        batches.append([record.value for record in records])
        if len(batches) == 3:
            consumer.stop()

    run(lambda: write(bootstrap, topic, *THIRTY))
    with blocking.Consumer[Any, Any](topic, bootstrap_servers=bootstrap) as consumer:
        consumer.process(handle, batch_size=10, batch_wait_ms=100_000)
    assert batches == [THIRTY[:10], THIRTY[10:20], THIRTY[20:]]
