"""Lets other threads call the methods of an asyncio client."""

import asyncio
import os
import queue
import threading
from collections.abc import Awaitable, Callable
from functools import cache, cached_property, wraps
from typing import Concatenate, Generic, ParamSpec, TypeVar

from ottla.client.blocking.background_call import BackgroundCall
from ottla.client.blocking.greenlets import confine_to_greenlet
from ottla.host.signals import new_background_loop, wait_interruptibly
from ottla.host.system_calls import after_fork

Client = TypeVar("Client")
Client_co = TypeVar("Client_co", covariant=True)
P = ParamSpec("P")
Result = TypeVar("Result")
_THREAD_NAME = "ottla.client"
_loops: dict[int, asyncio.AbstractEventLoop] = {}
"""The background loop of each process, by process id."""


@cache
def background_loop() -> asyncio.AbstractEventLoop:
    """Return the event loop that all blocking clients share. Its thread runs until the process exits."""
    created = new_background_loop()
    loop = _loops.setdefault(os.getpid(), created)  # `cache` doesn't stop threads from racing here
    if loop is created:
        threading.Thread(target=_run, args=(loop,), name=_THREAD_NAME, daemon=True).start()
    else:
        created.close()
    return loop


def _run(loop: asyncio.AbstractEventLoop) -> None:
    confine_to_greenlet(loop)
    loop.run_forever()


after_fork(background_loop.cache_clear)  # the thread doesn't survive a fork
after_fork(_loops.clear)


class Caller:
    """Runs one client's method calls in the background thread."""

    @cached_property
    def loop(self) -> asyncio.AbstractEventLoop:
        """The background loop of the process that first used the client."""
        return background_loop()

    def check_process(self) -> None:
        """Raise RuntimeError if the client was used before a fork, and this process is the child."""
        if self.loop is not background_loop():
            raise RuntimeError(
                "This client belongs to the process that started it, and can't be used after a fork. Create "
                "a new client in this process."
            )

    def check_can_block(self) -> None:
        """Raise RuntimeError after a fork, or if the background thread would be waiting for itself."""
        self.check_process()
        if threading.current_thread().name == _THREAD_NAME:
            raise RuntimeError("A blocking client can't be called from the clients' background thread.")

    def close_on_exit(self, close: Callable[[], None]) -> None:
        """Close a client at the end of its `with` block.

        The garbage collector may finalize an abandoned generator, and so exit its `with` block, in the
        background thread. Since that thread must not block, a new thread closes the client in that case.
        """
        if threading.current_thread().name == _THREAD_NAME:
            self.loop.call_soon_threadsafe(threading.Thread(target=close).start)
        else:
            close()

    def run(self, work: Callable[[], Awaitable[Result]]) -> Result:
        """Run `work` in the background thread and return its result. Raises RuntimeError after a fork."""
        self.check_can_block()

        wake_ups: queue.SimpleQueue[None] = queue.SimpleQueue()
        call = BackgroundCall[Result](self.loop, wake_ups)
        try:
            call.start(work)
            wait_interruptibly(wake_ups)
        except BaseException:  # such as KeyboardInterrupt
            call.cancel()
            raise
        return call.result()


class BlockingClient(Generic[Client_co]):
    """The base class for blocking wrappers around an asyncio client."""

    def __init__(self, client: Client_co) -> None:
        self._client = client
        self._caller = Caller()


def waiting(
    method: Callable[Concatenate[Client, P], Awaitable[Result]],
) -> Callable[Concatenate[BlockingClient[Client], P], Result]:
    """Wrap a coroutine method in a blocking method that waits for its result."""

    @wraps(method)
    def call(self: BlockingClient[Client], /, *args: P.args, **kwargs: P.kwargs) -> Result:
        return self._caller.run(lambda: method(self._client, *args, **kwargs))

    return call


def plain(
    method: Callable[Concatenate[Client, P], Result],
) -> Callable[Concatenate[BlockingClient[Client], P], Result]:
    """Wrap a synchronous method so that it can be called safely from any thread."""

    @wraps(method)
    def call(self: BlockingClient[Client], /, *args: P.args, **kwargs: P.kwargs) -> Result:
        async def work() -> Result:
            return method(self._client, *args, **kwargs)

        return self._caller.run(work)

    return call
