"""Manages the background tasks that run while a client is open."""

import asyncio
from collections.abc import Callable, Coroutine
from typing import Any


class Background:
    """A client's background tasks. If one fails, `on_error` is called with the exception."""

    def __init__(self, on_error: Callable[[Exception], None]) -> None:
        self._on_error = on_error
        self._tasks: dict[asyncio.Task[None], None] = {}

    def start(self, work: Coroutine[Any, Any, None]) -> "asyncio.Task[None]":
        task = asyncio.create_task(work)
        self._tasks[task] = None
        task.add_done_callback(self._on_end)
        return task

    async def stop(self) -> None:
        """Cancel all tasks, and wait for them to finish."""
        tasks = list(self._tasks)
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    def _on_end(self, task: "asyncio.Task[None]") -> None:
        self._tasks.pop(task, None)
        if not task.cancelled() and isinstance(error := task.exception(), Exception):
            self._on_error(error)


def ignore_outcome(future: "asyncio.Future[Any]") -> None:
    """Retrieve the error of a future that may never be awaited, so that asyncio doesn't log it."""
    if not future.cancelled():
        future.exception()
