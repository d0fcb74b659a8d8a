"""Keeps coroutines running even while the application blocks its own event loop.

The coroutines run in another thread, so they are blocked only while a C function, such as a slow regular
expression, holds the GIL.
"""

import asyncio
from collections.abc import Coroutine
from contextlib import suppress
from typing import Any

from ottla.client.blocking.loop_bridge import background_loop


async def run_in_background_thread(work: Coroutine[Any, Any, None]) -> None:
    """Run `work` on the background event loop that the blocking clients use.

    If the caller is cancelled, cancel `work` and wait until it has finished.
    """
    loop = background_loop()
    running = list[asyncio.Task[None]]()

    async def run() -> None:
        running.append(asyncio.create_task(work))
        await running[0]

    async def cancel() -> None:
        running[0].cancel()

    ended = asyncio.wrap_future(asyncio.run_coroutine_threadsafe(run(), loop))
    try:
        await asyncio.shield(ended)
    except asyncio.CancelledError:
        asyncio.run_coroutine_threadsafe(cancel(), loop)
        with suppress(asyncio.CancelledError):
            await ended
        raise
