"""Runs application code that may time out, be cancelled or hang.

Consumers, sinks and Streams use this for every call that processes records.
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
"""How long a cancelled call may take to finish before it counts as hung."""
_THREAD_CALLS: Final[ContextVar[list[Future[Any]]]] = ContextVar("_THREAD_CALLS")


class TimedCall(Generic[Result]):
    """Runs a call in its own task, and abandons it after a timeout.

    A thread can't be cancelled, and a coroutine can ignore cancellation, so a call may have a result long
    before it actually ends.
    """

    def __init__(
        self, work: Callable[[], Awaitable[Result]], timeouts: Timeouts, overdue: Callable[[], Exception]
    ) -> None:
        """Start `work`, which must use `run_in_thread` for any synchronous functions.

        If the call times out, `overdue` is called to create the error.
        """
        self._loop = asyncio.get_running_loop()
        self._timeouts = timeouts
        self._thread_calls: list[Future[Any]] = []
        self._returned: Result
        self._error: asyncio.Future[BaseException | None] = self._loop.create_future()
        self._hung_from_s = inf
        timeouts.start(self, lambda: self.give_up(overdue()))
        self._has_task = False
        self.task = self._loop.create_task(self._run(work))
        self._has_task = True

    @property
    def has_ended(self) -> bool:
        return self.task.done() and all(map(Future.done, self._thread_calls))

    @property
    def is_hung(self) -> bool:
        """Whether the call is still running even though it was abandoned."""
        return not self.has_ended and self._loop.time() >= self._hung_from_s

    async def result(self) -> Result:
        """Return the call's result, or raise its error, its timeout error or the error from `give_up`.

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

    async def wait_until_ended_or_hung(self) -> bool:
        """Wait until an abandoned call has either ended or hung, and return whether it ended."""
        with suppress(TimeoutError):
            async with asyncio.timeout_at(self._hung_from_s if self._hung_from_s < inf else None):
                await asyncio.wait([self.task])
                await self.wait_for_threads()
        return self.has_ended

    async def wait_for_threads(self) -> None:
        for call in self._thread_calls:
            ended = asyncio.wrap_future(call)
            ended.add_done_callback(ignore_outcome)
            await asyncio.wait([ended])

    async def _run(self, work: Callable[[], Awaitable[Result]]) -> None:
        _THREAD_CALLS.set(self._thread_calls)
        try:
            if not self._has_task:
                # An eager task starts inside `create_task`, as did the task that created it. Give back both
                # turns, so that other tasks and the callbacks of earlier calls run first.
                await asyncio.sleep(0)
                await asyncio.sleep(0)
            self._returned = await work()
        except asyncio.CancelledError:
            self._settle(RuntimeError("A call to application code was cancelled."))
        except BaseException as error:  # noqa: BLE001  # re-raised by `result`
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
    """An executor that lets the current `TimedCall` see when a thread really finishes.

    A cancelled future doesn't show whether its thread is still running.
    """

    def __init__(self, threads: Executor) -> None:
        self._threads = threads

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        call = self._threads.submit(function, *args, **kwargs)
        calls = _THREAD_CALLS.get([])
        calls[:] = [*(earlier for earlier in calls if not earlier.done()), call]
        return call


async def run_in_thread(threads: Executor | None, function: Callable[..., Result], *arguments: Any) -> Result:
    """Call a synchronous function in a thread.

    The current `TimedCall` doesn't end until the function returns.
    """
    executor = None if threads is None else _WatchedThreads(threads)
    return await asyncio.get_running_loop().run_in_executor(executor, function, *arguments)
