"""Retries a query while tasks are moving, restoring, or catching up to the requested position."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from ottla.client.runtime.ports import current_ports
from ottla.net.backoff import Backoff
from ottla.streams.queries.errors import QueryFailed, Unavailable

_BACKOFF: Final = Backoff(initial_ms=5, max_ms=50)
T = TypeVar("T")


async def retry(attempt: Callable[[], Awaitable[T]], timeout_ms: int, retry_ms: int | None = None) -> T:
    """Call `attempt` until it no longer raises Unavailable. Raises QueryFailed after `timeout_ms`.

    Once `retry_ms` has passed, a failed attempt raises its error instead of being retried. Queries use
    polling, so that tasks don't have to notify them.
    """
    now_s = asyncio.get_running_loop().time
    reason = "No process responded."
    started_s = now_s()
    failures = 0

    try:
        async with asyncio.timeout(timeout_ms / 1000):
            while True:
                try:
                    return await attempt()
                except Unavailable as error:
                    reason = str(error)
                    if retry_ms is not None and now_s() - started_s >= retry_ms / 1000:
                        raise
                failures += 1
                await asyncio.sleep(_BACKOFF.delay_s(failures, current_ports().entropy))
    except TimeoutError:
        raise QueryFailed(f"The query returned no result within {timeout_ms / 1000:g} s. {reason}") from None
