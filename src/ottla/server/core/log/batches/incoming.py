"""Validates a batch before it is appended, including each record from a client (`LogValidator`).

The batch is usually written unchanged. It is only rewritten if the maximum timestamp in its header is wrong,
or if `compression.type` requires a different codec.
"""

from typing import Final

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import (
    ATTRIBUTES_AT,
    CONTROL_FLAG,
    CREATE_TIME,
    HEADER_SIZE,
    LOG_APPEND_TIME_FLAG,
    LOG_OVERHEAD,
    MAGIC,
    NO_TIMESTAMP,
    TRANSACTIONAL_FLAG,
    BatchHeader,
    read_header,
    set_max_timestamp,
)
from ottla.protocol.records.batch_builder import assemble
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.compression import codec_of, compress, decompress
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import InvalidRecord, UnsupportedCompression
from ottla.protocol.records.record_scan import RecordScan, scan_plain_batch
from ottla.protocol.records.work import WorkBudget
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.batches.record_errors import check_each_record
from ottla.server.core.log.config import FOREVER, RECORD_BYTES_MAX, LogConfig

Batch = memoryview | bytearray
CheckedBatch = tuple[Batch, BatchHeader]

_CLIENT: Final = Origin.CLIENT  # looking up an enum member costs as much as a function call
_ANY_LEVEL_BYTES_PER_STEP: Final = 8
"""How many bytes to compress in one step. This is low because high compression levels are slow."""


def check_batch(
    data: Batch,
    origin: Origin,
    config: LogConfig,
    now_ms: int,
    partition: TopicPartition,
    allowance: WorkBudget,
) -> CheckedBatch:
    """Validate `data`, modifying it in place if possible. Return the batch to append and its header.

    Raises AppendRefused or WorkBudgetExceeded.
    """
    header = _check_header(data, origin, config.max_message_bytes, partition)
    try:
        if origin is _CLIENT and config.codec is None and allowance.steps > 0:
            # This is the hot path for small requests.
            earliest_ms = now_ms - config.message_timestamp_before_max_ms
            latest_ms = now_ms + config.message_timestamp_after_max_ms
            if steps := scan_plain_batch(data, header, earliest_ms, latest_ms, config.compacts):
                allowance.steps -= steps
                return data, header
        return _check_content(data, header, origin, config, now_ms, partition, allowance)
    except (InvalidRecord, UnsupportedCompression) as invalid:
        allowance.steps = 0  # we don't know how much was read before the corruption
        raise AppendRefused(ErrorCode.INVALID_RECORD, str(invalid)) from invalid


def _check_content(
    data: Batch,
    header: BatchHeader,
    origin: Origin,
    config: LogConfig,
    now_ms: int,
    partition: TopicPartition,
    allowance: WorkBudget,
) -> CheckedBatch:
    content: Buffer = data
    start = HEADER_SIZE
    codec = header.compression
    if codec:
        allowance.require(header.record_count)
        content = decompress(codec_of(codec), memoryview(data)[start:], allowance)
        start = 0

    if origin is _CLIENT:
        largest = _check_records(content, start, header, config, now_ms, partition, allowance)
        is_stamped = header.attributes & LOG_APPEND_TIME_FLAG
        if is_stamped:
            # Change a copy, because if the batch is checked again, that check needs the original flag to pick
            # the right timestamps.
            data = bytearray(data)
        if is_stamped or largest != header.max_timestamp:
            set_max_timestamp(data, CREATE_TIME, largest)
            header = read_header(data)

    if config.codec is None or config.codec == codec or header.is_control:
        return data, header
    return _recompress(memoryview(content)[start:], header, config, partition, allowance)


def _check_records(
    content: Buffer,
    start: int,
    header: BatchHeader,
    config: LogConfig,
    now_ms: int,
    partition: TopicPartition,
    allowance: WorkBudget,
) -> int:
    """Validate the uncompressed records in `content[start:]`.

    Return the maximum timestamp that the batch header should hold.
    """
    size_max = RECORD_BYTES_MAX if start else config.max_decompressed_message_bytes
    scan = RecordScan(content, start, header.record_count, size_max)
    while not scan.is_complete:
        allowance.require(1)  # this call is interpreted, so a worker thread can release the GIL in it
        allowance.steps -= scan.advance()

    smallest = header.base_timestamp + scan.timestamp_delta_min
    largest = header.base_timestamp + scan.timestamp_delta_max
    is_stamped = header.attributes & LOG_APPEND_TIME_FLAG
    if (
        is_stamped
        or (config.compacts and scan.has_null_key)
        or now_ms - smallest > config.message_timestamp_before_max_ms
        or largest - now_ms > config.message_timestamp_after_max_ms
        or largest > FOREVER
    ):
        allowance.spend(header.record_count)
        check_each_record(bytes(content[start:]), header, config, now_ms, partition)

    if is_stamped or config.message_timestamp_type != CREATE_TIME:
        return header.max_timestamp
    return max(NO_TIMESTAMP, largest)


