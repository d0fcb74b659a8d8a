"""Makes the blocking clients work under gevent and eventlet.

These libraries turn the loop's thread into a greenlet, but asyncio tracks only one running loop per OS
thread. Every other greenlet would then appear to be running inside our loop, and Django would reject its
database calls.

With `gunicorn --preload`, the standard library is monkey-patched after the client is created. Because an
unpatched queue would block all greenlets, the clients don't look up the queue and thread classes until first
use.
"""

import asyncio
import queue
import sys
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class LazyQueue(Generic[T]):
    """A descriptor that creates a queue on first use. Unlike `cached_property`, it is thread-safe."""

    def __set_name__(self, owner: type, name: str) -> None:
        self._name = name

    def __get__(self, instance: object, owner: type) -> "queue.SimpleQueue[T]":
        created: queue.SimpleQueue[T] = queue.SimpleQueue()
        if instance is not None:  # `inspect` also reads the attribute on the class itself
            created = vars(instance).setdefault(self._name, created)
        return created


def confine_to_greenlet(loop: asyncio.AbstractEventLoop) -> None:
    """If the caller runs in a greenlet, make `loop` the running loop only while that greenlet is active."""
    greenlet = sys.modules.get("greenlet")
    if greenlet is None or (own := greenlet.getcurrent()).parent is None:
        return
    # Despite the underscores, asyncio exports these two functions for event loop implementations.
    get_running = asyncio._get_running_loop  # noqa: SLF001
    set_running = asyncio._set_running_loop  # noqa: SLF001

    application_loop = get_running()
    set_running(None)

    def on_switch(event: str, switch: tuple[Any, Any]) -> None:
        nonlocal application_loop
        origin, target = switch
        if origin is own:
            set_running(application_loop)
        if target is own:
            application_loop = get_running()
            set_running(loop)
        if previous is not None:
            previous(event, switch)

    previous = greenlet.settrace(on_switch)
