"""Lets the redirected output of a command behave on Windows as it does on Unix."""

import errno
import io
import os
import sys
from typing import Any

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


class _Output(io.FileIO):
    """Raises BrokenPipeError if the reader has closed the pipe. Windows reports an invalid argument."""

    def write(self, data: Any, /) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if error.errno == errno.EINVAL:
                raise BrokenPipeError(errno.EPIPE, os.strerror(errno.EPIPE)) from None
            raise
