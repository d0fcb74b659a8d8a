"""Reads messages from an HL7 v2 file, with or without batch segments."""

import os
from collections.abc import Iterator
from typing import Final

from ottla.connect.connectors.folder.reader import ParsedRange
from ottla.schemas.hl7.batches import PADDING, boundaries, count_error, is_envelope, parse_single
from ottla.schemas.hl7.errors import Hl7Error

_BOUNDARY_BYTES_MAX: Final = 20
_BLOCK_BYTES: Final = 4096
_TOO_LONG: Final = "This is part of a message that is longer than record.max.bytes."


class Hl7Reader:
    """Reads one HL7 file. A message ends at the next MSH, at a trailer, or at the end of a finished file."""

    def __init__(self, descriptor: int, *, encoding: str, overrides: bool, record_bytes_max: int) -> None:
        self._descriptor = descriptor
        self.encoding = encoding
        self._bytes_max = record_bytes_max
        self._overrides = overrides

    def read(self, position: int, *, is_in_line: bool, is_finished: bool) -> Iterator[ParsedRange]:
        """Yield the ranges that start at or after `position`, each with a `Message` as its value."""
        data = os.pread(self._descriptor, self._bytes_max, position)
        is_full = len(data) == self._bytes_max
        is_last = is_finished and not is_full
        ends = boundaries(data + b"\r" * is_last)

        if is_full and not ends:
            yield ParsedRange(data[:-_BOUNDARY_BYTES_MAX], rejection=_TOO_LONG, is_in_line=True)
            return

        if is_last and data:
            ends.append(len(data))

        for start, end in zip([0, *ends], ends, strict=False):
            raw = data[start:end]
            if is_in_line and not start:
                yield ParsedRange(raw, rejection=_TOO_LONG)
            elif is_envelope(raw):
                error = count_error(raw, self._starts_before(position + start))
                yield ParsedRange(raw, rejection=str(error) if error else None)
            else:
                yield self._parse(raw)

    def has_open_record(self, position: int) -> bool:
        """Return whether the bytes that `read` has left at `position` begin a message."""
        return not is_envelope(os.pread(self._descriptor, self._bytes_max, position))

    def _starts_before(self, position: int) -> Iterator[bytes]:
        """Yield the first bytes of each message or batch segment before `position`, nearest first.

        We read the file again, because a task can resume in the middle of a batch.
        """
        for end in range(position - 1, 0, -_BLOCK_BYTES):
            start = max(end - _BLOCK_BYTES, 0)
            data = os.pread(self._descriptor, end - start + _BOUNDARY_BYTES_MAX, start)
            for boundary in reversed(boundaries(data)):
                if start + boundary <= end:
                    yield data[boundary : boundary + _BOUNDARY_BYTES_MAX]
        yield os.pread(self._descriptor, _BOUNDARY_BYTES_MAX, 0)

    def _parse(self, data: bytes) -> ParsedRange:
        message, _, rest = data.rpartition(b"\x1c")  # captured MLLP traffic includes framing bytes
        if not message or rest.strip(PADDING):
            message = data
        if (ctrl_z := message.find(b"\x1a", len(message.rstrip(PADDING)))) >= 0:  # DOS ends files with it
            message = message[:ctrl_z]

        try:
            parsed = parse_single(message.removesuffix(b"\x0b"), self.encoding, overrides=self._overrides)
        except Hl7Error as error:
            return ParsedRange(data, rejection=str(error))
        return ParsedRange(data, parsed)
