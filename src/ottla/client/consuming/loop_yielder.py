"""Lets heartbeats and commits go on while the application blocks the event loop for each record."""

import asyncio
from typing import Final

from ottla.client.runtime.ports import current_ports

_INTERVAL_S: Final = 0.05
_ITERATIONS: Final = 16
"""Enough iterations of the event loop for a background task to read a response and send its next request."""


class LoopYielder:
    """Gives other tasks time between two records. An `await` that returns at once gives them none."""

    def __init__(self) -> None:
        self.now_s = current_ports().wall_s  # the clock of uvloop stands still while the loop is blocked
        self.due_s = self.now_s() + _INTERVAL_S

    @property
    def is_due(self) -> bool:
        return not 0 < self.due_s - self.now_s() < 2 * _INTERVAL_S  # the wall clock can also go back

    async def yield_if_due(self) -> None:
        if self.is_due:
            for _ in range(_ITERATIONS):
                await asyncio.sleep(0)
            self.due_s = self.now_s() + _INTERVAL_S
