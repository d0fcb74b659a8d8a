"""Keeps heartbeats and commits running when the application blocks the event loop on every record."""

import asyncio
from typing import Final

from ottla.client.runtime.ports import current_ports

_INTERVAL_S: Final = 0.05
_ITERATIONS: Final = 16
"""Enough event loop iterations for a background task to read a response and send its next request."""


class LoopYielder:
    """Lets other tasks run between records.

    This is needed because an `await` that completes immediately doesn't yield to the event loop.
    """

    def __init__(self) -> None:
        self.now_s = current_ports().wall_s  # uvloop's clock doesn't advance while the loop is blocked
        self.due_s = self.now_s() + _INTERVAL_S

    @property
    def is_due(self) -> bool:
        return not 0 < self.due_s - self.now_s() < 2 * _INTERVAL_S  # the wall clock can jump backwards

    async def yield_if_due(self) -> None:
        if self.is_due:
            for _ in range(_ITERATIONS):
                await asyncio.sleep(0)
            self.due_s = self.now_s() + _INTERVAL_S
