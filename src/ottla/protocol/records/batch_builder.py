"""Builds record batches (`MemoryRecordsBuilder`)."""

from collections.abc import Sequence
from typing import Final

from ottla.protocol.records.batch import (
    CONTROL_FLAG,
    CREATE_TIME,
    DELETE_HORIZON_FLAG,
    HEADER_SIZE,
    LOG_APPEND_TIME,
    LOG_APPEND_TIME_FLAG,
    LOG_OVERHEAD,
    MAGIC,
    NO_PRODUCER_EPOCH,
    NO_PRODUCER_ID,
    NO_SEQUENCE,
    NO_TIMESTAMP,
    TRANSACTIONAL_FLAG,
    BatchHeader,
    pack_header,
    seal,
)
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.compression import Codec, compress
from ottla.protocol.records.record_encoding import put_record
from ottla.protocol.records.records import Record

_NO_CHECKSUM: Final = 0
"""Placeholder for the checksum until the batch is complete."""


def build_batch(
    content: Sequence[Record],
    *,
    base_offset: int = 0,
    leader_epoch: int = -1,
    compression: Codec = Codec.NONE,
    level: int | None = None,
    timestamp_type: int = CREATE_TIME,
    log_append_time: int = NO_TIMESTAMP,
    producer_id: int = NO_PRODUCER_ID,
    producer_epoch: int = NO_PRODUCER_EPOCH,
    base_sequence: int = NO_SEQUENCE,
    transactional: bool = False,
    control: bool = False,
    delete_horizon: int | None = None,
    last_offset: int | None = None,
) -> bytearray:
    """Build a batch from `content`, whose offsets must increase, starting from `base_offset`.

    `log_append_time` is the batch's timestamp if its type is LOG_APPEND_TIME. `delete_horizon` is stored as
    the base timestamp (KIP-534). Pass `last_offset` if compaction removed the batch's last records.
    """
    assert content, "use `empty_batch` for a batch without records"

    base_timestamp = content[0].timestamp if delete_horizon is None else delete_horizon
    body = bytearray()
    for record in content:
        offset, timestamp, key, value, headers = record
        put_record(body, timestamp - base_timestamp, offset - base_offset, key, value, headers)

    attributes = (
        compression
        | (LOG_APPEND_TIME_FLAG if timestamp_type == LOG_APPEND_TIME else 0)
        | (TRANSACTIONAL_FLAG if transactional else 0)
        | (CONTROL_FLAG if control else 0)
        | (DELETE_HORIZON_FLAG if delete_horizon is not None else 0)
    )
    section = compress(compression, body, level)

    # Pass the fields positionally: keyword arguments would account for a third of the time it takes to build
    # a small batch.
    header = BatchHeader(
        base_offset,
        HEADER_SIZE + len(section) - LOG_OVERHEAD,
        leader_epoch,
        MAGIC,
        _NO_CHECKSUM,
        attributes,
        (content[-1].offset if last_offset is None else last_offset) - base_offset,
        base_timestamp,
        log_append_time
        if timestamp_type == LOG_APPEND_TIME
        else max([record.timestamp for record in content]),
        producer_id,
        producer_epoch,
        base_sequence,
        len(content),
    )
    return _sealed(header, section)


def empty_batch(header: BatchHeader) -> bytearray:
    """Return a batch with this header, but without any records.

    Compaction keeps such a batch to preserve offsets and sequence numbers.
    """
    kept = TRANSACTIONAL_FLAG | CONTROL_FLAG | LOG_APPEND_TIME_FLAG
    return assemble(
        header._replace(attributes=header.attributes & kept, base_timestamp=NO_TIMESTAMP, record_count=0), b""
    )


def assemble(header: BatchHeader, section: Buffer) -> bytearray:
    """Join a header and its encoded records, filling in the length, magic and checksum."""
    length = HEADER_SIZE + len(section) - LOG_OVERHEAD
    return _sealed(header._replace(length=length, magic=MAGIC, crc=_NO_CHECKSUM), section)


def _sealed(header: BatchHeader, section: Buffer) -> bytearray:
    out = bytearray(pack_header(header))
    out += section
    seal(out, 0, len(out))
    return out
