"""Runs coroutines on behalf of code that doesn't have an event loop."""

import asyncio
import sys
import threading
import traceback
from collections.abc import Coroutine, Iterator
from concurrent.futures import Future
from typing import Any, TypeVar

Result = TypeVar("Result")
_CLOSE_TIMEOUT_S = 10


class LoopThread:
    """An event loop that runs in its own thread."""

    def __init__(self) -> None:
        self._loop = asyncio.new_event_loop()
        self._thread = threading.Thread(target=self._loop.run_forever, name="ottla", daemon=True)
        self._thread.start()

    def run(self, work: Coroutine[Any, Any, Result]) -> Result:
        """Run a coroutine to completion, and return its result or raise its error."""
        return self.submit(work).result()

    def submit(self, work: Coroutine[Any, Any, Result]) -> Future[Result]:
        """Start a coroutine without waiting for it to finish."""
        return asyncio.run_coroutine_threadsafe(work, self._loop)

    def describe(self) -> str:
        """Describe the thread's stack and what each task is awaiting, with one line for each."""
        frame = sys._current_frames().get(self._thread.ident or 0)  # noqa: SLF001  documented by Python
        thread = " > ".join(caller.name for caller in traceback.extract_stack(frame)) if frame else "ended"
        tasks = sorted(" > ".join(_awaited(task.get_coro())) for task in asyncio.all_tasks(self._loop))
        return "\n".join([f"thread: {thread}", *(f"task: {task}" for task in tasks)])

    def close(self) -> None:
        """Stop the thread.

        A blocked thread is abandoned. Because it is a daemon thread, it exits with the process.
        """
        self._loop.call_soon_threadsafe(self._loop.stop)
        self._thread.join(_CLOSE_TIMEOUT_S)
        if not self._thread.is_alive():
            self._loop.close()


def _awaited(coroutine: Any) -> Iterator[str]:
    """Yield the name and line number of each coroutine in an await chain, outermost first."""
    while frame := getattr(coroutine, "cr_frame", None):
        yield f"{coroutine.__qualname__}:{frame.f_lineno}"
        coroutine = coroutine.cr_await
