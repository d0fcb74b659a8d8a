"""Graceful shutdown: lets a service finish its current work when it receives a signal."""

import asyncio
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Any

_SIGNALS = (signal.SIGINT, signal.SIGTERM)
_stops: list[Callable[[], Any]] = []
"""The stop function of each running service. All services share the process's signal handlers."""
_earlier_handlers: dict[int, Any] = {}
"""The handlers that were installed before the first service started, by signal number."""


@contextmanager
def handle_stop_signals(stop: Callable[[], Any], loop: asyncio.AbstractEventLoop) -> Iterator[None]:
    """On SIGINT or SIGTERM, call `stop` in `loop` instead of exiting. Works only in the main thread.

    A second signal terminates the process immediately, which is useful if the current work is taking too
    long.
    """
    if threading.current_thread() is not threading.main_thread():
        yield
        return

    stop_in_loop = partial(loop.call_soon_threadsafe, stop)
    _stops.append(stop_in_loop)
    if len(_stops) == 1:
        for number in _SIGNALS:
            _earlier_handlers[number] = signal.getsignal(number)
            signal.signal(number, _stop_all)

    try:
        yield
    finally:
        _stops.remove(stop_in_loop)
        if not _stops:
            for number in _SIGNALS:
                signal.signal(number, _earlier_handlers[number])


def _stop_all(number: int, _: object) -> None:
    signal.signal(number, _earlier_handlers[number])
    for stop in _stops:
        stop()
