"""Tests that the compiled coroutine that iterates over raw records behaves like any other coroutine."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any

import pytest

from ottla.client.consuming.raw_iterator import RawIterator
from ottla.client.consuming.record_queue import RecordQueue
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.protocol.ids import TopicPartition

T0 = TopicPartition("t", 0)


def add(queue: RecordQueue, *offsets: int) -> None:
    queue.append(
        T0, [ConsumerRecord(*T0, at, 0, None, None) for at in offsets], CommittedOffset(offsets[-1] + 1)
    )


def opened(wait: Callable[[], Coroutine[Any, Any, object]]) -> tuple[RecordQueue, RawIterator]:
    queue = RecordQueue()
    queue.set_open(is_open=True)
    return queue, RawIterator(queue, wait)


def test_records_arrive_in_order_and_the_latest_is_not_yet_marked_handled() -> None:
    async def read() -> list[int]:
        return [(await anext(records)).offset for _ in range(3)]

    queue, records = opened(asyncio.Event().wait)
    add(queue, 0, 1)
    add(queue, 2, 3)
    assert asyncio.run(read()) == [0, 1, 2]
    assert (queue.handled()[T0].offset, queue.returned()[T0].offset) == (2, 3)


@pytest.mark.filterwarnings("error")
@pytest.mark.parametrize("has_started", [False, True])
def test_cancelling_anext_loses_no_records(has_started: bool) -> None:
    async def read() -> int:
        step = asyncio.create_task(records.__anext__())
        if has_started:
            await asyncio.sleep(0)
        add(queue, 0, 1)
        arrived.set()
        step.cancel()
        with pytest.raises(asyncio.CancelledError):
            await step
        return int((await asyncio.wait_for(anext(records), 10)).offset)

    arrived = asyncio.Event()
    queue, records = opened(arrived.wait)
    assert asyncio.run(read()) == 0


def test_a_closed_queue_keeps_its_records_and_propagates_the_wait_error() -> None:
    async def fail() -> None:
        raise RuntimeError("closed")

    queue, records = opened(fail)
    add(queue, 0)
    queue.set_open(is_open=False)
    with pytest.raises(RuntimeError, match="closed"):
        asyncio.run(records.__anext__())
    assert len(queue) == 1


def test_anext_waits_until_a_record_arrives() -> None:
    async def fetch() -> None:
        await asyncio.sleep(0)
        add(queue, 7)

    queue, records = opened(fetch)
    assert asyncio.run(records.__anext__()).offset == 7
