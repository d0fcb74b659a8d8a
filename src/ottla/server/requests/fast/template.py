"""Templates for response frames that differ only in a few numbers.

A single `Struct` call writes the whole frame. Assigning to a memoryview slice for each number costs two to
five times as much.
"""

from struct import Struct

CORRELATION_AT = 4
AFTER_CORRELATION = 8
_NUMBERS = Struct(">qqq")
MARKED = (0x0102030405060708, 0x1112131415161718, 0x2122232425262728)
"""Placeholders for three consecutive numbers in a response."""


class ResponseTemplate:
    """A response frame in which the correlation id and the `MARKED` numbers are filled in each time."""

    __slots__ = ("_after", "_before", "_pack", "_size")

    def __init__(self, frame: bytes | bytearray) -> None:
        """`frame` must include its size prefix."""
        start = frame.index(_NUMBERS.pack(*MARKED))
        end = start + _NUMBERS.size
        self._before = bytes(frame[AFTER_CORRELATION:start])
        self._after = bytes(frame[end:])
        self._pack = Struct(f">i4s{len(self._before)}sqqq{len(self._after)}s").pack
        self._size = len(frame) - 4

    def set_before_numbers(self, data: bytes) -> None:
        """Overwrite the bytes that come directly before the numbers."""
        self._before = self._before[: -len(data)] + data

    def filled(self, correlation: bytes, first: int, second: int, third: int) -> bytes:
        """Return the frame with the correlation id and the three numbers filled in."""
        return self._pack(self._size, correlation, self._before, first, second, third, self._after)
