"""A node's timers, kept in one heap of deadlines that is driven by one event loop timer.

Most deadlines are timeouts that end up being cancelled, so cancelling only marks the heap entry, which is
removed later. Using `call_later` for each deadline would cost more than handling a small produce request.

After the event loop has been blocked, requests and responses may be waiting unread in the sockets. Deadlines
are postponed in that case, so that those messages are read before anything times out.
"""

import asyncio
from collections.abc import Callable
from heapq import heapify, heappop, heappush
from typing import Final

from ottla.server.runtime.loop.clock import Clock

_LATE_MS: Final = 200
"""How late a timer must be for the event loop to count as blocked.

When that happens, deadlines are postponed by this same amount.
"""
_POSTPONEMENTS_MAX: Final = 5
"""The maximum number of consecutive postponements, so that deadlines still fire under sustained overload."""
DEADLINES_PER_ITERATION_MAX: Final = 250
"""The maximum number of deadlines to run in one event loop iteration.

Thousands of partitions can have deadlines due at once.
"""


class Deadline:
    """An action that is scheduled to run at a given time, unless it is cancelled."""

    __slots__ = ("_heap", "action", "at_ms")

    def __init__(self, heap: "Deadlines", at_ms: int, action: Callable[[], None]) -> None:
        self._heap = heap
        self.at_ms = at_ms
        self.action: Callable[[], None] | None = action

    def postpone(self, at_ms: int) -> None:
        """Delay the action. Its heap entry isn't rescheduled until the original time arrives."""
        assert at_ms >= self.at_ms, "a deadline can only be postponed"
        self.at_ms = at_ms

    def cancel(self) -> None:
        if self.action is not None:
            self.action = None
            self._heap.on_cancelled()

    def run_if_due(self, now_ms: int) -> None:
        """Run the action now if it is due, instead of waiting for a timer that may be late."""
        action = self.action
        if action is not None and now_ms >= self.at_ms:
            self.cancel()
            action()

    def __lt__(self, other: "Deadline") -> bool:
        return self.at_ms < other.at_ms


class Deadlines:
    """Runs scheduled actions on the event loop, earliest first."""

    _PRUNE_ABOVE = 1_024

    def __init__(self, clock: Clock) -> None:
        self._clock = clock
        self._heap: list[tuple[int, int, Deadline]] = []
        self._last_number = 0
        self._cancelled = 0
        self._timer: asyncio.TimerHandle | None = None
        self._timer_ms = 0
        self._timer_fires_ms = 0
        self._postponements = 0
        self._closed = False

    def __len__(self) -> int:
        return len(self._heap)

    def __bool__(self) -> bool:
        return len(self) > 0

    def at(self, at_ms: int, action: Callable[[], None]) -> Deadline:
        """Run `action` at the monotonic time `at_ms`."""
        deadline = Deadline(self, at_ms, action)
        self._push(deadline)
        if self._timer is None or at_ms < self._timer_ms:
            self._reset_timer()
        return deadline

    def after(self, delay_ms: int, action: Callable[[], None]) -> Deadline:
        return self.at(self._clock.mono_ms() + delay_ms, action)

    def close(self) -> None:
        """Cancel all deadlines."""
        self._closed = True
        self._heap.clear()
        if self._timer is not None:
            self._timer.cancel()

    def on_cancelled(self) -> None:
        """Count a cancelled deadline, and prune the heap once most of its entries are cancelled."""
        self._cancelled += 1
        if self._cancelled > self._PRUNE_ABOVE and self._cancelled * 2 > len(self._heap):
            self._heap = [entry for entry in self._heap if entry[2].action is not None]
            heapify(self._heap)
            self._cancelled = 0

    def _reset_timer(self) -> None:
        self._stop_timer()

        while self._heap and self._heap[0][2].action is None:  # don't wake an idle node for these
            heappop(self._heap)
            self._cancelled = max(0, self._cancelled - 1)

        if not self._heap or self._closed:
            return
        self._timer_ms = self._heap[0][0]
        self._start_timer(max(0, self._timer_ms - self._clock.mono_ms()))

    def _stop_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    def _start_timer(self, delay_ms: int) -> None:
        self._timer_fires_ms = self._clock.mono_ms() + delay_ms
        # Add a millisecond, because times are rounded down and the timer must not fire too early.
        delay_s = (delay_ms + 1) / 1000 if delay_ms else 0
        self._timer = asyncio.get_running_loop().call_later(delay_s, self._run)

    def _run(self) -> None:
        now_ms = self._clock.mono_ms()
        if now_ms - self._timer_fires_ms > _LATE_MS and self._postponements < _POSTPONEMENTS_MAX:
            self._postponements += 1
            self._start_timer(_LATE_MS)
            return

        self._stop_timer()  # an action may start it again
        try:
            self._run_due(now_ms)
        finally:  # keep the other deadlines running even if an action raises
            if not self._has_due(now_ms):
                self._postponements = 0  # resetting sooner would postpone the remaining deadlines again
            if self._timer is None:
                self._reset_timer()

    def _has_due(self, now_ms: int) -> bool:
        return bool(self._heap) and self._heap[0][0] <= now_ms

    def _run_due(self, now_ms: int) -> None:
        for _ in range(DEADLINES_PER_ITERATION_MAX):
            if not self._has_due(now_ms):
                return

            scheduled_ms, _, deadline = heappop(self._heap)
            if deadline.action is not None and deadline.at_ms > scheduled_ms:
                self._push(deadline)
                continue

            action = deadline.action
            deadline.action = None
            if action is None:
                self._cancelled = max(0, self._cancelled - 1)
            else:
                action()

    def _push(self, deadline: Deadline) -> None:
        self._last_number += 1
        heappush(self._heap, (deadline.at_ms, self._last_number, deadline))
