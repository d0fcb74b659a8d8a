"""Decodes the records in a batch. Any inconsistency raises InvalidRecord with Kafka's message."""

from collections.abc import Callable, Iterator
from itertools import chain
from typing import NamedTuple, TypeVar

from ottla.protocol.records.batch import (
    HEADER_SIZE,
    LOG_APPEND_TIME_FLAG,
    MAGIC,
    BatchHeader,
)
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.compression import codec_of, decompress
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.legacy import converted_records
from ottla.protocol.records.record_spans import RecordSpan, read_headers, read_spans
from ottla.protocol.records.work import WorkBudget

T = TypeVar("T")
Header = tuple[str, bytes | None]
_AT_ONCE = 500
"""How many records to read per call into compiled code, since no other thread can run during such a call."""


class Record(NamedTuple):
    """A record. `timestamp` is wall-clock time in ms. A record without a value is a tombstone."""

    offset: int
    timestamp: int
    key: bytes | None
    value: bytes | None
    headers: tuple[Header, ...] = ()


def record_bytes(
    buffer: Buffer, position: int, header: BatchHeader, allowance: WorkBudget | None = None
) -> bytes:
    """Return the uncompressed records of the batch at `position`.

    The cost of calling `find_spans` on the result is charged to `allowance` up front.

    Raises InvalidRecord, UnsupportedCompression or WorkBudgetExceeded.
    """
    if allowance is not None:
        allowance.spend(max(header.record_count, 0))

    if header.magic != MAGIC:
        return converted_records(buffer, position, allowance)
    section = memoryview(buffer)[position + HEADER_SIZE : position + header.size]
    return bytes(decompress(codec_of(header.attributes), section, allowance))


def find_spans(data: bytes, count: int) -> Iterator[RecordSpan]:
    """Find `count` records, without reading their headers.

    Raises InvalidRecord if the records don't exactly fill `data`.
    """
    return chain.from_iterable(iter_span_chunks(data, count))


def iter_span_chunks(data: bytes, count: int) -> Iterator[list[RecordSpan]]:
    """Like `find_spans`, but yield lists of a few hundred spans at a time."""

    def read(at: int, count: int) -> tuple[list[RecordSpan], int]:
        found = read_spans(data, at, count)
        return found, found[-1].end

    return read_in_chunks(read, count, len(data))


def read_in_chunks(
    read: Callable[[int, int], tuple[list[T], int]], count: int, size: int
) -> Iterator[list[T]]:
    """Yield `count` records, a few hundred at a time.

    `read` takes a position and a count, and returns those records and the position after them.

    Raises InvalidRecord if the records don't exactly fill `size` bytes.
    """
    if count < 0:
        raise InvalidRecord(f"Found invalid record count {count} in magic v{MAGIC} batch")

    position = 0
    while count:
        try:
            chunk, position = read(position, min(count, _AT_ONCE))
        except IndexError:
            raise InvalidRecord("Incorrect declared batch size, premature EOF reached") from None
        count -= len(chunk)
        if not count and position != size:
            raise InvalidRecord("Incorrect declared batch size, records still remaining in file")
        yield chunk


def records(buffer: Buffer, position: int, header: BatchHeader) -> Iterator[Record]:
    """Decode the records of the batch at `position`.

    With LogAppendTime, every record takes the batch's timestamp.
    """
    if header.record_count == 0:
        return

    data = record_bytes(buffer, position, header)
    appended_at = header.max_timestamp if header.attributes & LOG_APPEND_TIME_FLAG else None
    for span in find_spans(data, header.record_count):
        yield Record(
            header.base_offset + span.offset_delta,
            header.base_timestamp + span.timestamp_delta if appended_at is None else appended_at,
            span.key_in(data),
            span.value_in(data),
            read_headers(data, span) if span.has_headers(data) else (),
        )
