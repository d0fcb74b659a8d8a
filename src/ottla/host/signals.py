"""Signal handlers and interruptible waits. Of all signals, a process on Windows can only be sent Ctrl-C."""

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
"""On Windows, a signal does not interrupt a thread that waits for a lock."""
_STANDARD_ERROR: Final = 2


def stop_signals() -> list[signal.Signals]:
    """Return SIGTERM and SIGINT, and SIGHUP if the system has it and `nohup` has not disabled it."""
    if IS_WINDOWS or signal.getsignal(signal.SIGHUP) is signal.SIG_IGN:
        return [signal.SIGTERM, signal.SIGINT]
    return [signal.SIGTERM, signal.SIGINT, signal.SIGHUP]


def add_signal_handler(number: signal.Signals, handler: Callable[[], object]) -> None:
    """Call `handler` on the running loop each time that the signal arrives."""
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
    """In a child of `multiprocessing`, call `handler` on the running loop when the parent has exited."""
    from multiprocessing import parent_process  # a node does not load it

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
    """Wait for an item of the queue. Signal handlers run meanwhile, and can raise KeyboardInterrupt."""
    while True:
        try:
            return wake_ups.get(timeout=_SIGNAL_CHECK_S)
        except Empty:
            continue


def new_background_loop() -> asyncio.AbstractEventLoop:
    """Create a loop for another thread. On Windows, it would take the signals from the main thread's loop."""
    if not IS_WINDOWS or threading.current_thread() is not threading.main_thread():
        return asyncio.new_event_loop()
    wake_up_socket = signal.set_wakeup_fd(-1)
    try:
        return asyncio.new_event_loop()
    finally:
        signal.set_wakeup_fd(wake_up_socket)


def _call_unless_closed(loop: asyncio.AbstractEventLoop, handler: Callable[[], object]) -> None:
    with suppress(RuntimeError):  # the work that `handler` would stop has ended with its loop
        loop.call_soon_threadsafe(handler)
