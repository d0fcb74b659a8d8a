"""Advances time with the wall clock while a step isn't receiving records."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import NamedTuple

from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.topology.graph import ProcessorContext, SavedTime


class IdleTimer:
    """A timer that calls `on_idle` every `idle_ms` while no record arrives.

    If `idle_ms` is None, the timer is disabled.

    `on_idle` receives the event time, which is `latest` plus the whole intervals that have elapsed since the
    last record. See `ProcessorContext.call_when_caught_up` for the limit on that time, and for `held_ms`.
    """

    def __init__(
        self,
        context: ProcessorContext,
        idle_ms: int | None,
        latest: SavedTime,
        on_idle: Callable[[int], None],
        held_ms: Callable[[], int],
    ) -> None:
        self._intervals = -1
        """The number of whole intervals without records, or -1 if a record arrived in this interval."""

        def on_interval(limit_ms: int) -> None:
            self._intervals += 1
            if idle_ms and self._intervals:
                on_idle(min(latest.ms + self._intervals * idle_ms, limit_ms))

        if idle_ms is not None:
            context.call_when_caught_up(idle_ms, on_interval, held_ms)

    def reset(self) -> None:
        """Restart the interval count. Called on every update."""
        self._intervals = -1


class CaughtUp(NamedTuple):
    """The point up to which a task is known to have received all of its records."""

    wall_ms: int
    """The task has processed every record written before this time."""
    held_ms: int
    """The earliest event time at which an upstream task is due to release a held-back result, or TIME_MAX."""


@dataclass(slots=True)
class _Timer:
    due_ms: int
    interval_ms: int
    function: Callable[[int], None]


class IdleTimers:
    """A task's idle timers, which fire only when the task has caught up with its inputs.

    A timer fires at most once per interval, no matter how long it was delayed. This means that time spent
    waiting for in-flight records doesn't count as idle time.
    """

    def __init__(self) -> None:
        self._timers: list[_Timer] = []
        self.holders: dict[str, list[Callable[[], int]]] = {}
        """For each ordered topic, the `held_ms` callbacks of the steps that hold back results for it."""

    def held_ms(self) -> dict[str, int]:
        """Return the current value for `OffsetMetadata.held_ms`."""
        return {topic: min(held_ms() for held_ms in steps) for topic, steps in self.holders.items()}

    @property
    def next_ms(self) -> int:
        """The wall-clock time at which the next timer is due."""
        return min((timer.due_ms for timer in self._timers), default=TIME_MAX)

    def add(self, now_ms: int, interval_ms: int, function: Callable[[int], None]) -> None:
        self._timers.append(_Timer(now_ms + interval_ms, interval_ms, function))

    def shift(self, change_ms: int) -> None:
        """Move the due times along with a clock that has been set."""
        for timer in self._timers:
            timer.due_ms += change_ms

    def run(self, now_ms: int, caught_up: CaughtUp) -> None:
        """Fire the timers that were due by `caught_up.wall_ms`, passing each its event-time limit."""
        for timer in self._timers:
            if timer.due_ms <= caught_up.wall_ms:
                timer.due_ms = now_ms + timer.interval_ms
                timer.function(caught_up.held_ms - 1)
