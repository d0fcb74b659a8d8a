"""Closes the logs of a broker that stops.

A log that has changed needs nine syncs. Closing a few thousand logs one by one takes minutes on a busy disk.
A disk completes many syncs at a time almost as fast as one.
"""

import asyncio
from collections.abc import Iterable
from typing import Final

from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.runtime.loop.disk_steps import complete

CLOSING_LOGS_MAX: Final = 32
"""Maximum number of logs that are flushed at a time, because metadata log fsyncs queue behind them."""


async def close_logs(logs: Iterable[PartitionLog]) -> None:
    """Close the logs, and return when all are on disk. Raises the first OSError."""
    results = asyncio.Queue[OSError | None]()

    async def wait_for_one() -> None:
        if (error := await results.get()) is not None:
            raise error

    closing = 0
    for count, log in enumerate(logs, 1):
        await complete(log.changes.finished())
        log.close_later(results.put_nowait)
        closing += 1
        if closing == CLOSING_LOGS_MAX:
            await wait_for_one()
            closing -= 1
        if count % CLOSING_LOGS_MAX == 0:
            await asyncio.sleep(0)  # unchanged logs wait for nothing
    for _ in range(closing):
        await wait_for_one()
