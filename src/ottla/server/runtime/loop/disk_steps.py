"""Runs computations that wait for the disk (see `core/log/files/disk_waits.py`) inside asyncio tasks."""

import asyncio
from collections.abc import Iterable
from typing import TypeVar

from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps, DiskWait
from ottla.server.runtime.loop.fair_share import FairShare

T = TypeVar("T")


async def end_of(wait: DiskWait, share: FairShare | None = None) -> None:
    if wait is PAUSE:
        await (asyncio.sleep(0) if share is None else share.pause())
        return

    is_over = asyncio.Event()
    wait.then(is_over.set)
    await is_over.wait()


async def complete(steps: DiskSteps[T]) -> T:
    """Run a computation and return its result. Other tasks only run while the computation waits."""
    while True:
        try:
            wait = next(steps)
        except StopIteration as end:
            result: T = end.value
            return result
        await end_of(wait)


async def complete_all(computations: Iterable[DiskSteps[None]], share: FairShare | None = None) -> None:
    """Run several computations concurrently, without the overhead of one task each.

    Other work gets to run both right after a computation yields `PAUSE` and right before that computation
    resumes. Otherwise, the first or last steps of all the computations would add up to one long step. If
    `share` is given, other work only runs once the share's time slice has ended.
    """
    waits: dict[DiskSteps[None], DiskWait | None] = dict.fromkeys(computations)
    while waits:
        for steps, previous in list(waits.items()):
            if previous is not None:
                await end_of(previous, share)

            wait = waits[steps] = next(steps, None)
            if wait is None:
                del waits[steps]
            elif wait is PAUSE:
                await end_of(wait, share)
