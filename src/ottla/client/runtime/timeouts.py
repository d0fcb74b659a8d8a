"""Runs many timeouts of the same length on a single timer."""

import asyncio
from collections import OrderedDict
from collections.abc import Callable, Hashable
from typing import Final, NamedTuple

_STEPS: Final = 10
"""A timeout counts down in this many steps, so that a suspended process or a blocked event loop only uses up
one step."""


class _Timeout(NamedTuple):
    step_end_s: float
    steps_left: int
    on_timeout: Callable[[], None]


class Timeouts:
    """A set of running timeouts.

    Most timeouts are cancelled before they expire, and cancelling one here is cheaper than cancelling a real
    timer.
    """

    def __init__(self, timeout_ms: int) -> None:
        self.timeout_ms = timeout_ms
        self._step_s = timeout_ms / 1000 / _STEPS
        self._running = OrderedDict[Hashable, _Timeout]()
        """The running timeouts. Insertion order is also deadline order, because every step has the same
        length."""
        self._timer: asyncio.TimerHandle | None = None

    def start(self, owner: Hashable, on_timeout: Callable[[], None]) -> None:
        """Call `on_timeout` when the timeout expires, unless `cancel` is called for `owner` first."""
        self._running[owner] = _Timeout(asyncio.get_running_loop().time() + self._step_s, _STEPS, on_timeout)
        if self._timer is None:
            self._set_timer()

    def cancel(self, owner: Hashable) -> None:
        self._running.pop(owner, None)

    def close(self) -> None:
        """Cancel all timeouts by stopping the timer, which would otherwise run to the end of its step."""
        if self._timer is not None:
            self._timer.cancel()

    @property
    def _first_due_s(self) -> float:
        return next(iter(self._running.values())).step_end_s

    def _set_timer(self) -> None:
        self._timer = None
        if self._running:
            due_s = self._first_due_s
            self._timer = asyncio.get_running_loop().call_at(due_s, self._count_down, due_s)

    def _count_down(self, due_s: float) -> None:
        now_s = max(due_s, asyncio.get_running_loop().time())  # a timer can fire slightly early
        try:
            while self._running and self._first_due_s <= now_s:
                owner, (_, steps_left, on_timeout) = self._running.popitem(last=False)
                if steps_left > 1:
                    self._running[owner] = _Timeout(now_s + self._step_s, steps_left - 1, on_timeout)
                else:
                    on_timeout()
        finally:
            self._set_timer()
