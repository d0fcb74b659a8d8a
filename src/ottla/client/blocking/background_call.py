"""A call that runs in the event loop on behalf of another thread."""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import CancelledError
from queue import SimpleQueue
from typing import Any, Generic, TypeVar

Result = TypeVar("Result")


class BackgroundCall(Generic[Result]):
    """Like the future that `asyncio.run_coroutine_threadsafe` returns, but lock-free.

    A signal handler can interrupt the calling thread at any moment, and then call a client. If the event loop
    then waited for a lock that the interrupted thread holds, both would deadlock.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, wake_ups: SimpleQueue[Any]) -> None:
        """Create a call that wakes the calling thread on completion, by putting None in `wake_ups`."""
        self._loop = loop
        self._wake_ups = wake_ups
        self.is_done = False
        self._task: asyncio.Task[Result] | None = None
        self._result: Result
        self._error: BaseException | None = None

    def start(self, work: Callable[[], Awaitable[Result]]) -> None:
        self._loop.call_soon_threadsafe(self._start, work)

    def cancel(self) -> None:
        self._loop.call_soon_threadsafe(self._cancel)

    def result(self) -> Result:
        """Return the finished call's result, or raise its error."""
        if self._error is None:
            return self._result
        try:
            raise self._error
        finally:
            self._error = None  # break the reference cycle through the traceback

    async def wait_until_ended(self) -> None:
        if self._task is not None:
            await asyncio.wait([self._task])

    def _start(self, work: Callable[[], Awaitable[Result]]) -> None:
        async def run() -> Result:
            return await work()

        self._task = self._loop.create_task(run())
        self._task.add_done_callback(self._on_done)

    def _cancel(self) -> None:
        if self._task is not None:
            self._task.cancel()

    def _on_done(self, task: "asyncio.Task[Result]") -> None:
        # Free the task here, because the calling thread would swallow a KeyboardInterrupt that arrived while
        # it was freeing the task.
        self._task = None
        self._error = CancelledError() if task.cancelled() else task.exception()
        if self._error is None:
            self._result = task.result()
        self.is_done = True
        self._wake_ups.put(None)
