"""Tests for which wall-clock timers keep their due time when a task restarts."""

from collections.abc import Iterable
from datetime import timedelta

import pytest

from ottla.client.core.consumer.record import RawRecord
from ottla.streams import App, Context, Timer, Topic, TopologyTestDriver
from ottla.streams.state.backends.task_state import MemoryState
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.offset_metadata import decode_metadata

PULSES = Topic("pulses", key=str, value=int)


class Reminders:
    """Each record cancels the constructor's first timer, and creates one whose interval is its value."""

    def __init__(self, context: Context[str, int], intervals_ms: Iterable[int]) -> None:
        self.context = context
        self.timers = [self.every(interval_ms) for interval_ms in intervals_ms]

    def process(self, key: str, interval_ms: int) -> None:
        self.timers[0].cancel()
        self.every(interval_ms)

    def every(self, interval_ms: int) -> Timer:
        return self.context.every(timedelta(milliseconds=interval_ms), lambda: None)


def start(intervals_ms: Iterable[int], *, now_ms: int, after: StreamTask | None = None) -> StreamTask:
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
        metadata=decode_metadata([after.offset_metadata().encode()[0]] if after else []),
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
def test_cancelled_timers_and_per_record_timers_are_not_saved(intervals_ms: list[int], saved: object) -> None:
    task = start(intervals_ms, now_ms=0)
    task.process(records_of(7), now_ms=0)
    assert task.offset_metadata().due_ms == saved


def test_a_per_record_timer_does_not_inherit_a_due_time() -> None:
    task = start([500], now_ms=50, after=start([100], now_ms=0))
    task.process(records_of(100), now_ms=50)
    assert task.clock.wall_timers.next_ms == 150


def test_the_due_time_of_a_removed_timer_is_dropped() -> None:
    assert start([], now_ms=0, after=start([100], now_ms=0)).offset_metadata().due_ms == {}


def test_thousands_of_timers_do_not_overflow_the_metadata() -> None:
    _, is_complete = start(range(1, 3_000), now_ms=0).offset_metadata().encode()
    assert is_complete
