"""One call of a handler, which its reader can give up before the call has ended."""

import asyncio
from collections.abc import Awaitable, Callable
from concurrent.futures import Executor, Future
from typing import Any, Final

from ottla.client.producing.enqueued_writes import ENQUEUED_WRITES, EnqueuedWrites
from ottla.client.runtime.background import ignore_outcome

_CANCELLING_S: Final = 1
"""How long a cancelled call may take to end, before it counts as hung."""


class HandlerCall(Executor):
    """Runs a handler in a task of its own.

    A thread can't be cancelled, and a coroutine can ignore its cancellation. So the result of a call and its
    end are separate events. To see the end of the thread, this class is also the executor of the call.
    """

    def __init__(self, work: Callable[[Executor], Awaitable[None]], threads: Executor) -> None:
        """Start `work`, which must run a plain function with the executor that it gets."""
        self.writes = EnqueuedWrites()
        self._loop = asyncio.get_running_loop()
        self._threads = threads
        self._thread_call: Future[Any] | None = None
        self._outcome: asyncio.Future[BaseException | None] = self._loop.create_future()
        self._hung_from_s = float("inf")
        self._task = self._loop.create_task(self._run(work))

    @property
    def has_ended(self) -> bool:
        return self._task.done() and (self._thread_call is None or self._thread_call.done())

    @property
    def is_hung(self) -> bool:
        """Whether the call goes on, although it was given up."""
        return not self.has_ended and self._loop.time() >= self._hung_from_s

    async def result(self) -> None:
        """Wait until the handler returns. Raises its error, or the error of `give_up`."""
        try:
            error = await self._outcome
        except asyncio.CancelledError:
            self._task.cancel()
            await asyncio.wait([self._task], timeout=_CANCELLING_S)
            raise
        if error is not None:
            raise error

    def give_up(self, error: Exception) -> None:
        """Cancel the call if it has no result yet, and make `error` its result."""
        if not self._outcome.done():
            self._outcome.set_result(error)
            self._hung_from_s = self._loop.time() + _CANCELLING_S
            self._task.cancel()

    async def until_thread_has_ended(self) -> None:
        if self._thread_call is not None:
            ended = asyncio.wrap_future(self._thread_call)
            ended.add_done_callback(ignore_outcome)
            await asyncio.wait([ended])

    def submit(self, function: Callable[..., Any], /, *args: Any, **kwargs: Any) -> Future[Any]:
        self._thread_call = self._threads.submit(function, *args, **kwargs)
        return self._thread_call

    async def _run(self, work: Callable[[Executor], Awaitable[None]]) -> None:
        ENQUEUED_WRITES.set(self.writes)
        try:
            await work(self)
        except asyncio.CancelledError:
            self._settle(RuntimeError("The task of a handler was cancelled."))
        except BaseException as error:  # noqa: BLE001  # raised by `result`
            self._settle(error)
        else:
            self._settle(None)
        finally:
            self.writes.is_open = False

    def _settle(self, error: BaseException | None) -> None:
        if not self._outcome.done():
            self._outcome.set_result(error)
