"""A consumer commits an offset only after the application has handled the records before it."""

import asyncio
from collections.abc import Sequence
from contextlib import ExitStack, suppress
from typing import Any

import pytest

from ottla.client import (
    ApiError,
    Consumer,
    ConsumerRecord,
    Producer,
    RebalanceListener,
    Topic,
    TopicPartition,
    blocking,
)
from ottla.client.schemas import RegistryError
from ottla.testing import broker
from tests.client.conftest import GroupBroker
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


class RemoteNumbers:
    """A serde that gets the schema for the numbers from 4 on from a registry, which the test controls."""

    def __init__(self) -> None:
        self.responds, self.failures_left, self.look_ups = asyncio.Event(), 0, 0
        self._has_schema = False

    async def register(self, subject: str) -> None: ...

    def register_blocking(self, subject: str) -> None: ...

    def needs_look_up(self, data: bytes) -> bool:
        return int(data) >= 4 and not self._has_schema

    async def look_up(self, data: bytes) -> None:
        self.look_ups += 1
        if self.failures_left:
            self.failures_left -= 1
            raise RegistryError("The registry is away.")
        await self.responds.wait()
        self._has_schema = True

    id_in_header = False

    def header_size(self, data: bytes) -> int:
        return 0

    def serialize(self, data: int) -> bytes:
        return b"%d" % data

    def deserialize(self, data: bytes | None) -> int:
        return int(data or b"")


def member_settings(servers: str, topic: str) -> dict[str, Any]:
    return {
        "bootstrap_servers": servers,
        "group_id": topic,
        "auto_offset_reset": "earliest",
        "heartbeat_interval_ms": 50,
        "fetch_max_wait_ms": 50,
    }


async def write(servers: str, topic: str, count: int) -> None:
    async with Producer(bootstrap_servers=servers) as producer:
        for number in range(count):
            await producer.enqueue(topic, b"%d" % number)


async def committed(servers: str, topic: str) -> int:
    partition = TopicPartition(topic, 0)
    async with Consumer((), **member_settings(servers, topic)) as consumer:
        return (await consumer.committed([partition])).get(partition, 0)


def test_poll_timeouts_during_a_schema_lookup_lose_no_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 20)
        serde, values = RemoteNumbers(), list[int]()
        async with Consumer(Topic(topic, value=serde), **member_settings(ottla_servers, topic)) as consumer:
            while not serde.look_ups:
                values += [record.value for record in await consumer.poll(timeout_ms=10)]
            assert await consumer.poll(timeout_ms=10) == []
            serde.responds.set()
            while 19 not in values:
                values += [record.value for record in await consumer.poll()]
        assert values == [*range(20)]
        assert serde.look_ups == 1

    run(work)


@pytest.mark.parametrize("reads_by", ["poll", "iteration"])
def test_continuing_after_a_registry_error_loses_no_records(
    ottla_servers: str, topic: str, reads_by: str
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 20)
        serde, values, errors = RemoteNumbers(), list[int](), 0
        serde.failures_left = 2
        serde.responds.set()
        async with Consumer(Topic(topic, value=serde), **member_settings(ottla_servers, topic)) as consumer:
            while 19 not in values:
                try:
                    records = await consumer.poll() if reads_by == "poll" else [await anext(aiter(consumer))]
                except RegistryError:
                    errors += 1
                else:
                    values += [record.value for record in records]
        assert (values, errors) == ([*range(20)], 2)

    run(work)


def test_process_waits_for_an_unavailable_registry(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 20)
        serde, values = RemoteNumbers(), list[int]()
        serde.failures_left = 3
        serde.responds.set()

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            values.append(record.value)
            if record.value == 19:
                consumer.stop()

        async with Consumer(Topic(topic, value=serde), **member_settings(ottla_servers, topic)) as consumer:
            await consumer.process(handle, retry_delays_ms=(), dead_letter_topic=f"{topic}.dead")
        assert values == [*range(20)]

    run(work)


def test_process_can_be_stopped_while_the_registry_is_unavailable(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 20)
        serde = RemoteNumbers()
        serde.failures_left = 10**9
        async with Consumer(Topic(topic, value=serde), **member_settings(ottla_servers, topic)) as consumer:
            processing = asyncio.create_task(consumer.process(lambda record: None))
            await wait_until_async(lambda: serde.look_ups)
            consumer.stop()
            await processing
        assert await committed(ottla_servers, topic) == 4

    run(work)


