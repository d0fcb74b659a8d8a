"""Decodes the records of a batch.

A record in format 2 («Record» in Kafka's protocol guide) has a size, attributes, timestamp delta, offset
delta, key, value and headers. Sizes and numbers are varints. Any inconsistency raises InvalidRecord with
Kafka's message.
"""

from collections.abc import Generator, Iterator
from typing import NamedTuple

from ottla.protocol.ports import Buffer
from ottla.protocol.records.batch import (
    HEADER_SIZE,
    LOG_APPEND_TIME_FLAG,
    MAGIC,
    BatchHeader,
)
from ottla.protocol.records.compression import codec_of, decompress
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.legacy import converted_records
from ottla.protocol.records.work import Allowance

Header = tuple[str, bytes | None]
_new = tuple.__new__  # takes half the time of `RecordSpan(…)`


class Record(NamedTuple):
    """A record. `timestamp` is wall-clock time in ms. A record without a value is a tombstone."""

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: tuple[Header, ...] = ()


class RecordSpan(NamedTuple):
    """Positions of a record and its parts in the uncompressed data of its batch.

    `start` is the position of the size, `body` that of the data after the size, and `end` that of the next
    record. `key_size` and `value_size` are -1 for null.
    """

    start: int
    body: int
    end: int
    timestamp_delta: int
    offset_delta: int
    key: int
    key_size: int
    value: int
    value_size: int


def record_bytes(
    buffer: Buffer, position: int, header: BatchHeader, allowance: Allowance | None = None
) -> bytes:
    """Return the uncompressed records of the batch at `position`. `allowance` also pays for their `spans`.

    Raises InvalidRecord, UnsupportedCompression and TooMuchWork.
    """
    if allowance is not None:
        allowance.spend(max(header.record_count, 0))
    if header.magic != MAGIC:
        return converted_records(buffer, position, allowance)
    section = memoryview(buffer)[position + HEADER_SIZE : position + header.size]
    return bytes(decompress(codec_of(header.attributes), section, allowance))


def spans(data: bytes, count: int, *, checks_headers: bool = True) -> Iterator[RecordSpan]:
    """Find `count` records without copying keys and values. Raises InvalidRecord unless they fill `data`.

    Without `checks_headers` the cost depends only on `count`.
    """
    if count < 0:
        raise InvalidRecord(f"Found invalid record count {count} in magic v{MAGIC} batch")
    try:
        end = yield from _spans(data, count, checks_headers)
    except IndexError:
        raise InvalidRecord("Incorrect declared batch size, premature EOF reached") from None
    if count and end != len(data):
        raise InvalidRecord("Incorrect declared batch size, records still remaining in file")


def _spans(data: bytes, count: int, checks_headers: bool) -> Generator[RecordSpan, None, int]:
    # Compaction calls this for every record, so varints of one byte (and sizes of two) are decoded inline.
    at = 0
    for _ in range(count):
        start = at
        byte = data[at]
        if byte < 0x80:
            size, body = (byte >> 1) ^ -(byte & 1), at + 1
        elif not byte & 1 and (more := data[at + 1]) < 0x80:
            size, body = (byte & 0x7F | more << 7) >> 1, at + 2
        else:
            size, body = read_varint(data, at)
        end = body + size
        if size < 0 or end > len(data):
            raise _wrong_size(data, body, size)
        byte, at = data[body + 1], body + 2
        timestamp_delta = (byte >> 1) ^ -(byte & 1)
        if byte >= 0x80:
            timestamp_delta, at = read_varlong(data, body + 1)
        byte = data[at]
        offset_delta, at = ((byte >> 1) ^ -(byte & 1), at + 1) if byte < 0x80 else read_varint(data, at)
        byte = data[at]
        key_size, key = ((byte >> 1) ^ -(byte & 1), at + 1) if byte < 0x80 else read_varint(data, at)
        at = key + key_size if key_size > 0 else key
        byte = data[at]
        if byte < 0x80:
            value_size, value = (byte >> 1) ^ -(byte & 1), at + 1
        elif not byte & 1 and (more := data[at + 1]) < 0x80:
            value_size, value = (byte & 0x7F | more << 7) >> 1, at + 2
        else:
            value_size, value = read_varint(data, at)
        at = value + value_size if value_size > 0 else value
        if at >= end:
            raise InvalidRecord("Found invalid record structure")
        if checks_headers and (data[at] or at + 1 != end):
            _check_headers(data, at, body, end)
        at = end
        yield _new(
            RecordSpan,
            (start, body, end, timestamp_delta, offset_delta, key, key_size, value, value_size),
        )
    return at


