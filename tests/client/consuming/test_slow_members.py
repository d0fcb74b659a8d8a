"""A member that exceeds `max_poll_interval_ms` leaves its group, and commits no more transactions for it."""

import asyncio
from typing import Any

import pytest

from ottla.client import Consumer, Producer
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from tests.client.conftest import GroupBroker
from tests.client.running import run
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration


def a_member(groups: GroupBroker, topic: str, **more: Any) -> Consumer:
    return Consumer(
        topic,
        bootstrap_servers=groups.bootstrap,
        group_id=topic,
        group_protocol=groups.protocol,  # type: ignore[arg-type]
        auto_offset_reset="earliest",
        heartbeat_interval_ms=100,
        **more,
    )


async def write(groups: GroupBroker, topic: str, value: bytes) -> None:
    async with Producer(bootstrap_servers=groups.bootstrap) as producer:
        await producer.send(topic, value, partition=0)


def leave_during_slow_calls(member: Consumer) -> None:
    """Apply `max_poll_interval_ms` to the running handler, as a rebalance would that waits for it."""
    member._stream._is_processing = False


async def be_replaced(slow: Consumer, groups: GroupBroker, topic: str) -> None:
    """Wait until `slow` has left the group, and another member has committed its record."""
    await asyncio.to_thread(wait_until, lambda: slow.group_metadata.generation <= 0, "the member to leave")
    async with a_member(groups, topic) as other:
        await other.poll()
        await other.commit()


def test_offsets_from_a_departed_member_are_rejected(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        await write(groups, topic, b"first")
        async with (
            Producer(bootstrap_servers=groups.bootstrap, transactional_id=topic) as producer,
            a_member(groups, topic, max_poll_interval_ms=1_000) as slow,
        ):
            await slow.poll()
            await be_replaced(slow, groups, topic)
            producer.begin_transaction()
            with pytest.raises(ApiError, match="not aware of this member"):
                await producer.send_offsets(slow.group_metadata, {TopicPartition(topic, 0): 1})

    run(work)


def test_a_slow_service_resumes_after_the_records_that_another_member_processed(
    groups: GroupBroker, topic: str
) -> None:
    handled: list[bytes | None] = []

    async def work() -> None:
        await write(groups, topic, b"first")
        async with (
            Producer(bootstrap_servers=groups.bootstrap, transactional_id=topic) as producer,
            a_member(groups, topic, max_poll_interval_ms=1_000) as slow,
        ):

            async def handle(record: RawRecord) -> None:
                handled.append(record.value)
                if len(handled) == 1:
                    leave_during_slow_calls(slow)
                    await be_replaced(slow, groups, topic)
                    await write(groups, topic, b"second")
                else:
                    slow.stop()

            await slow.process_in_transactions(
                handle, producer, retry_delays_ms=(1, 1), handler_timeout_ms=60_000
            )

    run(work)
    assert handled == [b"first", b"second"]


def test_a_departed_member_cannot_commit_to_an_empty_group(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        await write(groups, topic, b"first")
        async with a_member(groups, topic, max_poll_interval_ms=300) as slow:
            await slow.poll()
            await be_replaced(slow, groups, topic)
            with pytest.raises(ApiError, match="not aware of this member"):
                await slow.commit()

    run(work)


def test_a_rejected_commit_in_a_handler_does_not_fail_the_record(groups: GroupBroker, topic: str) -> None:
    async def work() -> None:
        async def handle(record: RawRecord) -> None:
            leave_during_slow_calls(slow)
            await asyncio.to_thread(wait_until, lambda: slow.group_metadata.generation <= 0, "it to leave")
            async with a_member(groups, topic) as other:
                await other.poll()
                await slow.commit()
            slow.stop()

        await write(groups, topic, b"first")
        async with a_member(groups, topic, max_poll_interval_ms=500) as slow:
            await slow.process(handle, retry_delays_ms=(), handler_timeout_ms=60_000)

    run(work)
