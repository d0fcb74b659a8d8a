"""A pseudo-terminal that records what programs print."""

import os
import pty
import re
from contextlib import suppress
from threading import Thread

_CONTROL = re.compile(r"\x1b\[[\d;?]*[mhlAK]|\r")
_ERASED = re.compile(r"(?<![^\r\n])[^\r\n]*\r+ +\r(?!\n)")
"""A progress line that the program has overwritten with spaces."""


class PageMismatch(AssertionError):
    """A block failed or printed something else than the page shows."""


class Screen:
    """A pseudo-terminal. Start a shell with the file descriptor `output_file`, then close it."""

    def __init__(self) -> None:
        self._terminal, self.output_file = pty.openpty()
        self._received = bytearray()
        Thread(target=self._read, daemon=True).start()

    def output(self) -> str:
        """Return everything printed so far, without colours and erased lines."""
        return _CONTROL.sub("", _ERASED.sub("", self._received.decode(errors="replace")))

    def press(self, keys: str) -> None:
        os.write(self._terminal, keys.encode())

    def _read(self) -> None:
        """Read until the last process with this terminal has ended."""
        with suppress(OSError):
            while read := os.read(self._terminal, 65536):
                self._received += read
        os.close(self._terminal)


def is_printed(line: str, output: str) -> bool:
    """Return whether the output has this line. Spacing is ignored, and `…` matches any text."""
    pattern = r"\s+".join(re.escape(word).replace("…", ".*") for word in line.split())
    return re.search(rf"^\s*{pattern}\s*$", output, re.MULTILINE) is not None
