"""Tests that a share consumer sends every acknowledgement or reports its failure."""

import asyncio
from collections.abc import Sequence
from typing import Any

import pytest

from ottla.client import Acknowledgement, Admin, ApiError, ConsumerRecord, Producer, ShareConsumer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.share_consumer import AcknowledgedOffsets
from ottla.testing import broker
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


async def a_worker(servers: str, topic: str, *values: int) -> ShareConsumer[Any, int]:
    return ShareConsumer(await prepare(servers, topic, *values), group_id=topic, bootstrap_servers=servers)


@pytest.mark.parametrize("steps", range(1, 4))
def test_a_cancelled_commit_does_not_lose_later_acknowledgements(
    ottla_servers: str, topic: str, steps: int
) -> None:
    async def work() -> None:
        async with await a_worker(ottla_servers, topic, 1, 2) as consumer:
            outcomes: list[AcknowledgedOffsets] = []
            consumer.on_acknowledged = outcomes.extend
            await anext(consumer)
            committing = asyncio.create_task(consumer.commit())
            for _ in range(steps):
                await asyncio.sleep(0)
            committing.cancel()
            await anext(consumer)
            await consumer.commit()
            assert [(offset, each.error) for each in outcomes for offset in each.offsets] == [
                (0, None),
                (1, None),
            ]

    run(work)


def test_a_callback_error_is_raised_once_and_the_consumer_continues(ottla_servers: str, topic: str) -> None:
    def fail(outcomes: Sequence[AcknowledgedOffsets]) -> None:
        raise KeyError("injected")

    async def work() -> None:
        async with (
            await a_worker(ottla_servers, topic, 1) as consumer,
            Producer(bootstrap_servers=ottla_servers) as producer,
        ):
            consumer.on_acknowledged = fail
            await anext(consumer)
            with pytest.raises(KeyError):
                await anext(consumer)
            consumer.on_acknowledged = None
            await producer.send(topic, bytes(8))
            assert (await anext(consumer)).offset == 1

    run(work)


def test_buffered_records_from_a_lost_connection_are_delivered_once(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with await a_worker(ottla_servers, topic, 1, 2) as consumer:
            await anext(consumer)
            await cluster_of(consumer).disconnect()
            with pytest.raises(ApiError):
                await consumer.commit()
            assert [(each.value, each.delivery_count) for each in await consumer.poll()] == [(1, 2), (2, 2)]

    run(work)


def test_a_slow_loop_sends_acknowledgements_before_its_next_fetch(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with await a_worker(ottla_servers, topic, *range(40)) as consumer:
            has_sent = asyncio.Event()
            consumer.on_acknowledged = lambda _: has_sent.set()
            waiting = asyncio.create_task(has_sent.wait())
            async for record in consumer:
                assert record.value < 39
                if (await asyncio.wait([waiting], timeout=0.1))[0]:
                    break

    run(work)


@pytest.mark.parametrize("concurrency", [1, 2])
def test_a_handler_that_renews_its_record_receives_it_only_once(
    ottla_servers: str, topic: str, concurrency: int
) -> None:
    async def work() -> None:
        outcomes: list[AcknowledgedOffsets] = []

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            consumer.acknowledge(record, Acknowledgement.RENEW)
            await wait_until_async(lambda: outcomes)
            consumer.stop()

        async with await a_worker(ottla_servers, topic, 1) as consumer:
            consumer.on_acknowledged = outcomes.extend
            await consumer.process(handle, concurrency=concurrency, dead_letter_topic=f"{topic}.failed")
            await consumer.commit()
        assert [(each.offsets, each.error) for each in outcomes] == [([0], None), ([0], None)]

    run(work)


def test_close_reports_acknowledgements_that_a_stopped_node_never_received(topic: str) -> None:
    async def work() -> None:
        outcomes: list[AcknowledgedOffsets] = []
        with broker() as node:
            consumer = await a_worker(node.bootstrap, topic, 1)
            consumer.on_acknowledged = outcomes.extend
            await consumer.start()
            consumer.acknowledge(await anext(consumer))
        await consumer.close()
        assert [each.offsets for each in outcomes if each.error] == [[0]]

    run(work)


def test_a_new_partition_is_read_as_soon_as_it_is_assigned(topic: str) -> None:
    async def work(servers: str) -> None:
        async with (
            await a_worker(servers, topic, 1) as consumer,
            Admin(bootstrap_servers=servers) as admin,
            Producer(bootstrap_servers=servers) as producer,
        ):
            await consumer.poll()
            await admin.create_partitions({topic: 2})
            await producer.send(topic, bytes(8), partition=1)
            assert [record.partition for record in await consumer.poll(timeout_ms=15_000)] == [1]

    with broker(group_share_heartbeat_interval_ms=100, group_share_min_heartbeat_interval_ms=100) as node:
        run(lambda: work(node.bootstrap))


def test_an_invalid_topic_is_an_error(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with ShareConsumer("x ray", group_id=topic, bootstrap_servers=ottla_servers) as consumer:
            with pytest.raises(ApiError, match=r"Invalid topics: \[x ray\]"):
                await consumer.poll(timeout_ms=5_000)

    run(work)
