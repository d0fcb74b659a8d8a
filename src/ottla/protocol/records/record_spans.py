"""Locates the fields of records without copying them, and decodes record headers.

A format 2 record («Record» in Kafka's protocol guide) consists of a size, attributes, timestamp delta, offset
delta, key, value and headers. Sizes and numbers are encoded as varints.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, final

from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.varints import INVALID_STRUCTURE, read_varint, read_varlong

if TYPE_CHECKING:
    from mypy_extensions import i64


@final
class RecordSpan:
    """The positions of a record and its fields within a batch's uncompressed data.

    `start` points at the record's size, `body` at the data after the size, and `end` at the next record.
    `key_size` and `value_size` are negative if the key or value is null.
    """

    def __init__(self, data: bytes, start: i64) -> None:
        """Read the record at `start`, apart from its headers. Raises InvalidRecord or IndexError."""
        self.start: i64 = 0  # compiled code is faster if it knows that every attribute is set
        self.body: i64 = 0
        self.end: i64 = 0
        self.timestamp_delta: i64 = 0
        self.offset_delta: i64 = 0
        self.key_size: i64 = 0
        self.key: i64 = 0
        self.value_size: i64 = 0
        self.value: i64 = 0
        self.headers: i64 = 0
        self.move_to(data, start)

    def move_to(self, data: bytes, start: i64) -> None:
        """Move this span to the record at `start`, which is faster than creating a new span.

        Raises InvalidRecord or IndexError.
        """
        size, body = read_varint(data, start)
        if size < 0 or body + size > len(data):
            raise InvalidRecord(
                f"Invalid record size: expected {size} bytes in record payload, but instead the buffer has "
                f"only {len(data) - body} remaining bytes."
            )

        self.start = start
        self.body = body
        self.end = body + size
        self.timestamp_delta, at = read_varlong(data, body + 1)  # skip the unused attributes byte
        self.offset_delta, at = read_varint(data, at)
        self.key_size, self.key = read_varint(data, at)
        self.value_size, self.value = read_varint(data, _after(self.key, self.key_size))
        self.headers = _after(self.value, self.value_size)
        if self.headers >= self.end:
            raise InvalidRecord(INVALID_STRUCTURE)

    def key_in(self, data: bytes) -> bytes | None:
        return None if self.key_size < 0 else data[self.key : self.key + self.key_size]

    def value_in(self, data: bytes) -> bytes | None:
        return None if self.value_size < 0 else data[self.value : self.headers]

    def has_headers(self, data: bytes) -> bool:
        """Return whether anything follows the value, other than a header count of 0."""
        return data[self.headers] != 0 or self.headers + 1 != self.end


def read_spans(data: bytes, at: i64, count: i64) -> list[RecordSpan]:
    """Return the spans of `count` records, starting at `at`. Raises InvalidRecord or IndexError."""
    spans = []
    for _ in range(count):
        span = RecordSpan(data, at)
        spans.append(span)
        at = span.end
    return spans


def count_headers(data: bytes, found: list[RecordSpan]) -> int:
    """Return how many headers these records claim to have. Raises InvalidRecord."""
    return sum(max(_header_varint(data, span.headers, span.end)[0], 0) for span in found)


def read_headers(data: bytes, span: RecordSpan) -> tuple[tuple[str, bytes | None], ...]:
    """Decode a record's headers. Raises InvalidRecord."""
    end = span.end
    headers: list[tuple[str, bytes | None]] = []
    count, position = _header_varint(data, span.headers, end)
    if count < 0:
        raise InvalidRecord(f"Found invalid number of record headers {count}")
    if count > end - position:
        raise InvalidRecord(
            f"Found invalid number of record headers. {count} is larger than the remaining size of the buffer"
        )

    for _ in range(count):
        key_size, key = _header_varint(data, position, end)
        if key_size < 0:
            raise InvalidRecord(f"Invalid negative header key size {key_size}")
        value_size, value = _header_varint(data, key + key_size, end)
        position = value + max(value_size, 0)
        if position > end:
            raise InvalidRecord(INVALID_STRUCTURE)
        name = data[key : key + key_size].decode(errors="replace")
        headers.append((name, None if value_size < 0 else data[value:position]))

    if position != end:
        raise InvalidRecord(
            f"Invalid record size: expected to read {end - span.body} bytes in record payload, "
            f"but instead read {position - span.body}"
        )
    return tuple(headers)


def _header_varint(data: bytes, at: int, end: int) -> tuple[int, int]:
    if at < end:
        try:
            return read_varint(data, at)
        except IndexError:
            pass
    raise InvalidRecord(INVALID_STRUCTURE)


def _after(at: i64, size: i64) -> i64:
    return at + size if size > 0 else at
