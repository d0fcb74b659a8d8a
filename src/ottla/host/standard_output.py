"""Handles a command's standard output when it is redirected to a file or a pipe."""

import errno
import io
import os
import sys
from contextlib import suppress
from typing import Any, TextIO

from ottla.host.windows import IS_WINDOWS


def prepare_output() -> None:
    """Use UTF-8 for files and pipes, since Windows defaults like cp1252 can't encode most characters.

    Consoles already accept every character. PYTHONIOENCODING can still be used to select another encoding.
    """
    if not IS_WINDOWS or sys.stdout is not sys.__stdout__ or sys.stdout is None:
        return

    for stream in (sys.stdout, sys.stderr):
        if isinstance(stream, io.TextIOWrapper) and not os.environ.get("PYTHONIOENCODING"):
            stream.reconfigure(encoding="utf-8", errors="backslashreplace")

    if not sys.stdout.isatty():
        sys.stdout.flush()
        output = io.BufferedWriter(_Output(sys.stdout.fileno(), "w", closefd=False))
        sys.stdout = io.TextIOWrapper(output, sys.stdout.encoding, sys.stdout.errors, line_buffering=True)


def unbuffered_output() -> TextIO:
    """Return an unbuffered standard output. A failed write raises OSError, and its text is discarded.

    A buffer would keep the unwritten text, and the flush before a fork or at exit would then fail too.
    """
    if sys.stdout is not sys.__stdout__ or sys.stdout is None:
        return sys.stdout
    output = _CompleteWrites(sys.stdout.fileno(), "w", closefd=False)
    return io.TextIOWrapper(output, sys.stdout.encoding, sys.stdout.errors, write_through=True)


def write_or_drop(text: str) -> None:
    """Write a server message, ignoring a full disk or a closed pipe (as in `ottla start | head`)."""
    with suppress(OSError):
        unbuffered_output().write(text)


class _CompleteWrites(io.FileIO):
    """Resumes after a short write, which can happen if a signal arrives while the pipe is full."""

    def write(self, data: Any, /) -> int:
        written = 0
        while written < len(data):
            written += os.write(self.fileno(), data[written:])
        return written


class _Output(io.FileIO):
    """Raises BrokenPipeError if the reader has closed the pipe, which Windows reports as EINVAL."""

    def write(self, data: Any, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno == errno.EINVAL:
                raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE)) from None
            raise
