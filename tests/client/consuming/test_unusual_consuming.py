"""Tests that unusual consumer usage raises a clear error and loses no records."""

import asyncio
from typing import Any

import pytest

from ottla.client import (
    Admin,
    ApiError,
    Consumer,
    ConsumerRecord,
    NoOffsetForPartition,
    OffsetOutOfRange,
    Producer,
    ShareConsumer,
    Topic,
    TopicPartition,
)
from ottla.client.connecting.cluster import cluster_of
from tests.client.running import run

pytestmark = pytest.mark.integration


def reader(
    servers: str, topic: str | Topic[bytes | None, int], **settings: Any
) -> Consumer[bytes | None, int]:
    name = topic if isinstance(topic, str) else topic.name
    return Consumer(topic, bootstrap_servers=servers, group_id=name, auto_offset_reset="earliest", **settings)


async def write(servers: str, topic: str, count: int) -> Topic[bytes | None, int]:
    numbers = Topic(topic, value=int)
    async with Producer(bootstrap_servers=servers) as producer:
        for number in range(count):
            await producer.enqueue(numbers, number)
    return numbers


def test_using_a_consumer_without_async_with_is_an_error(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        with pytest.raises(RuntimeError, match="Use `async with Consumer"):
            await reader(ottla_servers, topic).poll()
        with pytest.raises(RuntimeError, match="Use `async with ShareConsumer"):
            await ShareConsumer(topic, group_id="g", bootstrap_servers=ottla_servers).poll()

    run(work)


def test_a_waiting_task_is_notified_when_the_consumer_closes(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with reader(ottla_servers, topic) as consumer:
            waiting = asyncio.create_task(consumer.poll())
            await asyncio.sleep(0)
        for use in (waiting, consumer.poll(), anext(aiter(consumer))):
            with pytest.raises(RuntimeError, match="The consumer is closed"):
                await use

    run(work)


def test_two_tasks_cannot_read_from_one_consumer(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with reader(ottla_servers, topic) as consumer:
            with pytest.raises(RuntimeError, match="Another task is already reading from this consumer"):
                await asyncio.gather(consumer.poll(), consumer.poll())

    run(work)


def test_a_cancelled_poll_loses_no_record(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await write(ottla_servers, topic, 100)
        async with reader(ottla_servers, numbers) as consumer:
            assert (await anext(aiter(consumer))).value == 0
            with pytest.raises(TimeoutError):
                async with asyncio.timeout(0):
                    await consumer.poll(max_records=500)
            assert (await anext(aiter(consumer))).value == 1

    run(work)


def test_processing_can_be_restarted_after_an_error(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        seen = []

        async def fail(record: ConsumerRecord[bytes | None, int]) -> None:
            seen.append(record.value)
            raise ZeroDivisionError

        numbers = await write(ottla_servers, topic, 2)
        async with reader(ottla_servers, numbers) as consumer:
            for _ in range(2):
                with pytest.raises(ZeroDivisionError):
                    await consumer.process(fail, retry_delays_ms=())
            assert (await anext(aiter(consumer))).value == 0
        assert seen == [0, 0]

    run(work)


def test_a_handler_may_be_a_lambda_that_calls_a_coroutine_function(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with reader(ottla_servers, await write(ottla_servers, topic, 3)) as consumer:
            seen = []

            async def handle(record: ConsumerRecord[bytes | None, int], limit: int) -> None:
                seen.append(record.value)
                if record.value == limit:
                    consumer.stop()

            await consumer.process(lambda record: handle(record, 2))
        assert seen == [0, 1, 2]

    run(work)


def test_a_missing_topic_is_reported(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with reader(
            ottla_servers, topic, allow_auto_create_topics=False, default_api_timeout_ms=300
        ) as consumer:
            with pytest.raises(ApiError, match=f"do not exist after 300 ms: .{topic}.. Create them"):
                await consumer.poll()

    run(work)


def test_new_partitions_are_read(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await write(ottla_servers, topic, 1)
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            reader(ottla_servers, numbers, metadata_max_age_ms=100) as consumer,
        ):
            assert (await anext(aiter(consumer))).value == 0
            await admin.create_partitions({topic: 2})
            async with Producer(bootstrap_servers=ottla_servers) as producer:
                while len(cluster_of(producer).view.partitions_of(topic)) < 2:
                    await cluster_of(producer).refresh([topic])
                await producer.send(numbers, 7, partition=1)
            assert (await anext(aiter(consumer))).value == 7

    run(work)


def test_a_deleted_topic_is_reported(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        numbers = await write(ottla_servers, topic, 1)
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            reader(
                ottla_servers, numbers, allow_auto_create_topics=False, default_api_timeout_ms=500
            ) as consumer,
        ):
            assert (await anext(aiter(consumer))).value == 0
            await admin.delete_topics([topic])
            with pytest.raises(ApiError, match="These topics still do not exist"):
                await consumer.poll()

    run(work)


@pytest.mark.parametrize("kind", [Consumer, ShareConsumer])
def test_a_closed_consumer_rejects_commits(ottla_servers: str, topic: str, kind: Any) -> None:
    async def work() -> None:
        async with kind(topic, group_id=topic, bootstrap_servers=ottla_servers) as consumer:
            pass
        with pytest.raises(RuntimeError, match="is closed"):
            await consumer.commit()

    run(work)


def test_a_poll_for_zero_records_is_rejected(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Consumer(topic, bootstrap_servers=ottla_servers) as consumer:
            with pytest.raises(ValueError, match="max_records must be at least 1"):
                await consumer.poll(max_records=0, timeout_ms=0)

    run(work)


@pytest.mark.parametrize(("start", "error"), [(None, NoOffsetForPartition), (99, OffsetOutOfRange)])
def test_every_poll_fails_until_a_seek_if_there_is_no_reset_policy(
    ottla_servers: str, topic: str, start: int | None, error: type[Exception]
) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            await producer.send(topic, "first")
        partition = TopicPartition(topic, 0)
        async with Consumer((), bootstrap_servers=ottla_servers, auto_offset_reset="none") as consumer:
            consumer.assign([partition])
            if start is not None:
                consumer.seek(partition, start)
            for _ in range(2):
                with pytest.raises(error):
                    await consumer.poll()
            consumer.seek_to_beginning(partition)
            assert [record.value for record in await consumer.poll()] == [b"first"]

    run(work)
