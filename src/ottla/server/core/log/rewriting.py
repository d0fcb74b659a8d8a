"""Appends that must check or change the records of a batch (`LogValidator`).

This is necessary in four cases:

- The topic is compacted, so each record needs a key.
- Timestamps are limited, or invalid.
- `message.timestamp.type` is `LogAppendTime`.
- `compression.type` requires another codec than the producer used.

If a record is invalid, the whole batch is refused, and the response contains an error for each invalid record
(KIP-467).
"""

from collections.abc import Iterator

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import (
    CREATE_TIME,
    LOG_APPEND_TIME,
    NO_TIMESTAMP,
    BatchHeader,
    read_header,
    set_max_timestamp,
    set_offset_and_epoch,
)
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec, codec_of
from ottla.protocol.records.invalid_record import InvalidRecord, UnsupportedCompression
from ottla.protocol.records.records import Record, record_bytes, records, spans
from ottla.server.core.log.append_refused import AppendRefused
from ottla.server.core.log.config import FOREVER, LogConfig
from ottla.server.core.log.origin import Origin


def rewrite(
    data: memoryview | bytearray,
    header: BatchHeader,
    config: LogConfig,
    first_offset: int,
    leader_epoch: int,
    now_ms: int,
    origin: Origin,
    partition: TopicPartition,
) -> tuple[memoryview | bytearray, BatchHeader]:
    """Return the batch to append, with its offsets, epoch and timestamps, and its header.

    `data` is changed in place if possible. Raises AppendRefused.
    """
    try:
        source = codec_of(header.attributes)
        target = _target_codec(config, source)
        in_place = source is target or (source is Codec.NONE and header.is_control)
        if origin is Origin.CLIENT and _must_check_records(header, config, now_ms):
            _check_records(data, header, config, now_ms, in_place and source is not Codec.NONE, partition)
        if in_place:
            return _patch_batch(data, header, config, first_offset, leader_epoch, now_ms)
        content = list(records(data, 0, header))
    except (InvalidRecord, UnsupportedCompression) as invalid:
        raise AppendRefused(ErrorCode.INVALID_RECORD, str(invalid)) from invalid
    built = _rebuild_batch(content, header, config, target, first_offset, leader_epoch, now_ms)
    if len(built) > config.max_message_bytes:
        raise AppendRefused(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"Message batch size is {len(built)} bytes in append topartition {partition} which exceeds the "
            f"maximum configured size of {config.max_message_bytes}.",
        )
    return built, read_header(built)


def _target_codec(config: LogConfig, source: Codec) -> Codec:
    match config.compression_type:
        case "producer":
            return source
        case "uncompressed":
            return Codec.NONE
        case name:
            return Codec[name.upper()]


def _must_check_records(header: BatchHeader, config: LogConfig, now_ms: int) -> bool:
    if config.compacts or header.timestamp_type == LOG_APPEND_TIME:
        return True
    return config.message_timestamp_type == CREATE_TIME and (
        config.message_timestamp_before_max_ms != FOREVER
        or header.max_timestamp - now_ms > config.message_timestamp_after_max_ms
    )


def _patch_batch(
    data: memoryview | bytearray,
    header: BatchHeader,
    config: LogConfig,
    first_offset: int,
    leader_epoch: int,
    now_ms: int,
) -> tuple[memoryview | bytearray, BatchHeader]:
    assert len(data) == header.size, "the new checksum covers exactly one batch"
    set_offset_and_epoch(data, header, first_offset, leader_epoch)
    if config.message_timestamp_type == LOG_APPEND_TIME:
        set_max_timestamp(data, LOG_APPEND_TIME, now_ms)
    elif header.timestamp_type == LOG_APPEND_TIME:
        set_max_timestamp(data, CREATE_TIME, header.max_timestamp)
    return data, read_header(data)


def _rebuild_batch(
    content: list[Record],
    header: BatchHeader,
    config: LogConfig,
    target: Codec,
    first_offset: int,
    leader_epoch: int,
    now_ms: int,
) -> bytearray:
    levels = {
        Codec.GZIP: config.compression_gzip_level,
        Codec.LZ4: config.compression_lz4_level,
        Codec.ZSTD: config.compression_zstd_level,
    }
    return build_batch(
        [record._replace(offset=first_offset + index) for index, record in enumerate(content)],
        base_offset=first_offset,
        leader_epoch=leader_epoch,
        compression=target,
        level=levels.get(target),
        timestamp_type=config.message_timestamp_type,
        log_append_time=now_ms,
        producer_id=header.producer_id,
        producer_epoch=header.producer_epoch,
        base_sequence=header.base_sequence,
        transactional=header.is_transactional,
    )


def _check_records(
    data: memoryview | bytearray,
    header: BatchHeader,
    config: LogConfig,
    now_ms: int,
    partial: bool,
    partition: TopicPartition,
) -> None:
    errors = list(_record_errors(data, header, config, now_ms, partial, partition))
    if not errors:
        return
    named = [(index, message) for index, _, message in errors]
    if any(code is ErrorCode.INVALID_TIMESTAMP for _, code, _ in errors):
        raise AppendRefused(
            ErrorCode.INVALID_TIMESTAMP,
            "One or more records have been rejected due to invalid timestamp",
            named,
        )
    shown = ", ".join(f"RecordError(batchIndex={index}, message='{text}')" for index, text in named[:3])
    raise AppendRefused(
        ErrorCode.INVALID_RECORD,
        f"One or more records have been rejected due to {len(named)} record errors in total, and only "
        f"showing the first three errors at most: [{shown}]",
        named,
    )


def _record_errors(
    data: memoryview | bytearray,
    header: BatchHeader,
    config: LogConfig,
    now_ms: int,
    partial: bool,
    partition: TopicPartition,
) -> Iterator[tuple[int, ErrorCode, str]]:
    appended_at = header.max_timestamp if header.timestamp_type == LOG_APPEND_TIME else None
    for index, span in enumerate(spans(record_bytes(data, 0, header), header.record_count)):
        if config.compacts and span.key_size < 0:
            message = f"Compacted topic cannot accept message without key in topic partition {partition}"
            yield index, ErrorCode.INVALID_RECORD, message
            continue
        timestamp = header.base_timestamp + span.timestamp_delta if appended_at is None else appended_at
        offset = header.base_offset + span.offset_delta
        if config.message_timestamp_type == CREATE_TIME and timestamp != NO_TIMESTAMP:
            before, after = config.message_timestamp_before_max_ms, config.message_timestamp_after_max_ms
            if now_ms - timestamp > before or timestamp - now_ms > after:
                message = (
                    f"Timestamp {timestamp} of message with offset {offset} is out of range. The timestamp "
                    f"should be within [{now_ms - before}, {now_ms + after}]"
                )
                yield index, ErrorCode.INVALID_TIMESTAMP, message
        elif appended_at is not None:
            # Kafka reads compressed records only in part here, and shows the size of a null as -1.
            least = -1 if partial else 0
            record = (
                f"{'Partial' if partial else ''}DefaultRecord(offset={offset}, timestamp={timestamp}, "
                f"key={max(span.key_size, least)} bytes, value={max(span.value_size, least)} bytes)"
            )
            message = (
                f"Invalid timestamp type in message {record}. Producer should not set timestamp type to "
                "LogAppendTime."
            )
            yield index, ErrorCode.INVALID_TIMESTAMP, message
