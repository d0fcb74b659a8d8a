"""Lets many long computations share the event loop with requests.

Short steps alone don't keep an iteration short: if 50 partitions each run a step of 4 ms in every iteration,
a request still waits 200 ms.
"""

import asyncio
from collections import deque
from collections.abc import Callable

from ottla.server.core.log.files.disk_waits import DiskWait


class StepQueue:
    """Runs one step per event-loop iteration, in FIFO order."""

    def __init__(self) -> None:
        self._steps: deque[Callable[[], None]] = deque()

    def submit(self, step: Callable[[], None]) -> None:
        """Call `step` in a later iteration."""
        if not self._steps:
            asyncio.get_running_loop().call_soon(self._run_next)
        self._steps.append(step)

    def pause(self) -> DiskWait:
        """Return a wait that finishes when it is the caller's turn to run a step."""
        wait = DiskWait()
        self.submit(lambda: wait.finish(None))
        return wait

    def _run_next(self) -> None:
        step = self._steps.popleft()
        if self._steps:
            asyncio.get_running_loop().call_soon(self._run_next)
        step()
