"""Runs a node's background tasks. A failure stops the node, unless the task only served one client."""

import asyncio
import logging
from collections.abc import Callable, Coroutine, Iterable
from typing import Any

_log = logging.getLogger("ottla.server")


class Tasks:
    """Supervises a node's long-running coroutines."""

    def __init__(self, on_failure: Callable[[BaseException], None]) -> None:
        self._on_failure = on_failure
        self._running: dict[asyncio.Task[Any], Callable[[BaseException], None]] = {}
        """Each task's failure callback. Tasks are cancelled in the order in which they were started."""

    def start(self, work: Coroutine[Any, Any, Any]) -> "asyncio.Task[Any]":
        """Run `work` as a task. Call `on_failure` if it raises an exception, which is always a bug."""
        return self._start(work, self._on_failure)

    def start_for_client(
        self, work: Coroutine[Any, Any, Any], on_fault: Callable[[Exception], None] | None = None
    ) -> "asyncio.Task[Any]":
        """Run `work` on behalf of one client, passing any exception to `on_fault` or logging it."""

        def contain(error: BaseException) -> None:
            if not isinstance(error, Exception):
                self._on_failure(error)
            elif on_fault is None:
                _log.error("Unexpected error while serving a client", exc_info=error)
            else:
                on_fault(error)

        return self._start(work, contain)

    async def cancel(self) -> None:
        """Cancel all tasks, and wait for them to finish."""
        await self.end(self._running)

    async def end(self, tasks: "Iterable[asyncio.Task[Any]]") -> None:
        """Cancel `tasks`, and wait for them to finish."""
        ending = list(tasks)
        for task in ending:
            task.cancel()
        await asyncio.gather(*ending, return_exceptions=True)

    def drop(self) -> None:
        """Cancel all tasks without waiting, to simulate the process being killed."""
        for task in self._running:
            task.remove_done_callback(self._on_task_done)
            task.cancel()

    def _start(
        self, work: Coroutine[Any, Any, Any], on_failure: Callable[[BaseException], None]
    ) -> "asyncio.Task[Any]":
        task = asyncio.get_running_loop().create_task(work)
        self._running[task] = on_failure
        task.add_done_callback(self._on_task_done)
        return task

    def _on_task_done(self, task: "asyncio.Task[Any]") -> None:
        on_failure = self._running.pop(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            on_failure(error)
