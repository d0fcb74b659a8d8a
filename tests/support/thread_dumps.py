"""Ask a server process for a thread dump."""

import os
import signal
from collections.abc import Callable

from tests.support.waiting import wait_until

_COMPLETE = "Current thread 0x"
_INTERRUPTED = "<freed thread state>"
"""CPython ends a dump early with this line if a thread is just starting or exiting."""


def expect_thread_dump(pid: int, read_output: Callable[[], str]) -> None:
    """Send SIGQUIT, and wait for the main thread's stack. Ask again only if CPython ends the dump early."""

    def attempt() -> bool:
        start = len(read_output())
        os.kill(pid, signal.SIGQUIT)
        wait_until(
            lambda: any(text in read_output()[start:] for text in (_COMPLETE, _INTERRUPTED)),
            "a thread dump",
            details=read_output,
        )
        return _COMPLETE in read_output()[start:]

    wait_until(attempt, "a complete thread dump", details=read_output)
