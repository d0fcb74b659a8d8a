"""Runs the callbacks of a blocking consumer in the application's thread, as Java's consumers do."""

import asyncio
import threading
from collections import deque
from collections.abc import Awaitable, Callable, Sequence
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import partial
from queue import Empty
from typing import Any, TypeVar

from ottla.client.blocking.background_call import BackgroundCall
from ottla.client.blocking.greenlets import LazyQueue
from ottla.client.blocking.loop_bridge import Caller
from ottla.client.consuming import rebalance_listener
from ottla.client.consuming.user_code import Exit, call_in_loop, call_plain, check_plain, raising_exits
from ottla.protocol.ids import TopicPartition

Result = TypeVar("Result")
_CHECK_INTERVAL_S = 1
"""The longest wait before a thread checks its call again.

The check is needed because a closing thread can consume the wake-up meant for a reading thread.
"""


class Callbacks(Executor):
    """Callbacks from the background thread. They run while the application's thread waits in `run`."""

    _due = LazyQueue[Callable[[], None] | None]()
    """Pending callbacks. None only wakes the waiting thread."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._callback_thread: int | None = None
        """The thread that is in a callback."""
        self._handler_calls = deque[Callable[[], None]]()
        """Pending calls of a handler. Unlike callbacks, they run only in the thread that called `process`."""

    def run(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Run `work` in the background thread. Until `work` is done, run its callbacks in this thread."""
        return self._run(work, deque())

    def run_with_handlers(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Like `run`, but also make the calls of `submit` in this thread."""
        return self._run(work, self._handler_calls)

    def submit(self, function: Callable[..., Result], /, *args: Any, **kwargs: Any) -> Future[Result]:
        """Schedule the call of a handler for `run_with_handlers`."""
        outcome = Future[Result]()
        self._handler_calls.append(partial(_settle, outcome, partial(function, *args, **kwargs)))
        self._due.put(None)
        return outcome

    def _run(self, work: Callable[[], Awaitable[Result]], handler_calls: deque[Callable[[], None]]) -> Result:
        self._caller.check_may_wait()
        if self._callback_thread == threading.get_ident():
            raise RuntimeError("A callback can't read from its consumer, or close it.")
        call = BackgroundCall[Result](self._caller.loop, self._due)
        try:
            call.start(partial(call_in_loop, work))
            while not call.is_done or not self._due.empty():
                with suppress(Empty):
                    self._call(self._due.get(timeout=_CHECK_INTERVAL_S))
                if handler_calls:
                    handler_calls.popleft()()
        except BaseException:  # such as KeyboardInterrupt
            call.cancel()
            self._caller.run(call.until_ended)  # so that the next call does not overlap it
            raise
        finally:
            self._due.put(None)  # a signal handler's call may have consumed the outer call's wake-up
        with raising_exits():
            return call.result()

    def post(self, callback: Callable[[Any], None], argument: Any) -> None:
        """Schedule `callback` for the current or next `run`.

        If the callback fails, `run` raises the error.
        """
        self._due.put(partial(callback, argument))

    async def call(self, callback: Callable[[Any], Result], argument: Any) -> Result:
        """Call `callback` in the current or the next `run`, and wait for it. Raises its error."""
        outcome = Future[Result]()
        self._due.put(partial(_settle, outcome, partial(call_plain, callback, argument)))
        return await asyncio.wrap_future(outcome)

    def _call(self, callback: Callable[[], None] | None) -> None:
        if callback is not None:
            self._callback_thread = threading.get_ident()
            try:
                callback()
            finally:
                self._callback_thread = None


def _settle(outcome: Future[Result], function: Callable[[], Result]) -> None:
    """Call `function` and pass its result or error to `outcome`, unless `outcome` was cancelled."""
    if outcome.set_running_or_notify_cancel():
        try:
            outcome.set_result(function())
        except BaseException as error:  # raised in the background thread
            if outcome.done():  # a KeyboardInterrupt after the call
                raise
            outcome.set_exception(Exit(error) if isinstance(error, KeyboardInterrupt | SystemExit) else error)


class RebalanceListener:
    """Callbacks for changes of a blocking consumer's partitions. Override the methods that you need.

    A method runs in the thread that reads, while that thread is in `poll`, `next`, `process` or `close`.
    Otherwise it works like a method of `ottla.client.RebalanceListener`.

    Example:
        ```python
        class Committing(RebalanceListener):
            def on_partitions_revoked(self, partitions):
                consumer.commit()


        consumer.rebalance_listener = Committing()
        ```
    """

    def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        """Called with new partitions before their first record."""

    def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        """Called before the group revokes these partitions, and by `close`. You can still commit."""

    def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        """Called when these partitions were lost. Other consumers may already own them."""


class ForwardingListener(rebalance_listener.RebalanceListener):
    """Passes the calls of the background thread to a blocking listener."""

    def __init__(self, listener: RebalanceListener, callbacks: Callbacks) -> None:
        if not isinstance(listener, RebalanceListener):
            raise TypeError("A blocking consumer needs a RebalanceListener from ottla.client.blocking.")
        for name in ("on_partitions_assigned", "on_partitions_revoked", "on_partitions_lost"):
            check_plain(name, getattr(listener, name))
        self.listener = listener
        self._callbacks = callbacks

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_assigned, partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_revoked, partitions)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_lost, partitions)
