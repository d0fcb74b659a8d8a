"""Timers, which let a task call functions at regular intervals."""

import operator
from collections.abc import Callable, Mapping
from functools import partial
from heapq import heapify, heappop, heappush, nlargest
from itertools import count
from typing import Final, NamedTuple

from ottla.streams.state.stores.segments import TIME_MAX

TimerCallback = Callable[[int], object]
"""Called with the current time in milliseconds."""
_SAVED_INTERVALS_MAX: Final = 10
"""The maximum number of due times to save. Offset metadata has little room, and a constructor may create a
timer for every key in a store."""


class Timer:
    """A handle to a periodic timer, as returned by `Context.every`.

    Java: `Cancellable`.

    Example:
        ```
        def remind_once(self) -> None:
            self.timer.cancel()
            self.context.forward("ward-3", "reminder")
        ```
    """

    def __init__(self, cancel: Callable[[], None]) -> None:
        self._cancel = cancel

    def cancel(self) -> None:
        """Cancel the timer. The timer's own callback may call this method, and a second call does nothing.

        Unlike a store change, a cancellation is not undone if the current record fails and is skipped.
        """
        self._cancel()


class Timers:
    """One clock's periodic timers. A timer that has missed several intervals fires only once."""

    def __init__(self) -> None:
        self.call: Callable[[TimerCallback, int], object] = operator.call
        """Invokes a callback that is due. The metrics code replaces this in order to time the calls."""
        self._due: list[tuple[int, int, int, TimerCallback]] = []
        """A heap of (due time, timer number, interval, callback), which may include cancelled timers."""
        self._active: dict[int, int] = {}
        """The next due time of each timer that hasn't been cancelled, by number."""
        self._numbers = count()
        self.next_ms = TIME_MAX
        """When `run` next needs to be called."""

    def add(self, first_ms: int, interval_ms: int, function: TimerCallback) -> Timer:
        number = next(self._numbers)
        self._schedule(number, first_ms, interval_ms, function)
        return Timer(partial(self._cancel, number))

    def _schedule(self, number: int, due_ms: int, interval_ms: int, function: TimerCallback) -> None:
        self._active[number] = due_ms
        heappush(self._due, (due_ms, number, interval_ms, function))
        self.next_ms = self._due[0][0]

    def _reschedule(self, number: int, after_ms: int, interval_ms: int, function: TimerCallback) -> None:
        """Add whole intervals to a timer's due time, until it is later than `after_ms`."""
        due_ms = self._active[number]
        self._schedule(
            number, after_ms + interval_ms - (after_ms - due_ms) % interval_ms, interval_ms, function
        )

    def run(self, now_ms: int) -> None:
        """Call all functions that are due."""
        while self._due and self._due[0][0] <= now_ms:
            _, number, interval_ms, function = heappop(self._due)
            if number in self._active:
                self._reschedule(number, now_ms, interval_ms, function)
                self.call(function, now_ms)
        self.next_ms = self._due[0][0] if self._due else TIME_MAX

    def _cancel(self, number: int) -> None:
        self._active.pop(number, None)
        if len(self._due) > 2 * len(self._active):  # keeps cancellation at amortized constant time
            self._due = [entry for entry in self._due if entry[1] in self._active]
            heapify(self._due)


class _Waiting(NamedTuple):
    """A wall-clock timer that is due, and is waiting for its task's check."""

    limit_ms: int
    """When the timer stops waiting."""
    interval_ms: int
    function: TimerCallback


