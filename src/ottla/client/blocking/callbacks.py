"""Runs a blocking consumer's callbacks in the application's thread, as the Java consumers do."""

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
from ottla.client.consuming.user_code import (
    Exit,
    call_in_loop,
    call_synchronous,
    check_synchronous,
    unwrap_exits,
)
from ottla.protocol.ids import TopicPartition

Result = TypeVar("Result")
_CHECK_INTERVAL_S = 1
"""How long a thread waits before it checks again whether its call has finished.

Polling is needed because a thread that is closing the consumer can steal the wake-up meant for a reading
thread.
"""


class Callbacks(Executor):
    """Runs the background thread's callbacks in the application's thread.

    The callbacks run while the application's thread is waiting in `run`.
    """

    _due = LazyQueue[Callable[[], None] | None]()
    """The pending callbacks. A None entry just wakes the waiting thread."""

    def __init__(self, caller: Caller) -> None:
        self._caller = caller
        self._callback_thread: int | None = None
        """The id of the thread that is currently running a callback, if any."""
        self._handler_calls = deque[Callable[[], None]]()
        """The pending handler calls. Unlike callbacks, handler calls only run in the thread that called
        `process`."""

    def run(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Run `work` in the background thread, and run its callbacks in this thread until it is done."""
        return self._run(work, deque())

    def run_with_handlers(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Like `run`, but also execute the handler calls that `submit` schedules."""
        return self._run(work, self._handler_calls)

    def submit(self, function: Callable[..., Result], /, *args: Any, **kwargs: Any) -> Future[Result]:
        """Schedule a handler call, which `run_with_handlers` will execute."""
        outcome = Future[Result]()
        self._handler_calls.append(partial(_settle, outcome, partial(function, *args, **kwargs)))
        self._due.put(None)
        return outcome

    def _run(self, work: Callable[[], Awaitable[Result]], handler_calls: deque[Callable[[], None]]) -> Result:
        self._caller.check_can_block()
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
            self._caller.run(call.wait_until_ended)  # so that the next call can't overlap with this one
            raise
        finally:
            self._due.put(None)  # a signal handler's call may have consumed the outer call's wake-up

        with unwrap_exits():
            return call.result()

    def post(self, callback: Callable[[Any], None], argument: Any) -> None:
        """Schedule `callback` for the current or next `run`.

        If the callback fails, `run` raises the error.
        """
        self._due.put(partial(callback, argument))

    async def call(self, callback: Callable[[Any], Result], argument: Any) -> Result:
        """Run `callback` in the current or next `run`, and return its result or raise its error."""
        outcome = Future[Result]()
        self._due.put(partial(_settle, outcome, partial(call_synchronous, callback, argument)))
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
        except BaseException as error:  # re-raised in the background thread
            if outcome.done():  # a KeyboardInterrupt arrived after the call had finished
                raise
            outcome.set_exception(Exit(error) if isinstance(error, KeyboardInterrupt | SystemExit) else error)


class RebalanceListener:
    """Callbacks for changes to a blocking consumer's assignment. Override the methods that you need.

    The methods run in the reading thread, while it is inside `poll`, `next`, `process` or `close`. In every
    other respect, this class works like `ottla.client.RebalanceListener`.

    Example:
        ```python
        class Committing(RebalanceListener):
            def on_partitions_revoked(self, partitions):
                consumer.commit()

        consumer.rebalance_listener = Committing()
        ```
    """

    def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        """Called with newly assigned partitions, before any of their records are returned."""

    def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        """Called before the group revokes these partitions, and by `close`. You can still commit."""

    def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        """Called when these partitions were lost. Other consumers may already own them."""


class ForwardingListener(rebalance_listener.RebalanceListener):
    """Forwards rebalance callbacks from the background thread to a blocking listener."""

    def __init__(self, listener: RebalanceListener, callbacks: Callbacks) -> None:
        if not isinstance(listener, RebalanceListener):
            raise TypeError("A blocking consumer needs a RebalanceListener from ottla.client.blocking.")
        for name in ("on_partitions_assigned", "on_partitions_revoked", "on_partitions_lost"):
            check_synchronous(name, getattr(listener, name))
        self.listener = listener
        self._callbacks = callbacks

    async def on_partitions_assigned(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_assigned, partitions)

    async def on_partitions_revoked(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_revoked, partitions)

    async def on_partitions_lost(self, partitions: Sequence[TopicPartition]) -> None:
        await self._callbacks.call(self.listener.on_partitions_lost, partitions)
