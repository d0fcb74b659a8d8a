"""The standard output of a command, when it is redirected to a file or a pipe."""

import errno
import io
import os
import sys
from contextlib import suppress
from typing import Any, TextIO

from ottla.host.windows import IS_WINDOWS


def prepare_output() -> None:
    """Write UTF-8 to files and pipes. Windows' default, such as cp1252, lacks most characters.

    A console already accepts all characters. PYTHONIOENCODING still selects another encoding.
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
    """Return the standard output without a buffer. A failed write raises OSError, and its text is lost.

    A buffer keeps what it could not write, so that the flush before a fork or at the exit fails too.
    """
    if sys.stdout is not sys.__stdout__ or sys.stdout is None:
        return sys.stdout
    output = _CompleteWrites(sys.stdout.fileno(), "w", closefd=False)
    return io.TextIOWrapper(output, sys.stdout.encoding, sys.stdout.errors, write_through=True)


def write_or_drop(text: str) -> None:
    """Write a server's message. A full disk, or a closed pipe as in `ottla start | head`, is no error."""
    with suppress(OSError):
        unbuffered_output().write(text)


class _CompleteWrites(io.FileIO):
    """Continues after a short write, as when a signal arrives while the pipe is full."""

    def write(self, data: Any, /) -> int:
        written = 0
        while written < len(data):
            written += os.write(self.fileno(), data[written:])
        return written


class _Output(io.FileIO):
    """Raises BrokenPipeError if the reader has closed the pipe. Windows reports an invalid argument."""

    def write(self, data: Any, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno == errno.EINVAL:
                raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE)) from None
            raise