class WallTimers(Timers):
    """A task's wall-clock timers, whose calls follow the wall clock, but whose time follows the input.

    A timer that compared a deadline with the wall clock in the middle of a backlog would report events as
    missing that the task just hasn't read yet. Its time is therefore the start of the last finished check
    (`idle_checks.py`). A due timer waits for a new check, but for at most one interval, so that heartbeats
    continue during a backlog.

    Due times survive a restart. They are saved by interval, because a new version may rename or reorder the
    steps.
    """

    def __init__(self, due_ms: Mapping[int, int], time_ms: int) -> None:
        """`due_ms` is what the `due_ms` method returned at the task's last commit."""
        super().__init__()
        self.restored_ms = due_ms
        self._saved_intervals: dict[int, int] = {}
        """The interval of each timer whose due time is saved, by number."""
        self._waiting: dict[int, _Waiting] = {}
        self.time_ms = time_ms
        """The time that the callbacks receive."""
        self.is_checked = False
        """Whether a check has finished since the task started."""

    def __bool__(self) -> bool:
        return bool(self._active)

    @property
    def is_waiting(self) -> bool:
        """Whether any timer is waiting for a check."""
        return bool(self._waiting)

    @property
    def wake_ms(self) -> int:
        """When the next timer becomes due, or stops waiting."""
        return min([self.next_ms, *(waiting.limit_ms for waiting in self._waiting.values())])

    def add(self, first_ms: int, interval_ms: int, function: TimerCallback) -> Timer:
        # Take the earlier time, so that a due time saved by a fast clock can't delay the timer.
        first_ms = min(first_ms, self.restored_ms.get(interval_ms, TIME_MAX))
        return super().add(first_ms, interval_ms, function)

    def select_saved_timers(self) -> None:
        """Choose the timers to save, once all processors have been constructed."""
        intervals = {number: interval_ms for _, number, interval_ms, _ in self._due}
        longest = nlargest(_SAVED_INTERVALS_MAX, set(intervals.values()))
        self._saved_intervals = {number: ms for number, ms in intervals.items() if ms in longest}

    def due_ms(self) -> dict[int, int]:
        """Return the due times to commit, by interval."""
        return {
            interval_ms: self._active[number]
            for number, interval_ms in self._saved_intervals.items()
            if number in self._active
        }

    def start_waiting(self, now_ms: int) -> None:
        """Let the timers that have become due wait for a check."""
        while self._due and self._due[0][0] <= now_ms:
            due_ms, number, interval_ms, function = heappop(self._due)
            if number in self._active:
                # After downtime, the wait starts now. Otherwise it starts on time, so that calls don't drift.
                since_ms = due_ms if now_ms < due_ms + interval_ms else now_ms
                self._waiting[number] = _Waiting(since_ms + interval_ms, interval_ms, function)
        self.next_ms = self._due[0][0] if self._due else TIME_MAX

    def run_waiting(self, now_ms: int, checked_ms: int | None, *, is_stalled: bool) -> None:
        """Call the timers whose wait is over. `checked_ms` is the start of a check that has just finished.

        While the check is stalled, timers use the wall clock. That time isn't kept, because a backlog may
        follow the stall.
        """
        if checked_ms is not None:
            self.time_ms = min(checked_ms, now_ms)
            self.is_checked = True
        time_ms = now_ms if is_stalled else self.time_ms
        covered_ms = time_ms if is_stalled or self.is_checked else -1

        self.start_waiting(now_ms)
        for number, (limit_ms, interval_ms, function) in list(self._waiting.items()):
            # An earlier callback may have cancelled this timer.
            if number in self._waiting and (self._active[number] <= covered_ms or limit_ms <= now_ms):
                del self._waiting[number]
                self._reschedule(number, max(covered_ms, now_ms - interval_ms), interval_ms, function)
                self.call(function, time_ms)
        self.start_waiting(now_ms)

    def shift(self, change_ms: int) -> None:
        """Move all times along with a clock that has been set."""
        self.time_ms = max(0, self.time_ms + change_ms)
        self._active = {number: due_ms + change_ms for number, due_ms in self._active.items()}
        self._due = [(entry[0] + change_ms, *entry[1:]) for entry in self._due]
        self._waiting = {
            number: waiting._replace(limit_ms=waiting.limit_ms + change_ms)
            for number, waiting in self._waiting.items()
        }
        self.next_ms = self._due[0][0] if self._due else TIME_MAX

    def _cancel(self, number: int) -> None:
        super()._cancel(number)
        self._waiting.pop(number, None)
