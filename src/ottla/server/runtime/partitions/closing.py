"""Closes a broker's logs concurrently during shutdown.

Closing a modified log takes nine fsyncs, so closing a few thousand logs one by one would take minutes on a
busy disk. Overlapping them helps, because a disk completes concurrent fsyncs almost as quickly as a single
one.
"""

import asyncio
from collections.abc import Iterable
from typing import Final

from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.runtime.loop.disk_steps import complete

CLOSING_LOGS_MAX: Final = 32
"""The maximum number of logs to flush at once, since the metadata log's fsyncs queue behind them."""


async def close_logs(logs: Iterable[PartitionLog]) -> None:
    """Close the logs, and wait until they are all on disk. Raises the first OSError."""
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
            await asyncio.sleep(0)  # closing an unchanged log never awaits, so yield explicitly

    for _ in range(closing):
        await wait_for_one()
