"""Background tasks of a node. If one fails, the node stops."""

import asyncio
from collections.abc import Callable, Coroutine, Iterable
from typing import Any


class Tasks:
    """The long-running coroutines of a node."""

    def __init__(self, on_failure: Callable[[BaseException], None]) -> None:
        self._on_failure = on_failure
        self._running: dict[asyncio.Task[Any], None] = {}
        """In the order in which they were started. They are cancelled in the same order."""

    def start(self, work: Coroutine[Any, Any, Any]) -> "asyncio.Task[Any]":
        """Run `work` as a task. Call `on_failure` if it raises an exception, which is always a bug."""
        task = asyncio.get_running_loop().create_task(work)
        self._running[task] = None
        task.add_done_callback(self._ended)
        return task

    async def cancel(self) -> None:
        """Cancel all tasks and wait until they have ended."""
        await self.end(self._running)

    async def end(self, tasks: "Iterable[asyncio.Task[Any]]") -> None:
        """Cancel `tasks` and wait until they have ended."""
        ending = list(tasks)
        for task in ending:
            task.cancel()
        await asyncio.gather(*ending, return_exceptions=True)

    def drop(self) -> None:
        """Cancel all tasks without waiting, to simulate the end of the process."""
        for task in self._running:
            task.remove_done_callback(self._ended)
            task.cancel()

    def _ended(self, task: "asyncio.Task[Any]") -> None:
        self._running.pop(task, None)
        if not task.cancelled() and (error := task.exception()) is not None:
            self._on_failure(error)
