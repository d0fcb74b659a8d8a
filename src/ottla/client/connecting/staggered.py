"""Staggers connection attempts, so that an unresponsive node delays the others only briefly (RFC 8305)."""

import asyncio
from collections import deque
from collections.abc import Callable, Coroutine, Iterable
from typing import Any

from ottla.client.runtime.background import ignore_outcome
from ottla.net.channel import Channel, Disconnected

Opener = Callable[[], Coroutine[Any, Any, Channel]]


async def open_staggered(openers: Iterable[Opener], head_start_s: float) -> Channel:
    """Return the first channel that opens, and cancel the other attempts.

    The next attempt starts as soon as one fails, or after `head_start_s`. If all attempts fail, the last
    Disconnected is raised. Any other error is raised immediately.
    """
    failure = Disconnected("No node could be reached")
    untried = deque(openers)
    running: list[asyncio.Task[Channel]] = []

    try:
        while untried or running:
            if untried:
                running.append(asyncio.create_task(untried.popleft()()))
                running[-1].add_done_callback(ignore_outcome)

            await asyncio.wait(running, timeout=head_start_s, return_when=asyncio.FIRST_COMPLETED)
            for attempt in [attempt for attempt in running if attempt.done()]:
                running.remove(attempt)
                try:
                    return attempt.result()
                except Disconnected as error:
                    failure = error
        raise failure
    finally:
        for attempt in running:
            attempt.cancel()
