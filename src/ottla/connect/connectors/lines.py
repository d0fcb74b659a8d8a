"""Line splitting for files that may still be growing."""

import re
from typing import Final

_WIDE_LINE: Final = {
    "utf-16-le": re.compile(rb"(?:..)*?(?:\r\0\n\0|\n\0|\r\0(?=..))", re.DOTALL),
    "utf-16-be": re.compile(rb"(?:..)*?(?:\0\r\0\n|\0\n|\0\r(?=..))", re.DOTALL),
}
PADDING: Final = b"\0\0"
"""The start of a run of NUL bytes, which counts as padding.

A crash can leave such a run in a file, and so can a writer whose file was truncated.
"""


def padding_size(data: bytes, encoding: str = "utf-8") -> int:
    """Return the number of NUL padding bytes at the start of `data`."""
    if not data.startswith(PADDING):
        return 0

    size = len(data) - len(data.lstrip(b"\0"))
    if size == len(data):  # Leave enough NULs for the next read to recognize the rest of the run
        size -= len(PADDING)
    return size - size % 2 if encoding in _WIDE_LINE else size


def complete_lines(data: bytes, encoding: str = "utf-8") -> list[bytes]:
    r"""Return the complete lines in `data`, each with its trailing `\n`, `\r\n` or `\r`.

    A `\r` at the very end of `data` doesn't complete a line yet, because a `\n` may follow.
    """
    if encoding not in _WIDE_LINE:
        lines = data.splitlines(keepends=True)
        return lines if data.endswith(b"\n") else lines[:-1]

    lines = []
    position = 0
    while match := _WIDE_LINE[encoding].match(data, position):
        lines.append(match[0])
        position = match.end()
    return lines
