"""Framing for MLLP, the Minimal Lower Layer Protocol: 0x0B, then the message, then 0x1C 0x0D."""

import re
from typing import Final, NamedTuple

from ottla.schemas.hl7.errors import SEGMENT_SEQUENCE_ERROR, VALUE_TOO_LONG, Hl7Error

COMMIT_ACK: Final = b"\x06"
COMMIT_NAK: Final = b"\x15"
"""In MLLP release 2, a frame with one of these two bytes reports whether the previous frame was stored."""
_START: Final = b"\x0b"
_MARK: Final = re.compile(b"\x0b(?=MSH)|\x1c[\r\n]")
"""Matches frame boundaries.

A 0x0B that isn't followed by MSH is taken to be a word processor's line break. Splitting there would make us
send two rejections for one message.
"""
_MARK_WITHOUT_CR: Final = re.compile(b"\x0b(?=MSH)|\x1c")
_PART_OF_MARK: Final = re.compile(rb"(\x1c|\x0bM?|\x0bMS|)\Z")
_BETWEEN: Final = re.compile(b"[\r\n \t\0\xef\xbb\xbf]*")
"""Matches the filler allowed between frames: whitespace, NULs and the bytes of a byte order mark."""
_NO_START: Final = "The bytes are not an MLLP frame, which starts with 0x0B."
_NO_END: Final = "The frame does not end with 0x1C 0x0D."


class Frame(NamedTuple):
    """The content of an MLLP frame: a complete message, or the first bytes of a malformed message."""

    data: bytes
    error: Hl7Error | None = None
    is_stray: bool = False
    """Whether the sender expects no acknowledgement, as for bytes that arrive between two frames."""


def encode_frame(data: bytes) -> bytes:
    """Wrap a message in a frame. Raises Hl7Error if the message contains a framing byte."""
    if _START in data or _MARK.search(data):
        raise Hl7Error("The message contains a byte that starts or ends an MLLP frame.")
    return b"\x0b%b\x1c\r" % data


class FrameDecoder:
    """Splits a connection's byte stream into frames, truncating any that exceed `bytes_max`."""

    def __init__(self, bytes_max: int, *, needs_cr: bool = True) -> None:
        """Create a decoder.

        If `needs_cr` is false, 0x1C alone ends a frame. Some receivers end their acknowledgements that way.
        """
        self._bytes_max = bytes_max
        self._mark = _MARK if needs_cr else _MARK_WITHOUT_CR
        self._input = bytearray()
        self._body = bytearray()
        self._size: int | None = None
        """The length of the current frame so far. None between frames."""
        self._has_started = False

    @property
    def is_in_frame(self) -> bool:
        return self._size is not None

    def feed(self, data: bytes) -> None:
        self._input += data

    def next_frame(self) -> Frame | None:
        """Return the next frame, or None if it is incomplete. Raises Hl7Error if the data is not MLLP."""
        if self._size is None and not self._start():
            return self._take_stray_bytes()
        assert self._size is not None, "a frame has started"
        if not self._size and self._input.startswith(_START):  # ignore a repeated start byte
            self._input = self._input.lstrip(_START)

        mark = self._mark.search(self._input)
        rest = mark or _PART_OF_MARK.search(self._input, max(len(self._input) - 3, 0))
        assert rest is not None, "the end always matches"
        end = rest.start()
        is_cut = mark is not None and mark[0] == _START

        self._size += end
        self._body += self._input[:end]
        if is_too_long := self._size > self._bytes_max:
            del self._body[self._bytes_max :]
        del self._input[: mark.end() if mark and not is_cut else end]
        if mark is None:
            return None

        data = bytes(self._body)
        self._body = bytearray()
        self._size = None
        if is_too_long:
            return Frame(
                data, Hl7Error(f"The message is larger than {self._bytes_max} bytes.", VALUE_TOO_LONG)
            )
        if is_cut:
            error = Hl7Error(_NO_END, SEGMENT_SEQUENCE_ERROR)
            return Frame(data, error)
        if _START in data:
            return Frame(
                data, Hl7Error("The message contains the byte 0x0B. In a value, write it as \\X0B\\.")
            )
        return Frame(data)

    def rest(self) -> Frame | None:
        """Return the leftover bytes that don't form a complete frame.

        Call this after the connection closes.
        """
        data = bytes(self._body + self._input)
        error = Hl7Error(_NO_END if self.is_in_frame else _NO_START, SEGMENT_SEQUENCE_ERROR)
        return Frame(data, error) if data else None

    def _take_stray_bytes(self) -> Frame | None:
        data = bytes(self._input.partition(_START)[0])
        del self._input[: len(data)]
        return Frame(data, Hl7Error(_NO_START, SEGMENT_SEQUENCE_ERROR), is_stray=True) if data else None

    def _start(self) -> bool:
        blanks = _BETWEEN.match(self._input)
        del self._input[: blanks.end() if blanks else 0]
        if not self._input:
            return False

        if not self._input.startswith(_START):
            if self._has_started:
                return False
            raise Hl7Error(_NO_START, SEGMENT_SEQUENCE_ERROR)

        del self._input[0]
        self._size = 0
        self._has_started = True
        return True
