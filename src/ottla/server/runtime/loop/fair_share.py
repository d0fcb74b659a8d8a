"""Gives about half of a busy event loop's time to a computation that clients are waiting for.

With one short step per iteration, a follower on a busy broker would append more slowly than its leader, while
long steps would delay requests even on a quiet broker. Instead, after each pause, the computation may run for
as long as the other work just took.
"""

import asyncio

from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes
from ottla.server.runtime.loop.clock import Clock


class FairShare:
    """Decides which of a computation's pauses actually yield to the event loop."""

    def __init__(self, clock: Clock, step_sizes: StepSizes = DEFAULT_STEP_SIZES) -> None:
        self._slice_max_s = step_sizes.slice_max_s
        self._mono_s = clock.mono_s
        self._slice_end_s = clock.mono_s()

    async def pause(self) -> None:
        """Let other work run for one iteration, unless the current slice still has time left."""
        paused_s = self._mono_s()
        if paused_s < self._slice_end_s:
            return

        await asyncio.sleep(0)
        resumed_s = self._mono_s()
        self._slice_end_s = resumed_s + min(resumed_s - paused_s, self._slice_max_s)
