"""Tests that a record waiting for a retry or for an outage to end blocks as little as possible."""

import asyncio
from contextlib import ExitStack
from typing import Any

import pytest

from ottla.client import Admin, Consumer, MetricName, Producer, TopicPartition
from ottla.testing import broker
from tests.client.consuming.processing.test_processing import Record, a_consumer, write
from tests.client.consuming.shares.test_share_acknowledgements import a_worker
from tests.client.running import run
from tests.support.waiting import wait_until_async

TEN_MINUTES = [600_000]


async def process_until(consumer: Consumer, last: bytes, **options: Any) -> list[bytes | None]:
    """Return the handled values. The value b"bad" fails."""
    handled = []

    async def handle(record: Record) -> None:
        if record.value == b"bad":
            raise KeyError
        handled.append(record.value)
        if record.value == last:
            consumer.stop()

    async with consumer:
        await consumer.process(handle, **options)
    return handled


@pytest.mark.parametrize("concurrency", [1, 20])
def test_a_pending_retry_delays_neither_other_keys_nor_shutdown(
    ottla_servers: str, topic: str, concurrency: int
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, b"bad", *[b"later"] * 30, key=b"ana")
        await write(ottla_servers, topic, b"other", key=b"luis")
        consumer = a_consumer(ottla_servers, topic)
        handled = await process_until(
            consumer, b"other", concurrency=concurrency, retry_delays_ms=TEN_MINUTES
        )
        assert handled == [b"other"]

    run(work)


def test_the_next_owner_does_not_repeat_records_that_overtook_a_waiting_record(
    bootstrap: str, topic: str
) -> None:
    async def work() -> None:
        await write(bootstrap, topic, b"bad", b"later", key=b"ana")
        for value in (b"first", b"second"):
            await write(bootstrap, topic, value, key=b"luis")
            assert await process_until(a_consumer(bootstrap, topic), value, retry_delays_ms=TEN_MINUTES) == [
                value
            ]
        await write(bootstrap, topic, b"last", key=b"luis")
        handled = await process_until(
            a_consumer(bootstrap, topic), b"last", retry_delays_ms=(), dead_letter_topic=f"{topic}.dead"
        )
        assert handled == [b"later", b"last"]

    run(work)


def test_a_key_with_a_long_backlog_leaves_memory_for_other_partitions(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(topic, 2)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for _ in range(20_000):
                await producer.enqueue(topic, b"bad", key=b"ana", partition=0)
            consumer = a_consumer(ottla_servers, topic)
            service = asyncio.create_task(process_until(consumer, b"other", retry_delays_ms=TEN_MINUTES))
            read = MetricName("records-consumed-total", "consumer-fetch-manager-metrics")
            await wait_until_async(lambda: consumer.metrics()[read] >= 10_000)
            await producer.send(topic, b"other", partition=1)
        await service
        assert consumer.metrics()[read] < 15_000

    run(work)


def test_a_configured_outage_error_does_not_count_as_an_attempt(ottla_servers: str, topic: str) -> None:
    offsets = []

    async def work() -> None:
        async def handle(record: Record) -> None:
            offsets.append(record.offset)
            if len(offsets) == 1:
                raise KeyError(record.value)
            consumer.stop()

        await write(ottla_servers, topic, b"")
        async with a_consumer(ottla_servers, topic) as consumer:
            await consumer.process(handle, retry_delays_ms=(), outage_errors=[KeyError])

    run(work)
    assert offsets == [0, 0]


def test_a_commit_in_a_handler_includes_its_record(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: Record) -> None:
            await consumer.commit()
            assert await consumer.committed(consumer.assignment) == {TopicPartition(topic, 0): 1}
            consumer.stop()

        await write(ottla_servers, topic, b"0", b"1")
        async with a_consumer(ottla_servers, topic) as consumer:
            await consumer.process(handle, retry_delays_ms=())

    run(work)


@pytest.mark.slow
def test_a_commit_during_an_outage_does_not_cause_its_handler_to_run_again(topic: str) -> None:
    offsets = []

    async def work() -> None:
        async def handle(record: Record) -> None:
            offsets.append(record.offset)
            if len(offsets) > 1:
                consumer.stop()
                return
            cluster.close()
            await consumer.commit()

        await write(servers, topic, b"0", b"1")
        async with Consumer(
            topic,
            bootstrap_servers=servers,
            group_id=topic,
            auto_offset_reset="earliest",
            default_api_timeout_ms=1_000,
        ) as consumer:
            await consumer.process(handle)

    with ExitStack() as cluster:
        servers = cluster.enter_context(broker()).bootstrap
        run(work)
    assert offsets == [0, 1]


def test_a_commit_in_a_share_handler_does_not_accept_waiting_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: Any) -> None:
            if record.offset == 0:
                raise KeyError
            await consumer.commit()
            consumer.stop()

        async with await a_worker(ottla_servers, topic, 1, 2) as consumer:
            await consumer.process(handle, retry_delays_ms=TEN_MINUTES, dead_letter_topic=f"{topic}.failed")
            assert [record.offset for record in await consumer.poll()] == [0]

    run(work)


def test_a_commit_in_a_transactional_handler_is_rejected(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, b"0")
        async with (
            a_consumer(ottla_servers, topic) as consumer,
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
        ):
            with pytest.raises(RuntimeError, match="Remove `commit`"):
                await consumer.process_in_transactions(lambda record: consumer.commit(), producer)

    run(work)


def test_processing_that_would_never_commit_is_rejected(ottla_servers: str, topic: str) -> None:
    consumer: Consumer = Consumer(
        topic, bootstrap_servers=ottla_servers, group_id=topic, enable_auto_commit=False
    )
    with pytest.raises(ValueError, match="would never commit"):
        asyncio.run(process_until(consumer, b""))
