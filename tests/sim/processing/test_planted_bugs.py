"""Tests that the judge notices each promise being broken.

Most bugs wrap the processor's collaborators and its handler, so that they outlive changes to the processor.
"""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial
from itertools import count, islice
from typing import Any, NamedTuple

import pytest

from ottla.client import Consumer, consumer
from ottla.client.consuming.assigned_partitions import AssignedPartitions
from ottla.client.consuming.dead_letters import DeadLetters
from ottla.client.consuming.record_stream import RecordStream
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.backlog import Backlog, PendingRecord
from ottla.client.core.handled_ranges import HandledRanges
from ottla.client.producing.enqueued_writes import EnqueuedWrites
from ottla.client.runtime.timed_call import TimedCall
from tests.sim.planted.planting import Plant, all_of, instead
from tests.sim.processing.history import History
from tests.sim.processing.judge import Broken, Promise
from tests.sim.processing.plan import Event, Plan, Trouble, plan_of

pytestmark = pytest.mark.integration

_Handler = Callable[[Any], Awaitable[None]]
_SEED_COUNT = 15
_PROCESS = Consumer.process
_ATTACH_TO = HandledRanges.attach_to
_SEND_LETTER = DeadLetters.send


class Bug(NamedTuple):
    name: str
    promise: Promise
    plant: Callable[[], Plant]
    fits: Callable[[Plan], bool]
    """Whether the bug can show in a mix."""

    def __str__(self) -> str:
        return self.name

    def is_caught(self, seed: int) -> bool:
        try:
            with self.plant():
                History(seed, plan_of(seed)).run()
        except Broken as broken:
            return broken.promise is self.promise
        return False


async def _do_nothing(*given: Any) -> None:
    pass


def _commit_one_more(ranges: HandledRanges, position: CommittedOffset) -> CommittedOffset:
    attached = _ATTACH_TO(ranges, position)
    return attached._replace(offset=attached.offset + 1) if any(ranges.ranges) else attached


def _close_gaps(ranges: HandledRanges, position: CommittedOffset) -> CommittedOffset:
    if handled := list(filter(None, ranges.ranges)):
        ranges = ranges._replace(ranges=[range(handled[0].start, handled[-1].stop)])
    return _ATTACH_TO(ranges, position)


async def _send_letter_later(*given: Any) -> None:
    asyncio.get_running_loop().call_later(0.5, lambda: asyncio.create_task(_SEND_LETTER(*given)))


def _hold_back_one_record_after_a_rebalance() -> Plant:
    set_paused = RecordStream.set_paused
    may_start = RecordStream.may_start
    rebalanced: set[RecordStream] = set()

    def note_rebalance(stream: RecordStream, *, is_paused: bool) -> None:
        rebalanced.add(stream)
        set_paused(stream, is_paused=is_paused)

    def delay_alone(backlog: Backlog, pending: PendingRecord) -> None:
        backlog.delay(pending, asyncio.get_running_loop().time() + 0.5)

    def refuse_once(stream: RecordStream, *given: Any) -> bool:
        is_refused = stream in rebalanced
        rebalanced.discard(stream)
        return not is_refused and may_start(stream, *given)

    return all_of(
        instead(RecordStream, "set_paused", note_rebalance),
        instead(RecordStream, "may_start", refuse_once),
        instead(Backlog, "pause", delay_alone),
    )


async def _process_without_yielding(self: Consumer, handler: _Handler, **options: Any) -> None:
    async def handle_each(records: list[Any]) -> None:
        for record in records:
            await handler(record)

    options["batch_size"] = 2
    await _PROCESS(self, handle_each, **options)


async def _process_with_late_errors(self: Consumer, handler: _Handler, **options: Any) -> None:
    async def handle(given: Any) -> None:
        try:
            await handler(given)
        except (Exception, SystemExit):
            await asyncio.sleep(0)
            raise

    await _PROCESS(self, handle, **options)


def _is_concurrent(plan: Plan) -> bool:
    return plan.concurrency > 1 and not plan.stores_offsets


_BUGS = [
    Bug(
        "a commit passes a waiting record",
        Promise.COMMITS,
        partial(instead, HandledRanges, "attach_to", _commit_one_more),
        _is_concurrent,
    ),
    Bug(
        "a commit's metadata covers waiting records",
        Promise.COMMITS,
        partial(instead, HandledRanges, "attach_to", _close_gaps),
        _is_concurrent,
    ),
    Bug(
        "a record is finished before its result is written",
        Promise.COMMITS,
        partial(instead, EnqueuedWrites, "wait", _do_nothing),
        lambda plan: plan.enqueues_results,
    ),
    Bug(
        "a record is finished before its dead letter is written",
        Promise.COMMITS,
        partial(instead, DeadLetters, "send", _send_letter_later),
        lambda plan: Trouble.INVALID_RECORD in plan.troubles,
    ),
    Bug(
        "a record overtakes the retry of its key",
        Promise.KEY_ORDER,
        partial(instead, consumer, "by_key", lambda record: record[:3]),
        lambda plan: plan.concurrency == 1 and Trouble.RETRY in plan.troubles and not plan.stores_offsets,
    ),
    Bug(
        "stored offsets keep only keys in order",
        Promise.KEY_ORDER,
        partial(instead, consumer, "by_partition", vars(consumer)["by_key"]),
        lambda plan: plan.stores_offsets and Trouble.RETRY in plan.troubles,
    ),
    Bug(
        "a call that times out frees its key at once",
        Promise.NO_OVERLAP,
        partial(instead, TimedCall, "has_ended", property(lambda call: True)),
        lambda plan: plan.concurrency > 1 and Trouble.TIMEOUT in plan.troubles,
    ),
    Bug(
        "a rebalance holds back one record",
        Promise.PARTITION_ORDER,
        _hold_back_one_record_after_a_rebalance,
        lambda plan: plan.keeps_partition_order and plan.batch_size is None,
    ),
    Bug(
        "one task makes several calls",
        Promise.TURNS,
        partial(instead, Consumer, "process", _process_without_yielding),
        lambda plan: plan.keeps_partition_order and plan.batch_size is None,
    ),
    Bug(
        "a fatal failure is noticed one turn late",
        Promise.FATAL_FAILURE,
        partial(instead, Consumer, "process", _process_with_late_errors),
        lambda plan: _is_concurrent(plan) and Trouble.FATAL_FAILURE in plan.troubles,
    ),
    Bug(
        "records that have been read ignore a pause",
        Promise.LIMITS,
        partial(instead, RecordStream, "is_partition_paused", lambda *given: False),
        lambda plan: Event.PAUSE in plan.events,
    ),
    Bug(
        "a paused partition never resumes",
        Promise.PROGRESS,
        partial(instead, AssignedPartitions, "resume", lambda *given: None),
        lambda plan: Event.PAUSE in plan.events,
    ),
]


@pytest.mark.slow
@pytest.mark.parametrize("bug", _BUGS, ids=str)
def test_each_planted_bug_breaks_its_promise_within_a_few_seeds(
    bug: Bug, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("CRITICAL")  # the handler's errors are intended
    seeds = (seed for seed in count() if bug.fits(plan_of(seed)))
    assert any(map(bug.is_caught, islice(seeds, _SEED_COUNT)))


def test_each_promise_has_a_planted_bug() -> None:
    assert {bug.promise for bug in _BUGS} == set(Promise)