def records(buffer: Buffer, position: int, header: BatchHeader) -> Iterator[Record]:
    """Decode the records of the batch at `position`.

    With LogAppendTime all have the timestamp of the batch.
    """
    if header.record_count == 0:
        return
    data = record_bytes(buffer, position, header)
    appended_at = header.max_timestamp if header.attributes & LOG_APPEND_TIME_FLAG else None
    for span in spans(data, header.record_count):
        yield Record(
            header.base_offset + span.offset_delta,
            header.base_timestamp + span.timestamp_delta if appended_at is None else appended_at,
            None if span.key_size < 0 else data[span.key : span.key + span.key_size],
            None if span.value_size < 0 else data[span.value : span.value + span.value_size],
            read_headers(data, span.value + max(span.value_size, 0), span.end),
        )


def _wrong_size(data: bytes, body: int, size: int) -> InvalidRecord:
    return InvalidRecord(
        f"Invalid record size: expected {size} bytes in record payload, but instead the buffer has "
        f"only {len(data) - body} remaining bytes."
    )


def _check_headers(data: bytes, at: int, body: int, end: int) -> None:
    """Check that the headers end at `end`, the end of the record."""
    if data[at] == 0:  # most records have no headers
        at += 1
    else:
        for _key, _key_size, value, value_size in _header_spans(data, at, end):
            at = value + max(value_size, 0)
    if at != end:
        raise InvalidRecord(
            f"Invalid record size: expected to read {end - body} bytes in record payload, "
            f"but instead read {at - body}"
        )


def read_headers(data: bytes, at: int, end: int) -> tuple[Header, ...]:
    """Decode the headers from position `at` on. `end` is the end of the record. Raises InvalidRecord."""
    if data[at] == 0:
        return ()
    return tuple(
        (
            data[key : key + key_size].decode(errors="replace"),
            None if value_size < 0 else data[value : value + value_size],
        )
        for key, key_size, value, value_size in _header_spans(data, at, end)
    )


def _header_spans(data: bytes, at: int, end: int) -> Iterator[tuple[int, int, int, int]]:
    """Yield position and size of each header's key, and of its value."""
    count, at = _header_varint(data, at, end)
    if count < 0:
        raise InvalidRecord(f"Found invalid number of record headers {count}")
    if count > end - at:
        raise InvalidRecord(
            f"Found invalid number of record headers. {count} is larger than the remaining size of the buffer"
        )
    for _ in range(count):
        key_size, key = _header_varint(data, at, end)
        if key_size < 0:
            raise InvalidRecord(f"Invalid negative header key size {key_size}")
        value_size, value = _header_varint(data, key + key_size, end)
        at = value + max(value_size, 0)
        if at > end:
            raise InvalidRecord("Found invalid record structure")
        yield key, key_size, value, value_size


def _header_varint(data: bytes, at: int, end: int) -> tuple[int, int]:
    if at >= end:
        raise InvalidRecord("Found invalid record structure")
    return read_varint(data, at)


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    """Decode a signed 32-bit varint. Return the value and the position after it."""
    byte = data[at]
    if byte < 0x80:
        return (byte >> 1) ^ -(byte & 1), at + 1
    return _long(data, at, 5, 0xFFFFFFFF)


def read_varlong(data: bytes, at: int) -> tuple[int, int]:
    """Decode a signed 64-bit varint. Return the value and the position after it."""
    byte = data[at]
    if byte < 0x80:
        return (byte >> 1) ^ -(byte & 1), at + 1
    return _long(data, at, 10, 0xFFFFFFFFFFFFFFFF)


def _long(data: bytes, at: int, bytes_max: int, value_max: int) -> tuple[int, int]:
    value = 0
    for place in range(bytes_max):
        byte = data[at + place]
        value |= (byte & 0x7F) << (7 * place)
        if byte < 0x80 and value <= value_max:
            return (value >> 1) ^ -(value & 1), at + place + 1
    raise InvalidRecord("Found invalid record structure")
