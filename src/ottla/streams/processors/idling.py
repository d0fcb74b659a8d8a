"""Advances time with the wall clock for a step that gets no records."""

from collections.abc import Callable
from dataclasses import dataclass

from ottla.streams.state.segments import TIME_MAX
from ottla.streams.topology.graph import ProcessorContext
from ottla.streams.topology.timers import TimerCallback


class IdleTimer:
    """A timer that calls `on_idle` every `idle_ms` while no record arrives.

    If `idle_ms` is None, the timer is disabled.

    `on_idle` gets the milliseconds since the last record, rounded down to whole intervals. For `held_ms`, see
    `ProcessorContext.call_when_caught_up`.
    """

    def __init__(
        self,
        context: ProcessorContext,
        idle_ms: int | None,
        on_idle: Callable[[int], None],
        held_ms: Callable[[], int],
    ) -> None:
        self._intervals = -1
        """The number of whole intervals without records, or -1 if a record arrived in this interval."""

        def on_interval(_now_ms: int) -> None:
            self._intervals += 1
            if idle_ms and self._intervals:
                on_idle(self._intervals * idle_ms)

        if idle_ms is not None:
            context.call_when_caught_up(idle_ms, on_interval, held_ms)

    def reset(self) -> None:
        """Start counting the intervals again. Called for each record."""
        self._intervals = -1


@dataclass(slots=True)
class _Timer:
    due_ms: int
    interval_ms: int
    function: TimerCallback


class IdleTimers:
    """A task's idle timers, which fire only when the task has caught up with its inputs.

    A timer fires at most once per interval, however long it was delayed. So the time that the task spends
    waiting for records in flight does not count as idle time.
    """

    def __init__(self) -> None:
        self._timers: list[_Timer] = []
        self.holders: dict[str, list[Callable[[], int]]] = {}
        """By ordered topic, the `held_ms` of each step that holds back results for it."""

    def held_ms(self) -> dict[str, int]:
        """Return the current value for `OffsetMetadata.held_ms`."""
        return {topic: min(held_ms() for held_ms in steps) for topic, steps in self.holders.items()}

    @property
    def next_ms(self) -> int:
        """When the next timer is due, by the wall clock."""
        return min((timer.due_ms for timer in self._timers), default=TIME_MAX)

    def add(self, now_ms: int, interval_ms: int, function: TimerCallback) -> None:
        self._timers.append(_Timer(now_ms + interval_ms, interval_ms, function))

    def run(self, now_ms: int, caught_up_ms: int) -> None:
        """Call the timers that were due at `caught_up_ms`.

        The task has processed all records from before that time.
        """
        for timer in self._timers:
            if timer.due_ms <= caught_up_ms:
                timer.due_ms = now_ms + timer.interval_ms
                timer.function(now_ms)
