"""Tests for which wall-clock timers keep their due time when a task restarts."""

from collections.abc import Iterable
from datetime import timedelta
from typing import Any

import pytest

from ottla.client.core.consumer.record import RawRecord
from ottla.streams import App, Context, Timer, Topic, TopologyTestDriver
from ottla.streams.processors.idling import CaughtUp
from ottla.streams.state.backends.task_state import MemoryState
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.tasks.call_memo import CompletedCalls, WallTimerCall
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.offset_metadata import OffsetMetadata, decode_metadata
from ottla.streams.topology.work import TimerCall, position_of

PULSES = Topic("pulses", key=str, value=int)


class Reminders:
    """Each record cancels the first timer."""

    def __init__(self, context: Context[str, int], intervals_ms: Iterable[int]) -> None:
        self.context = context
        self.timers = [self.every(interval_ms) for interval_ms in intervals_ms]

    def process(self, key: str, value: int) -> None:
        self.timers[0].cancel()

    def every(self, interval_ms: int) -> Timer:
        return self.context.every(timedelta(milliseconds=interval_ms), lambda: None)


def start(
    intervals_ms: Iterable[int], *, now_ms: int, after: StreamTask | None = None, **options: Any
) -> StreamTask:
    app = App("ward")
    app.stream(PULSES).process(lambda context: Reminders(context, intervals_ms), key=str, value=int)
    return StreamTask(
        app.topology,
        app.topology.subtopologies()[0],
        partition=0,
        now_ms=now_ms,
        global_stores={},
        state=MemoryState(),
        skipper=None,
        **{"metadata": decode_metadata([after.offset_metadata().encode()[0]] if after else []), **options},
    )


def records_of(value: int) -> list[RawRecord]:
    driver = TopologyTestDriver(App("records"))
    driver.send(PULSES, value, key="ana")
    return driver.written[PULSES.name]


@pytest.mark.parametrize(
    ("interval_ms", "now_ms", "due_ms"),
    [(100, 1_050, 1_100), (100, 9_000, 1_100), (10, 1_050, 1_060), (500, 1_050, 1_550), (100, 0, 100)],
    ids=["a restart", "an outage", "a shorter interval", "a longer interval", "a corrected clock"],
)
def test_the_due_time_after_a_restart_depends_on_the_interval_and_current_time(
    interval_ms: int, now_ms: int, due_ms: int
) -> None:
    task = start([interval_ms], now_ms=now_ms, after=start([100], now_ms=1_000))
    assert task.clock.wall_timers.next_ms == due_ms


@pytest.mark.parametrize(("intervals_ms", "saved"), [([100], {}), ([100, 100], {100: 100})])
def test_cancelled_timers_are_not_saved(intervals_ms: list[int], saved: object) -> None:
    task = start(intervals_ms, now_ms=0)
    task.process(records_of(7), now_ms=0)
    assert task.offset_metadata().due_ms == saved


@pytest.mark.parametrize(("restart_ms", "is_repeated"), [(1_050, False), (1_100, True)])
def test_a_failed_call_is_only_repeated_if_no_other_attempt_has_committed_it(
    restart_ms: int, is_repeated: bool
) -> None:
    """A commit can succeed although its process sees an error, and then restarts the task a second time."""
    failed = CompletedCalls(timer_call=WallTimerCall(100, now_ms=1_000))
    position = position_of(TimerCall("KSTREAM-PROCESSOR-0000000001", 0))
    task = start([100], now_ms=restart_ms, after=start([100], now_ms=1_000), successes={position: failed})
    task.advance(restart_ms, CaughtUp(restart_ms, TIME_MAX))
    assert list(task.memo.timer_calls.values()) == ([failed.timer_call] if is_repeated else [])


def test_without_a_saved_time_timers_start_at_their_last_call_or_an_older_batch() -> None:
    """Release 0.1.0 saved only the due times."""
    task = start([100], now_ms=9_000, metadata=OffsetMetadata(due_ms={100: 1_100}))
    assert task.offset_metadata().timer_ms == 1_000

    for timestamp_ms, time_ms in ((5_000, 1_000), (700, 700)):
        task.note_batch(records_of(7)[0]._replace(timestamp=timestamp_ms))
        assert start([100], now_ms=9_000, after=task).offset_metadata().timer_ms == time_ms

    task.advance(9_010, CaughtUp(9_000, TIME_MAX))
    task.note_batch(records_of(7)[0]._replace(timestamp=700))
    assert task.offset_metadata().timer_ms == 9_000


def test_the_due_time_of_a_removed_timer_is_dropped() -> None:
    assert start([], now_ms=0, after=start([100], now_ms=0)).offset_metadata().due_ms == {}


def test_thousands_of_timers_do_not_overflow_the_metadata() -> None:
    _, is_complete = start(range(1, 3_000), now_ms=0).offset_metadata().encode()
    assert is_complete
