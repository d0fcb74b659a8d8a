"""Frees the records that reference cycles keep alive in a task's process.

An exception refers to the frames that it passed through, and those often refer both to the exception and to a
batch of records. Only the garbage collector frees such a cycle, but Python schedules it by the number of new
objects, regardless of their size. With large records, a task would reach its memory limit first.

So we also collect on a timer, within a CPU budget. A task with a few large records has cheap collections, and
runs them often. A task with many small records runs them rarely, but reaches Python's own threshold instead.
Unlike collecting after each failed record, this also covers errors that a connector or its libraries handle.
"""

import asyncio
import gc
import sys
import time
from typing import Final, NoReturn

_INTERVAL_S: Final = 0.05
_CPU_SHARE: Final = 0.03
_LIBRARY_MODULES: Final = 20
"""This many new modules indicate that the connector has imported a library."""


async def collect_regularly() -> NoReturn:
    """Run full collections until cancelled, using about 3 % of the process's CPU time."""
    frozen_modules = 0
    while True:
        # Scanning a large library would use up the budget. Frozen cycles are never freed, so freeze rarely.
        if len(sys.modules) >= frozen_modules + _LIBRARY_MODULES:
            frozen_modules = len(sys.modules)
            gc.collect()
            gc.freeze()

        due_s = time.process_time() + _collect() / _CPU_SHARE
        await asyncio.sleep(_INTERVAL_S)
        while time.process_time() < due_s:  # noqa: ASYNC110  there is no timer for CPU time
            await asyncio.sleep(_INTERVAL_S)


def _collect() -> float:
    """Collect all garbage, and return the CPU seconds that it takes to scan the surviving objects.

    Freeing garbage must not count towards the budget. Otherwise, more garbage would delay the next
    collection, which would then find even more.
    """
    gc.collect()
    started_s = time.thread_time()
    gc.collect()
    return 2 * (time.thread_time() - started_s)
