"""Functions that a task calls at regular times."""

import operator
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count

from ottla.streams.state.segments import TIME_MAX

TimerCallback = Callable[[int], object]
"""Called with the current time in milliseconds."""


class Timers:
    """Functions to call at regular times, by one clock. Missed times are skipped."""

    def __init__(self) -> None:
        self.call: Callable[[TimerCallback, int], object] = operator.call
        """Calls a function that is due. Metrics replace this, to measure the calls."""
        self._due: list[tuple[int, int, int, TimerCallback]] = []
        """Next time, number, interval and function, the earliest first."""
        self._numbers = count()
        self.next_ms = TIME_MAX
        """The next time to call `run`."""

    def add(self, first_ms: int, interval_ms: int, function: TimerCallback) -> None:
        heappush(self._due, (first_ms, next(self._numbers), interval_ms, function))
        self.next_ms = self._due[0][0]

    def run(self, now_ms: int) -> None:
        """Call all functions that are due."""
        while self._due and self._due[0][0] <= now_ms:
            time_ms, number, interval_ms, function = heappop(self._due)
            following = time_ms + ((now_ms - time_ms) // interval_ms + 1) * interval_ms
            heappush(self._due, (following, number, interval_ms, function))
            self.next_ms = self._due[0][0]
            self.call(function, now_ms)
