"""A call of the application's code that can time out, be cancelled, and hang.

Consumers, sinks and Streams make all their calls for records in this way.
"""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from contextvars import ContextVar
from math import inf
from typing import Any, Final, Generic, TypeVar

from ottla.client.core.failure_policy import is_panic
from ottla.client.runtime.background import ignore_outcome
from ottla.client.runtime.timeouts import Timeouts

Result = TypeVar("Result")
CANCELLING_MS: Final = 1_000
"""How long a cancelled call may take to end, before it counts as hung."""
_THREAD_CALLS: Final[ContextVar[list[Future[Any]]]] = ContextVar("_THREAD_CALLS")


class TimedCall(Generic[Result]):
    """Runs a call in a task of its own, and gives it up after a timeout.

    A thread can't be cancelled, and a coroutine can ignore its cancellation. So the result of a call and its
    end are separate events.
    """

    def __init__(
        self, work: Callable[[], Awaitable[Result]], timeouts: Timeouts, overdue: Callable[[], Exception]
    ) -> None:
        """Start `work`, which must run plain functions with `run_in_thread`. `overdue` creates the error."""
        self._loop = asyncio.get_running_loop()
        self._timeouts = timeouts
        self._thread_calls: list[Future[Any]] = []
        self._returned: Result
        self._error: asyncio.Future[BaseException | None] = self._loop.create_future()
        self._hung_from_s = inf
        timeouts.start(self, lambda: self.give_up(overdue()))
        self.task = self._loop.create_task(self._run(work))

    @property
    def has_ended(self) -> bool:
        return self.task.done() and all(map(Future.done, self._thread_calls))

    @property
    def is_hung(self) -> bool:
        """Whether the call goes on, although it was given up."""
        return not self.has_ended and self._loop.time() >= self._hung_from_s

    async def result(self) -> Result:
        """Return the result. Raises the error of the call, of its timeout, or of `give_up`.

        A panic becomes a RuntimeError, so that it fails the record like any other error.
        """
        try:
            error = await self._error
        except asyncio.CancelledError:
            self._cancel()
            await asyncio.wait([self.task], timeout=CANCELLING_MS / 1000)
            raise
        if error is None:
            return self._returned
        if is_panic(error):
            raise RuntimeError("Application code raised PanicException.") from error
        raise error

    def give_up(self, error: Exception) -> None:
        """Cancel the call if it has no result yet, and make `error` its result."""
        if not self._error.done():
            self._settle(error)
            self._cancel()

    async def ends_soon(self) -> bool:
        """Wait until a call that was given up has ended or is hung. Returns whether it has ended."""
        with suppress(TimeoutError):
            async with asyncio.timeout_at(self._hung_from_s if self._hung_from_s < inf else None):
                await asyncio.wait([self.task])
                await self.until_threads_have_ended()
        return self.has_ended

    async def until_threads_have_ended(self) -> None:
        for call in self._thread_calls:
            ended = asyncio.wrap_future(call)
            ended.add_done_callback(ignore_outcome)
            await asyncio.wait([ended])

    async def _run(self, work: Callable[[], Awaitable[Result]]) -> None:
        _THREAD_CALLS.set(self._thread_calls)
        try:
            self._returned = await work()
        except asyncio.CancelledError:
            self._settle(RuntimeError("A call to application code was cancelled."))
        except BaseException as error:  # noqa: BLE001  # raised by `result`
            self._settle(error)
        else:
            self._settle(None)

    def _settle(self, error: BaseException | None) -> None:
        self._timeouts.cancel(self)
        if not self._error.done():
            self._error.set_result(error)

    def _cancel(self) -> None:
        self._timeouts.cancel(self)
        self._hung_from_s = min(self._hung_from_s, self._loop.time() + CANCELLING_MS / 1000)
        self.task.cancel()


class _WatchedThreads(Executor):
    """Lets the current `TimedCall` see the end of a thread's work, which a cancelled future does not show."""

    def __init__(self, threads: Executor) -> None:
        self._threads = threads

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        call = self._threads.submit(function, *args, **kwargs)
        calls = _THREAD_CALLS.get([])
        calls[:] = [*(earlier for earlier in calls if not earlier.done()), call]
        return call


async def run_in_thread(threads: Executor | None, function: Callable[..., Result], *arguments: Any) -> Result:
    """Call a plain function in a thread. The current `TimedCall` lasts until the function returns."""
    executor = None if threads is None else _WatchedThreads(threads)
    return await asyncio.get_running_loop().run_in_executor(executor, function, *arguments)
