"""Runs requests concurrently, and leaves none of them running."""

import asyncio
from collections.abc import Awaitable, Iterable
from typing import TypeVar

Result = TypeVar("Result")


async def gather_all(work: Iterable[Awaitable[Result]]) -> list[Result]:
    """Like `asyncio.gather`, but raise the first error only when all work has ended."""
    results = []
    for outcome in await asyncio.gather(*work, return_exceptions=True):
        if isinstance(outcome, BaseException):
            raise outcome
        results.append(outcome)
    return results
