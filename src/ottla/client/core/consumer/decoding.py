"""Decodes the records of a batch for an application."""

from collections.abc import Iterator
from typing import Any, Final

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import LOG_APPEND_TIME, BatchHeader
from ottla.protocol.records.invalid_record import InvalidRecord
from ottla.protocol.records.record_spans import RecordSpan
from ottla.protocol.records.records import count_headers, read_headers, span_lists

_NEW_TUPLE: Final[Any] = tuple.__new__
"""Takes half the time of `ConsumerRecord(…)`."""


def decoded(
    data: bytes, header: BatchHeader, partition: TopicPartition, headers_max: int | None = None
) -> Iterator[list[RawRecord]]:
    """Yield the records in `data`, the uncompressed records of a batch. Raises InvalidRecord.

    `headers_max` limits the headers of each list. Two bytes can be a header, which takes 64 in memory.
    """
    for spans in span_lists(data, header.record_count):
        if headers_max is not None and count_headers(data, spans) > headers_max:
            raise InvalidRecord("The records have too many headers")
        yield _records(data, spans, header, partition)


def _records(
    data: bytes, spans: list[RecordSpan], header: BatchHeader, topic_partition: TopicPartition
) -> list[RawRecord]:
    topic, partition = topic_partition
    base_offset, base_timestamp, epoch = header.base_offset, header.base_timestamp, header.leader_epoch
    timestamp_type = header.timestamp_type
    appended_at = header.max_timestamp if timestamp_type == LOG_APPEND_TIME else None
    found: list[Any] = []
    for span in spans:
        fields = (
            topic,
            partition,
            base_offset + int(span.offset_delta),
            base_timestamp + int(span.timestamp_delta) if appended_at is None else appended_at,
            span.key_in(data),
            span.value_in(data),
            read_headers(data, span) if span.has_headers(data) else (),
            timestamp_type,
            epoch,
            None,
        )
        found.append(_NEW_TUPLE(ConsumerRecord, fields))
    return found
