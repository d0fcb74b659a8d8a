"""Timers, which let a task call functions at regular intervals."""

import operator
from collections.abc import Callable, Mapping
from functools import partial
from heapq import heapify, heappop, heappush, nlargest
from itertools import count
from typing import Final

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
        self.handled_ms = -1
        """The time up to which due timers have been called. A caller that skips `run` must set this attribute
        itself."""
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
        self._active[number] = first_ms
        heappush(self._due, (first_ms, number, interval_ms, function))
        self.next_ms = self._due[0][0]
        return Timer(partial(self._cancel, number))

    def run(self, now_ms: int) -> None:
        """Call all functions that are due."""
        self.handled_ms = now_ms
        while self._due and self._due[0][0] <= now_ms:
            time_ms, number, interval_ms, function = heappop(self._due)
            if number in self._active:
                next_due_ms = time_ms + ((now_ms - time_ms) // interval_ms + 1) * interval_ms
                self._active[number] = next_due_ms
                heappush(self._due, (next_due_ms, number, interval_ms, function))
                self.next_ms = self._due[0][0]
                self.call(function, now_ms)
        self.next_ms = self._due[0][0] if self._due else TIME_MAX

    def _cancel(self, number: int) -> None:
        self._active.pop(number, None)
        if len(self._due) > 2 * len(self._active):  # keeps cancellation at amortized constant time
            self._due = [entry for entry in self._due if entry[1] in self._active]
            heapify(self._due)


class WallTimers(Timers):
    """A task's wall-clock timers. Timers created in constructors keep their due times on restart.

    Due times are saved by interval, because a new version may rename or reorder the steps.
    """

    def __init__(self, due_ms: Mapping[int, int]) -> None:
        """`due_ms` is what the `due_ms` method returned at the task's last commit."""
        super().__init__()
        self._restored_ms = due_ms
        self._saved_intervals: dict[int, int] = {}
        """The interval of each timer whose due time is saved, by number."""

    def add(self, first_ms: int, interval_ms: int, function: TimerCallback) -> Timer:
        # Take the earlier time, so that a due time saved by a fast clock can't delay the timer.
        first_ms = min(first_ms, self._restored_ms.get(interval_ms, TIME_MAX))
        return super().add(first_ms, interval_ms, function)

    def select_saved_timers(self) -> None:
        """Choose the timers to save. Timers that are added later are neither restored nor saved."""
        self._restored_ms = {}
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
