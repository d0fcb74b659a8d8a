"""Reads objects concurrently, because a series has many small objects and the store may be remote."""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Final, TypeVar

from ottla.protocol.errors import KafkaError

READS_MAX: Final = 16
_BYTES_MAX: Final = 32 * 1024 * 1024
Result = TypeVar("Result")
Read = tuple[int, Callable[[], Awaitable[Result]]]
"""An object's size in bytes, and a function that reads the object."""


async def read_ahead(reads: "AsyncGenerator[Read[Result]]") -> AsyncGenerator[Result]:
    """Yield the results in order. An error is raised only after all earlier results are yielded."""
    running = deque[tuple[int, asyncio.Future[Result]]]()
    failure = None
    try:
        while True:
            try:
                while len(running) < READS_MAX and sum(size for size, _ in running) < _BYTES_MAX:
                    size, read = await anext(reads)
                    running.append((size, asyncio.ensure_future(read())))
            except StopAsyncIteration:
                pass
            except KafkaError as error:
                failure = error

            if not running:
                break
            yield await running.popleft()[1]
    finally:
        for _, task in running:
            task.cancel()
        await reads.aclose()

    if failure:
        raise failure