def test_a_registry_error_in_a_handler_does_not_create_a_dead_letter(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async def handle(record: ConsumerRecord[Any, Any]) -> None:
            consumer.stop()
            raise RegistryError("The registry is away.")

        await write(ottla_servers, topic, 1)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            await consumer.process(handle, retry_delays_ms=(), dead_letter_topic=f"{topic}.dead")
        assert await committed(ottla_servers, topic) == 0

    run(work)


def test_a_listener_error_does_not_commit_unread_records(ottla_servers: str, topic: str) -> None:
    class Failing(RebalanceListener):
        async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
            raise ZeroDivisionError

    async def work() -> None:
        await write(ottla_servers, topic, 400)
        settings, handled = member_settings(ottla_servers, topic), 0
        first, second = Consumer(topic, **settings), Consumer(topic, **settings)
        first.rebalance_listener = Failing()
        with suppress(ZeroDivisionError):
            async with first:
                async for _ in first:
                    await second.start()
                    await first.committed([TopicPartition(topic, 0)])  # work that takes a moment
                    handled += 1
        await second.close(leave=False)
        assert await committed(ottla_servers, topic) <= handled

    run(work)


@pytest.mark.parametrize("commits", [False, True])
def test_the_current_record_is_committed_only_by_an_explicit_commit_and_not_by_close(
    ottla_servers: str, topic: str, *, commits: bool
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 5)
        consumer = Consumer(topic, **member_settings(ottla_servers, topic))
        await consumer.start()
        async for record in consumer:
            if record.offset == 2:
                break
        if commits:
            await consumer.commit()
        await consumer.close()
        assert await committed(ottla_servers, topic) == (3 if commits else 2)

    run(work)


@pytest.mark.parametrize("commits", [False, True])
def test_the_current_record_is_committed_only_by_an_explicit_commit_and_not_by_a_blocking_close(
    ottla_servers: str, topic: str, *, commits: bool
) -> None:
    asyncio.run(write(ottla_servers, topic, 5))
    consumer = blocking.Consumer(topic, **member_settings(ottla_servers, topic))
    consumer.start()
    assert [next(consumer).offset for _ in range(3)] == [0, 1, 2]
    if commits:
        consumer.commit()
    consumer.close()
    assert asyncio.run(committed(ottla_servers, topic)) == (3 if commits else 2)


def test_the_record_of_a_cancelled_task_is_not_committed(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        is_stuck = asyncio.Event()

        async def read() -> None:
            async for record in consumer:
                if record.offset == 2:
                    is_stuck.set()
                    await asyncio.Future()

        await write(ottla_servers, topic, 5)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            reading = asyncio.create_task(read())
            await is_stuck.wait()
            reading.cancel()
        assert await committed(ottla_servers, topic) == 2

    run(work)


def test_a_fenced_member_does_not_return_already_fetched_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 300)
        settings: dict[str, Any] = member_settings(ottla_servers, topic) | {"group_instance_id": "ward"}
        async with Consumer(topic, **settings) as first:
            await first.poll(max_records=1)
            async with Consumer(topic, **settings) as second:
                await second.poll(max_records=1)
                await wait_until_async(lambda: first._stream.failure)
                with pytest.raises(ApiError):
                    await first.poll(max_records=1)
                with pytest.raises(ApiError):
                    await anext(aiter(first))

    run(work)


def test_assigned_partitions_start_at_the_committed_group_offsets(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        await write(groups.bootstrap, topic, 9)
        settings: dict[str, Any] = member_settings(groups.bootstrap, topic) | {
            "group_protocol": groups.protocol
        }
        partition = TopicPartition(topic, 0)
        async with Consumer(topic, **settings) as consumer:
            await consumer.poll(max_records=4)
            await consumer.commit()
        async with Consumer((), **settings) as consumer:
            consumer.assign([partition])
            assert (await consumer.poll(max_records=1))[0].offset == 4
            await consumer.commit()
            assert await committed(groups.bootstrap, topic) == 5
            await consumer.poll(max_records=1)
            await consumer.poll(max_records=1)
        assert await committed(groups.bootstrap, topic) == 6
        async with Consumer((), **settings) as consumer:
            consumer.assign([partition])
            consumer.seek_to_beginning(partition)
            assert (await consumer.poll(max_records=1))[0].offset == 0

    run(work)


def test_non_blocking_polls_return_records(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 1)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as consumer:
            await wait_until_async(lambda: consumer.poll(timeout_ms=0), timeout_s=20)

    run(work)


def test_transactions_wait_for_an_unavailable_registry(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 20)
        serde, values = RemoteNumbers(), set[int]()
        serde.responds.set()

        async def handle(record: ConsumerRecord[Any, int]) -> None:
            values.add(record.value)
            if record.value == 19:
                consumer.stop()

        async with (
            Producer(bootstrap_servers=ottla_servers, transactional_id=topic) as producer,
            Consumer(Topic(topic, value=serde), **member_settings(ottla_servers, topic)) as consumer,
        ):
            serde.failures_left = 2
            await consumer.process_in_transactions(handle, producer, retry_delays_ms=())
        assert values == {*range(20)}

    run(work)


def test_a_failed_auto_commit_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with ExitStack() as running:
        kafka = running.enter_context(broker())
        topic = kafka.topic()
        kafka.produce(topic, b"1", b"2")
        settings = member_settings(kafka.bootstrap, topic)
        with blocking.Consumer(topic, default_api_timeout_ms=1_000, **settings) as consumer:
            next(consumer)
            running.close()
    assert "Auto-commit of offsets for the group" in caplog.text
