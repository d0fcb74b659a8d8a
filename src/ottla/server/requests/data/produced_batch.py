"""Checks that a produce request has exactly one batch per partition (`ProduceRequest.validateRecords`)."""

from typing import Final

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import MAGIC, MAGIC_AT, TRANSACTIONAL_FLAG, batch_size, check_magic
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.wire.messages.produce_request import ProduceRequest

Records = bytes | bytearray | memoryview
_ATTRIBUTES_LOW_BYTE: Final = 22
_CODEC: Final = 0x07
_ZSTD_FROM: Final = 7
_SIZED: Final = 12
_CHEAP_BYTES_MAX: Final = 32 * 1024


class BatchRefused(Exception):
    """Raised when a partition's records aren't a single valid batch."""

    def __init__(self, error: ErrorCode) -> None:
        super().__init__(error.name)
        self.error = error


def extract_single_batch(records: Records | None, version: int) -> memoryview | bytearray:
    """Return the single batch in `records`. Raises BatchRefused.

    If the batch is followed by an incomplete second batch, the second batch is ignored.
    """
    size = _size_unless_corrupt(records or b"")
    if records is None or size is None or records[MAGIC_AT] != MAGIC:
        raise BatchRefused(ErrorCode.INVALID_RECORD)
    if version < _ZSTD_FROM and records[_ATTRIBUTES_LOW_BYTE] & _CODEC == Codec.ZSTD:
        raise BatchRefused(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE)

    if size == len(records):
        return records  # type: ignore[return-value]  # requests are read from writable memory
    if _size_unless_corrupt(memoryview(records)[size:]) is not None:
        raise BatchRefused(ErrorCode.INVALID_RECORD)
    return memoryview(records)[:size]


def is_cheap(request: ProduceRequest) -> bool:
    """Return whether the records are small and uncompressed, so that validating them is quick."""
    size = 0
    for topic in request.topic_data:
        for data in topic.partition_data:
            records = data.records
            if records is not None and len(records) > _ATTRIBUTES_LOW_BYTE:
                size += len(records)
                if records[_ATTRIBUTES_LOW_BYTE] & _CODEC:
                    return False
    return size <= _CHEAP_BYTES_MAX


def _size_unless_corrupt(records: Records) -> int | None:
    try:
        return _whole_batch(records)
    except CorruptBatch:
        raise BatchRefused(ErrorCode.CORRUPT_MESSAGE) from None


def is_transactional(records: Records) -> bool:
    """Return whether the first batch is transactional. Raises CorruptBatch if the format is unknown."""
    size = _whole_batch(records)
    return (
        size is not None
        and records[MAGIC_AT] == MAGIC
        and bool(records[_ATTRIBUTES_LOW_BYTE] & TRANSACTIONAL_FLAG)
    )


def _whole_batch(records: Records) -> int | None:
    """Return the size of the first batch in bytes, or None if it is incomplete. Raises CorruptBatch."""
    if len(records) < _SIZED:
        return None
    size = batch_size(records)
    if len(records) <= MAGIC_AT:
        return None
    check_magic(records[MAGIC_AT])  # older formats are rejected by the caller
    if size <= _ATTRIBUTES_LOW_BYTE:
        raise CorruptBatch(f"Record size {size} is smaller than a batch's header")
    return size if size <= len(records) else None