def _recompress(
    content: memoryview,
    header: BatchHeader,
    config: LogConfig,
    partition: TopicPartition,
    allowance: WorkBudget,
) -> CheckedBatch:
    assert config.codec is not None, "the topic has a codec of its own"
    allowance.spend(len(content) // _ANY_LEVEL_BYTES_PER_STEP)
    attributes = header.attributes & TRANSACTIONAL_FLAG | config.codec
    built = assemble(
        header._replace(attributes=attributes), compress(config.codec, content, config.compression_level)
    )

    if len(built) > config.max_message_bytes:
        raise AppendRefused(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"Message batch size is {len(built)} bytes in append topartition {partition} which exceeds the "
            f"maximum configured size of {config.max_message_bytes}.",
        )
    return built, read_header(built)


def _check_header(data: Batch, origin: Origin, max_bytes: int, partition: TopicPartition) -> BatchHeader:
    """Parse the header, checking that `data` is exactly one v2 batch with a valid checksum."""
    if len(data) < HEADER_SIZE:
        raise AppendRefused(ErrorCode.INVALID_RECORD, "There is no record batch")

    header = read_header(data)
    size = header.length + LOG_OVERHEAD
    if header.magic != MAGIC:
        raise AppendRefused(ErrorCode.INVALID_RECORD, "Only record batches with magic version 2 are allowed")
    if size != len(data):
        raise _not_one_batch(size, len(data))

    if header.base_offset and origin is _CLIENT:
        raise AppendRefused(
            ErrorCode.INVALID_RECORD,
            f"The baseOffset of the record batch in the append to {partition} should be 0, "
            f"but it is {header.base_offset}",
        )
    if size > max_bytes:
        raise AppendRefused(
            ErrorCode.MESSAGE_TOO_LARGE,
            f"The record batch size in the append to {partition} is {size} bytes "
            f"which exceeds the maximum configured value of {max_bytes}).",
        )

    if crc32c((data if type(data) is memoryview else memoryview(data))[ATTRIBUTES_AT:]) != header.crc:
        raise AppendRefused(
            ErrorCode.CORRUPT_MESSAGE,
            f"Record is corrupt (stored crc = {header.crc}) in topic partition {partition}.",
        )

    if origin is _CLIENT:
        _check_client(header, partition)
    return header


def _check_client(header: BatchHeader, partition: TopicPartition) -> None:
    last = header.last_offset_delta
    count = header.record_count
    if last + 1 != count or count <= 0:
        raise AppendRefused(ErrorCode.INVALID_RECORD, _describe_invalid_offsets(header, partition))
    if header.attributes & CONTROL_FLAG:
        raise AppendRefused(
            ErrorCode.INVALID_RECORD,
            f"Clients are not allowed to write control records in topic partition {partition}",
        )
    if header.producer_id >= 0 and header.base_sequence < 0:
        raise AppendRefused(
            ErrorCode.INVALID_RECORD,
            f"Invalid sequence number {header.base_sequence} in record batch with producerId "
            f"{header.producer_id} in topic partition {partition}",
        )


def _describe_invalid_offsets(header: BatchHeader, partition: TopicPartition) -> str:
    offsets = f"[{header.base_offset}, {header.last_offset}]"
    if header.last_offset_delta < 0:
        return f"Batch has an invalid offset range: {offsets} in topic partition {partition}"
    if header.record_count <= 0:
        return (
            f"Invalid reported count for record batch: {header.record_count} in topic partition {partition}"
        )
    return (
        f"Inconsistent batch offset range {offsets} and count of records {header.record_count} "
        f"in topic partition {partition}"
    )


def _not_one_batch(size: int, length: int) -> AppendRefused:
    if size < HEADER_SIZE:
        return AppendRefused(
            ErrorCode.CORRUPT_MESSAGE, f"Record size {size} is less than the minimum record overhead"
        )
    if size > length:
        return AppendRefused(ErrorCode.INVALID_RECORD, "The record batch is truncated")
    return AppendRefused(ErrorCode.INVALID_RECORD, "Only one record batch per partition is allowed")
