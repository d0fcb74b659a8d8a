"""Decodes a record batch into the records that the application receives."""

from collections.abc import Iterator
from functools import partial
from typing import Any, Final

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import LOG_APPEND_TIME, BatchHeader
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.record_spans import RecordSpan, count_headers, read_headers, read_spans
from ottla.protocol.records.records import read_in_chunks

_RECORD: Final[Any] = ConsumerRecord
"""A faster alias. Compiled code looks up an imported name on every use, but doesn't need to look up a `Final`
name."""
_NEW_TUPLE: Final[Any] = tuple.__new__
"""Creates a record in half the time that `ConsumerRecord(…)` takes."""


def decoded(
    data: bytes, header: BatchHeader, partition: TopicPartition, headers_max: int | None = None
) -> Iterator[list[RawRecord]]:
    """Yield the records in `data`, a batch's uncompressed payload. Raises InvalidRecord.

    `headers_max` limits the number of record headers in each yielded list, because a 2-byte header takes up
    64 bytes in memory.
    """
    read = partial(_records, data, header, partition, headers_max)
    return read_in_chunks(read, header.record_count, len(data))


def _records(
    data: bytes, header: BatchHeader, source: TopicPartition, headers_max: int | None, at: int, count: int
) -> tuple[list[Any], int]:
    """Return `count` records starting at position `at`, and the position that follows them."""
    if headers_max is not None and count_headers(data, read_spans(data, at, count)) > headers_max:
        raise InvalidRecord("The records have too many headers")

    topic, partition = source
    base_offset = header.base_offset
    base_timestamp = header.base_timestamp
    epoch = header.leader_epoch
    timestamp_type = header.timestamp_type
    has_own_timestamps = timestamp_type != LOG_APPEND_TIME
    timestamp: Any = base_timestamp if has_own_timestamps else header.max_timestamp
    delta = 0  # records from the same millisecond share one timestamp object

    span = RecordSpan(data, at)
    records = []
    for _ in range(count):
        span.move_to(data, at)
        at = span.end
        if has_own_timestamps and span.timestamp_delta != delta:
            delta = span.timestamp_delta
            timestamp = base_timestamp + delta
        fields = (
            topic,
            partition,
            base_offset + int(span.offset_delta),
            timestamp,
            span.key_in(data),
            span.value_in(data),
            read_headers(data, span) if span.has_headers(data) else (),
            timestamp_type,
            epoch,
            None,
            1,
            False,
        )
        records.append(_NEW_TUPLE(_RECORD, fields))
    return records, at
