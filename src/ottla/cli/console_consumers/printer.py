"""Prints records for both console consumers."""

import asyncio
import os
import signal
import sys
from collections.abc import Coroutine
from contextlib import suppress
from typing import Final

from ottla.cli.console_consumers.formatters import Formatter
from ottla.cli.java.exceptions import ToolExit
from ottla.client.core.consumer.record import RawRecord
from ottla.host.signals import add_signal_handler

_POLL_RECORDS: Final = 500
"""The default value of `max.poll.records`."""
_TERMINATED: Final = 128 + signal.SIGTERM


class Printer:
    """Prints records to standard output, and counts them."""

    def __init__(self, formatter: Formatter) -> None:
        sys.stdout.flush()
        self._formatter = formatter
        self._out = sys.stdout.buffer
        self._count = 0

    def wanted(self, max_messages: int) -> int:
        """Return how many records to read next. `max_messages` is the total limit, or -1 for no limit."""
        return _POLL_RECORDS if max_messages == -1 else min(_POLL_RECORDS, max(max_messages - self._count, 0))

    def print(self, record: RawRecord) -> bool:
        """Print a record, returning False if standard output has been closed.

        Any JavaException raised by the formatter is passed on.
        """
        self._count += 1
        try:
            self._out.write(self._formatter(record))
        except BrokenPipeError:
            _handle_closed_output()
            return False
        return True

    def flush(self) -> None:
        """Flush the printed records, exiting if standard output has been closed."""
        try:
            self._out.flush()
        except BrokenPipeError:
            _handle_closed_output()
            raise ToolExit(0) from None

    def report(self, *, with_event: bool) -> None:
        """Print the final record count and, if `with_event` is true, the event for system tests."""
        sys.stdout.flush()
        sys.stderr.write(f"Processed a total of {self._count} messages\n")
        if with_event:
            sys.stdout.write("shutdown_complete\n")


def _handle_closed_output() -> None:
    sys.stderr.write("Unable to write to standard out, closing consumer.\n")
    os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())


def run_until_terminated(work: Coroutine[None, None, None]) -> int:
    """Run `work` until it finishes or the process receives SIGTERM, and return the exit code."""

    async def run() -> int:
        task = asyncio.ensure_future(work)
        terminated = asyncio.Event()

        def terminate() -> None:
            terminated.set()
            task.cancel()

        add_signal_handler(signal.SIGTERM, terminate)
        with suppress(asyncio.CancelledError):
            await task
        return _TERMINATED if terminated.is_set() else 0

    return asyncio.run(run())
