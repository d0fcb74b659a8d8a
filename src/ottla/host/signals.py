"""Signal handlers and interruptible waits. On Windows, Ctrl-C is the only signal that can be sent."""

import asyncio
import faulthandler
import signal
import threading
from collections.abc import Callable
from contextlib import suppress
from queue import Empty, SimpleQueue
from typing import Final

from ottla.host.windows import IS_WINDOWS

_SIGNAL_CHECK_S: Final = 0.1 if IS_WINDOWS else None
"""How often to wake up on Windows, where a signal doesn't interrupt a thread that is waiting for a lock."""
_STANDARD_ERROR: Final = 2


def stop_signals() -> list[signal.Signals]:
    """Return SIGTERM and SIGINT, plus SIGHUP if it exists and `nohup` hasn't disabled it."""
    if IS_WINDOWS or signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        return [signal.SIGTERM, signal.SIGINT]
    return [signal.SIGTERM, signal.SIGINT, signal.SIGHUP]


def add_signal_handler(number: signal.Signals, handler: Callable[[], object]) -> None:
    """Call `handler` on the running loop whenever the signal arrives."""
    loop = asyncio.get_running_loop()
    if IS_WINDOWS:
        signal.signal(number, lambda *_: _call_unless_closed(loop, handler))
    else:
        loop.add_signal_handler(number, handler)


def remove_signal_handler(number: signal.Signals) -> None:
    """Undo `add_signal_handler`."""
    if IS_WINDOWS:
        signal.signal(number, signal.SIG_DFL)
    else:
        asyncio.get_running_loop().remove_signal_handler(number)


def dump_stacks_on_sigquit() -> None:
    """Make `kill -3` print every thread's stack to standard error and continue, like a JVM's thread dump.

    Call this only from a server's entry point. A library must leave signals to its application.
    """
    if not IS_WINDOWS:
        # `faulthandler.register` would read the stacks while other threads change them, which can crash the
        # process. A Python handler holds the GIL.
        signal.signal(signal.SIGQUIT, lambda *_: faulthandler.dump_traceback(_STANDARD_ERROR))


def on_parent_exit(handler: Callable[[], object]) -> None:
    """In a `multiprocessing` child, call `handler` on the running loop when the parent exits."""
    from multiprocessing import parent_process  # imported lazily, as nodes don't need it

    loop = asyncio.get_running_loop()
    parent = parent_process()
    if parent is None:
        return

    def watch() -> None:
        parent.join()
        _call_unless_closed(loop, handler)

    if IS_WINDOWS:
        threading.Thread(target=watch, daemon=True).start()
    else:
        loop.add_reader(parent.sentinel, handler)


def wait_interruptibly(wake_ups: SimpleQueue[None]) -> None:
    """Wait for an item from the queue, while letting signal handlers run and raise KeyboardInterrupt."""
    while True:
        try:
            return wake_ups.get(timeout=_SIGNAL_CHECK_S)
        except Empty:
            continue


def new_background_loop() -> asyncio.AbstractEventLoop:
    """Create a loop for another thread, without letting it steal the main loop's signals on Windows."""
    if not IS_WINDOWS or threading.current_thread() is not threading.main_thread():
        return asyncio.new_event_loop()

    wake_up_socket = signal.set_wakeup_fd(-1)
    try:
        return asyncio.new_event_loop()
    finally:
        signal.set_wakeup_fd(wake_up_socket)


def _call_unless_closed(loop: asyncio.AbstractEventLoop, handler: Callable[[], object]) -> None:
    with suppress(RuntimeError):  # the loop is closed, so `handler` has nothing left to stop
        loop.call_soon_threadsafe(handler)
