"""Ends the process after a consumer has failed, so that the service is restarted."""

import logging
import os
import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager

_spared_pids: list[int] = []
"""The ids of test runners. A forked child inherits this list, but it has another id, so it still exits."""


@contextmanager
def spare_this_process() -> Iterator[None]:
    """Make `end_process` do nothing in this process, so that a test runner lives to report the error."""
    _spared_pids.append(os.getpid())
    try:
        yield
    finally:
        _spared_pids.pop()


def end_process() -> None:
    """Start a graceful shutdown if the process handles SIGTERM. Otherwise, exit at once with code 1."""
    if os.getpid() in _spared_pids:
        return

    # A signal without a handler isn't reliable: Linux ignores it in a container's process 1.
    if signal.getsignal(signal.SIGTERM) in (signal.SIG_DFL, signal.SIG_IGN):
        logging.shutdown()
        os._exit(1)

    if sys.platform == "win32":
        signal.raise_signal(signal.SIGTERM)  # `os.kill` would skip the handler
    else:
        os.kill(os.getpid(), signal.SIGTERM)  # `raise_signal` wouldn't wake a blocked main thread
