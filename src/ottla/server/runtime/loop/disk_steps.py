"""Runs computations that wait for the disk (`core/log/disk_waits.py`) in tasks."""

import asyncio
from collections.abc import Iterable
from typing import TypeVar

from ottla.server.core.log.disk_waits import PAUSE, DiskSteps, DiskWait

T = TypeVar("T")


async def end_of(wait: DiskWait) -> None:
    if wait is PAUSE:
        await asyncio.sleep(0)
        return

    is_over = asyncio.Event()
    wait.then(is_over.set)
    await is_over.wait()


async def complete(steps: DiskSteps[T]) -> T:
    """Return the result of a computation. No other task runs unless the computation must wait."""
    while True:
        try:
            wait = next(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        await end_of(wait)


async def complete_all(computations: Iterable[DiskSteps[None]]) -> None:
    """Complete computations side by side, without the cost of a task for each."""
    while True:
        waits: dict[DiskSteps[None], DiskWait] = {}
        for steps in computations:
            if (wait := next(steps, None)) is not None:
                waits[steps] = wait
            if wait is PAUSE:  # pause now, or the steps of all computations would add up to one long step
                await end_of(wait)
        if not waits:
            return

        for wait in waits.values():
            if not wait.is_over:
                await end_of(wait)
        computations = waits
