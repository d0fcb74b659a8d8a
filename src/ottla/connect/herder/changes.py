"""Lets a worker's background loops wait until its state satisfies a condition."""

import asyncio
from collections.abc import Callable
from contextlib import suppress


class Changes:
    """A condition variable on which the worker's reconciliation loops wait for state changes."""

    def __init__(self) -> None:
        self._event = asyncio.Event()

    def notify(self) -> None:
        """Wake all waiters. Call this after every state change."""
        self._event.set()
        self._event.clear()

    async def until(self, condition: Callable[[], object], timeout_s: float | None = None) -> bool:
        """Wait until `condition` holds. Return False on timeout."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                while not condition():
                    await self._event.wait()
                return True
        return False


def now_ms() -> int:
    """Return the event loop's monotonic time, in milliseconds."""
    return int(asyncio.get_running_loop().time() * 1000)
