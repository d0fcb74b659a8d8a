"""The event loop may use the queue between any two lines of the application's thread."""

import sys
from collections.abc import Callable
from itertools import count
from typing import Any

import pytest

from ottla.client.consuming.record_queue import RecordQueue
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.protocol.ids import TopicPartition

VITALS = TopicPartition("vitals", 0)
Reader = Callable[[RecordQueue], list[Any]]
pytestmark = pytest.mark.parametrize(
    "read",
    [lambda queue: list(filter(None, [queue.pop(None)])), lambda queue: queue.pop_many(None, 3)],
    ids=["pop", "pop_many"],
)


def interleavings(read: Reader, interrupt: Callable[[RecordQueue], Any]) -> list[tuple[list[int], Any]]:
    """Call `interrupt` at each line of `read` in turn. Return the offsets that were read, and its result."""
    outcomes: list[tuple[list[int], Any]] = []
    while outcome := _interrupted_at(len(outcomes), read, interrupt):
        outcomes.append(outcome)
    assert len(outcomes) > 10
    return outcomes


def _interrupted_at(
    step: int, read: Reader, interrupt: Callable[[RecordQueue], Any]
) -> tuple[list[int], Any] | None:
    queue = RecordQueue()
    queue.set_open(is_open=True)
    for offsets in (range(1), range(1, 8)):
        records: list[Any] = [ConsumerRecord(*VITALS, offset, 0, None, b"") for offset in offsets]
        queue.append(VITALS, records, CommittedOffset(offsets.stop))
    steps = count()
    results = []

    def trace(*_: object) -> Any:
        if next(steps) == step:
            results.append(interrupt(queue))
        return trace

    previous = sys.gettrace()
    sys.settrace(trace)
    try:
        records = read(queue)
    finally:
        sys.settrace(previous)
    return ([record.offset for record in records], results[0]) if results else None


def test_a_record_being_delivered_does_not_count_as_handled(read: Reader) -> None:
    assert {handled[VITALS].offset for _, handled in interleavings(read, RecordQueue.handled)} == {0}


def test_each_record_is_either_returned_or_fetched_again(read: Reader) -> None:
    for offsets, position in interleavings(read, lambda queue: queue.drop_queued(VITALS)):
        assert offsets == list(range(position.offset))


def test_a_closed_idle_queue_returns_nothing(read: Reader) -> None:
    def close(queue: RecordQueue) -> bool:
        queue.set_open(is_open=False)
        return queue.is_idle

    assert not any(offsets and is_idle for offsets, is_idle in interleavings(read, close))


def test_a_read_from_a_signal_handler_never_returns_a_record_twice(read: Reader) -> None:
    for offsets, others in interleavings(read, read):
        both = sorted(offsets + [record.offset for record in others])
        assert both == list(range(len(both)))
