"""Tells the client which records violate their topic's rules (`LogValidator`, KIP-467)."""

from collections.abc import Iterator

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import CREATE_TIME, LOG_APPEND_TIME, NO_TIMESTAMP, BatchHeader
from ottla.protocol.records.records import find_spans
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.config import FOREVER, LogConfig

RECORD_ERRORS_MAX = 10_000
"""The most record errors to include in a response, since a small compressed batch can hold millions of
records."""


def check_each_record(
    content: bytes, header: BatchHeader, config: LogConfig, now_ms: int, partition: TopicPartition
) -> None:
    """Check the key and timestamp of each well-formed record in `content`. Raises AppendRefused."""
    reported: list[tuple[int, str]] = []
    count = 0
    has_invalid_timestamp = False
    for index, code, message in _record_errors(content, header, config, now_ms, partition):
        count += 1
        has_invalid_timestamp |= code is ErrorCode.INVALID_TIMESTAMP
        if count <= RECORD_ERRORS_MAX:
            reported.append((index, message))

    if has_invalid_timestamp:
        raise AppendRefused(
            ErrorCode.INVALID_TIMESTAMP,
            "One or more records have been rejected due to invalid timestamp",
            reported,
        )
    if reported:
        shown = ", ".join(
            f"RecordError(batchIndex={index}, message='{text}')" for index, text in reported[:3]
        )
        raise AppendRefused(
            ErrorCode.INVALID_RECORD,
            f"One or more records have been rejected due to {count} record errors in total, and only "
            f"showing the first three errors at most: [{shown}]",
            reported,
        )


def _record_errors(
    content: bytes, header: BatchHeader, config: LogConfig, now_ms: int, partition: TopicPartition
) -> Iterator[tuple[int, ErrorCode, str]]:
    appended_at = header.max_timestamp if header.timestamp_type == LOG_APPEND_TIME else None
    earliest = now_ms - config.message_timestamp_before_max_ms
    latest = now_ms + config.message_timestamp_after_max_ms

    for index, span in enumerate(find_spans(content, header.record_count)):
        if config.compacts and span.key_size < 0:
            message = f"Compacted topic cannot accept message without key in topic partition {partition}"
            yield index, ErrorCode.INVALID_RECORD, message
            continue

        timestamp = header.base_timestamp + span.timestamp_delta if appended_at is None else appended_at
        if config.message_timestamp_type == CREATE_TIME and timestamp != NO_TIMESTAMP:
            if not earliest <= timestamp <= min(latest, FOREVER):
                message = (
                    f"Timestamp {timestamp} of message with offset {index} is out of range. The timestamp "
                    f"should be within [{earliest}, {latest}]"
                )
                yield index, ErrorCode.INVALID_TIMESTAMP, message
        elif appended_at is not None:
            # Kafka only partly parses records that stay compressed. For those records, it reports the size of
            # a null key or value as -1.
            is_partial = header.compression != 0 and config.codec in (None, header.compression)
            least = -1 if is_partial else 0
            record = (
                f"{'Partial' if is_partial else ''}DefaultRecord(offset={index}, timestamp={timestamp}, "
                f"key={max(span.key_size, least)} bytes, value={max(span.value_size, least)} bytes)"
            )
            message = (
                f"Invalid timestamp type in message {record}. Producer should not set timestamp type to "
                "LogAppendTime."
            )
            yield index, ErrorCode.INVALID_TIMESTAMP, message
