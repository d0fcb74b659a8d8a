"""Frees the records that reference cycles keep alive in a task's process.

An exception refers to the frames that it passed through, and those frames often refer back to the exception
as well as to a batch of records. Only the garbage collector can free such a cycle, but Python schedules
collections by the number of new objects, regardless of their size. With large records, a task would hit its
memory limit before a collection ran.

To prevent this, we also collect on a timer, within a CPU budget. For a task with a few large records,
collections are cheap and run often. For a task with many small records, timed collections are rare, but
Python's own threshold takes over. Unlike collecting after each failed record, the timer also covers errors
that a connector or its libraries handle internally.
"""

import asyncio
import gc
import sys
import time
from typing import Final, NoReturn

_INTERVAL_S: Final = 0.05
_CPU_SHARE: Final = 0.03
_LIBRARY_MODULES: Final = 20
"""If this many new modules appear, assume that the connector has imported a library."""


async def collect_periodically() -> NoReturn:
    """Run full collections until cancelled, using about 3 % of the process's CPU time."""
    frozen_modules = 0
    while True:
        # Freeze newly imported libraries, since scanning them would use up the budget. Do this sparingly,
        # because frozen cycles are never freed.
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
