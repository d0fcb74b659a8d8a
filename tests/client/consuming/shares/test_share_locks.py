"""Tests that a share consumer returns only records whose acquisition lock it still holds."""

import asyncio
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.client import ConsumerRecord, Producer
from ottla.client.share_consumer import AcknowledgedOffsets
from ottla.testing import broker
from tests.client.consuming.shares.test_share_acknowledgements import a_worker
from tests.client.running import run

pytestmark = pytest.mark.integration

LOCK_MS = 2_000


@pytest.fixture(scope="module")
def servers() -> Iterator[str]:
    with broker(
        group_share_record_lock_duration_ms=LOCK_MS, group_share_min_record_lock_duration_ms=LOCK_MS
    ) as node:
        yield node.bootstrap


def test_records_that_wait_longer_than_the_lock_duration_are_delivered_once(servers: str, topic: str) -> None:
    async def work() -> None:
        outcomes: list[AcknowledgedOffsets] = []
        async with await a_worker(servers, topic, *range(30)) as consumer:
            consumer.on_acknowledged = outcomes.extend
            for _ in range(30):
                await anext(consumer)
                await asyncio.sleep(LOCK_MS / 1000 / 20)  # the application's work
            await consumer.commit()
        assert [at for each in outcomes if each.error is None for at in each.offsets] == [*range(30)]

    run(work)


def test_a_record_with_an_expired_lock_is_returned_only_when_redelivered(servers: str, topic: str) -> None:
    async def work() -> None:
        async with await a_worker(servers, topic, 1, 2) as consumer:
            await anext(consumer)
            await consumer.commit()
            await asyncio.sleep(LOCK_MS / 1000)  # the application's work
            record = await anext(consumer)
            assert (record.value, record.delivery_count) == (2, 2)

    run(work)


def test_records_keep_their_locks_while_an_earlier_record_with_the_same_key_awaits_a_retry(
    servers: str, topic: str
) -> None:
    async def work() -> None:
        outcomes: list[AcknowledgedOffsets] = []
        handled: list[tuple[int, int | None]] = []

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            handled.append((record.offset, record.delivery_count))
            if len(handled) == 1:
                raise KeyError("injected")
            if record.offset == 1:
                consumer.stop()

        async with (
            await a_worker(servers, topic) as consumer,
            Producer(bootstrap_servers=servers) as producer,
        ):
            consumer.on_acknowledged = outcomes.extend
            for _ in range(2):
                await producer.enqueue(topic, bytes(8), key=b"ana")
            await consumer.process(
                handle, concurrency=2, retry_delays_ms=[LOCK_MS * 7 // 4], dead_letter_topic=f"{topic}.failed"
            )
            await consumer.commit()
        assert handled == [(0, 1), (0, 1), (1, 1)]
        assert [(at, each.error) for each in outcomes for at in each.offsets] == [(0, None), (1, None)]

    run(work)
