"""Scans one partition's fetch response for matching records."""

from collections import deque
from collections.abc import Callable
from itertools import islice
from typing import Final, NamedTuple

from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.record import RawRecord
from ottla.overview.records.scanning.cursor import SPAN_MAX, Range
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.wire.messages.fetch_response import PartitionData

_DECODED_BYTES_MAX: Final = 2**23
"""The maximum decoded size of one chunk. Decompressed batches can be far larger than the response."""
_RECORD_BYTES: Final = 200
"""The estimated memory overhead per record and per header."""
HEADERS_MAX: Final = 2**19
"""The maximum total number of headers to decode at once, across a few hundred records.

The limit is needed because a compressed batch of only a few KB can contain 30 million headers.
"""


class Chunk(NamedTuple):
    """The result of searching the next part of a range."""

    hits: deque[RawRecord]
    """The matching records, in reading order."""
    rest: Range
    """The range that is still unread once all the hits have been consumed."""


class RecordFilter(NamedTuple):
    """Which records a search step should return, and how many."""

    matching: Callable[[list[RawRecord]], list[RawRecord]]
    limit: int
    is_committed_only: bool


def weight(records: "list[RawRecord] | deque[RawRecord]") -> int:
    """Estimate how much memory the records use, in bytes."""
    total = _RECORD_BYTES * len(records)
    for record in records:
        total += len(record.key or b"") + len(record.value or b"")
        if record.headers:
            total += sum(_RECORD_BYTES + len(name) + len(value or b"") for name, value in record.headers)
    return total


def backward_fetch_offset(unread: Range) -> int:
    """Return the offset to fetch from in order to get the newest records in a range."""
    return max(unread.low, unread.high - unread.span)


def scan_forward(
    partition: TopicPartition, data: PartitionData, unread: Range, record_filter: RecordFilter
) -> Chunk:
    """Search data that was fetched from `unread.low`. Raises CorruptBatch or InvalidRecord."""
    fetched = FetchedPartition(
        partition,
        data,
        unread.low,
        read_committed=record_filter.is_committed_only,
        check_crcs=True,
        headers_max=HEADERS_MAX,
    )

    hits = deque[RawRecord]()
    decoded = 0
    next_ms = unread.next_ms
    while len(hits) < record_filter.limit and decoded < _DECODED_BYTES_MAX and fetched.position < unread.high:
        if not (records := _below(fetched.next_records(), unread.high)):
            break
        hits += record_filter.matching(records)
        decoded = decoded + weight(records)
        next_ms = records[-1].timestamp

    if len(hits) > record_filter.limit:
        surplus = hits[record_filter.limit]
        kept = deque(islice(hits, record_filter.limit))
        return Chunk(kept, Range(surplus.offset, unread.high, surplus.timestamp))
    return Chunk(hits, Range(min(fetched.position, unread.high), unread.high, next_ms))


def scan_backward(
    partition: TopicPartition, data: PartitionData, unread: Range, record_filter: RecordFilter, bytes_max: int
) -> Chunk:
    """Search data that was fetched from `backward_fetch_offset`. Raises CorruptBatch or InvalidRecord.

    Kafka can only read forwards, so the fetch starts `unread.span` offsets before `unread.high`. If the
    response stops short of `unread.high`, the newest records are missing and the next fetch uses a smaller
    span. If the response is well below `bytes_max`, for example after compaction, the next fetch uses a
    larger span.
    """
    offset = backward_fetch_offset(unread)
    headers = [header for _, header in batches(data.records or b"")]
    if not headers:
        return Chunk(deque(), unread)
    if headers[-1].last_offset + 1 < unread.high:
        return _with_shorter_span(unread, headers[-1].last_offset + 1 - offset)

    low = max(unread.low, min(offset, headers[0].base_offset))
    fetched = FetchedPartition(
        partition,
        data,
        low,
        read_committed=record_filter.is_committed_only,
        check_crcs=True,
        headers_max=HEADERS_MAX,
    )

    hits = deque[RawRecord](maxlen=record_filter.limit)
    decoded = 0
    next_ms = unread.next_ms
    while fetched.position < unread.high:
        if decoded > _DECODED_BYTES_MAX and fetched.position > headers[0].last_offset + 1:
            return _with_shorter_span(unread, fetched.position - offset)
        if not (records := _below(fetched.next_records(), unread.high)):
            break
        hits.extendleft(record_filter.matching(records))
        next_ms = next_ms if decoded else records[0].timestamp
        decoded += weight(records)

    if len(hits) == record_filter.limit:
        return Chunk(hits, Range(unread.low, hits[-1].offset, hits[-1].timestamp, unread.span))

    used = sum(header.size for header in headers if header.base_offset < unread.high)
    room = min(bytes_max // max(used, 1), _DECODED_BYTES_MAX // max(decoded, 1), 16)
    span = min(SPAN_MAX, unread.span * max(1, room * 3 // 4))
    return Chunk(hits, Range(unread.low, low, next_ms, span))


def _with_shorter_span(unread: Range, covered: int) -> Chunk:
    span = max(1, min(covered * 3 // 4, unread.span // 2))
    return Chunk(deque(), Range(unread.low, unread.high, unread.next_ms, span))


def _below(records: list[RawRecord], high: int) -> list[RawRecord]:
    is_within = not records or records[-1].offset < high
    return records if is_within else [record for record in records if record.offset < high]
