"""Response frames that differ only in a few numbers.

One call of `Struct` writes the whole frame. Slicing and assigning a memoryview costs two to five times as
much for each number.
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
        """`frame` starts with its size."""
        at = frame.index(_NUMBERS.pack(*MARKED))
        end = at + _NUMBERS.size
        self._before = bytes(frame[AFTER_CORRELATION:at])
        self._after = bytes(frame[end:])
        self._pack = Struct(f">i4s{len(self._before)}sqqq{len(self._after)}s").pack
        self._size = len(frame) - 4

    def set_before_numbers(self, data: bytes) -> None:
        """Overwrite the bytes that come directly before the numbers."""
        self._before = self._before[: -len(data)] + data

    def filled(self, correlation: bytes, first: int, second: int, third: int) -> bytes:
        """Return the frame with these numbers."""
        return self._pack(self._size, correlation, self._before, first, second, third, self._after)
