"""Limits the rate at which records are sent."""

import asyncio
from collections.abc import Callable

_YIELD_INTERVAL_S = 0.002
"""How long a sender may run without yielding to the event loop, when it isn't being throttled."""


class Throttle:
    """Limits a sender to `rate` records per second.

    A negative rate means no limit, and a rate of 0 blocks the sender forever. `clock` returns the time in
    seconds.
    """

    def __init__(self, rate: float, clock: Callable[[], float]) -> None:
        self._rate = rate
        self._clock = clock
        self._began = self._last_yield = clock()

    async def sent(self, count: int) -> None:
        """Wait until the next record may be sent, given that `count` records have been sent so far."""
        now = self._clock()
        if self._rate == 0:
            await asyncio.Event().wait()

        ahead_s = count / self._rate - (now - self._began) if self._rate > 0 else 0.0
        if ahead_s > 0 or now - self._last_yield > _YIELD_INTERVAL_S:
            await asyncio.sleep(max(ahead_s, 0))
            self._last_yield = self._clock()
