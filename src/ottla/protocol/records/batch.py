"""Reads, validates and updates the headers of format 2 record batches, in place.

A batch consists of a 61-byte header followed by the records, which may be compressed («Record Batch» in
Kafka's protocol guide, KIP-98). The checksum doesn't cover the base offset, length, leader epoch or magic, so
the leader can assign offsets without recomputing it. For messages in older formats, we synthesize an
equivalent header (see `legacy.py`).
"""

from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from ottla.protocol.records.buffer import Buffer
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.legacy import LEGACY_MAGICS, offset_range, read_checked_message

HEADER_SIZE: Final = 61
LOG_OVERHEAD: Final = 12
"""The size of the base offset and length fields, which the length itself doesn't include."""
MAGIC: Final = 2
NO_TIMESTAMP: Final = -1
NO_PRODUCER_ID: Final = -1
NO_PRODUCER_EPOCH: Final = -1
NO_SEQUENCE: Final = -1
_NO_LEADER_EPOCH: Final = -1

COMPRESSION_MASK: Final = 0x07
LOG_APPEND_TIME_FLAG: Final = 0x08
TRANSACTIONAL_FLAG: Final = 0x10
CONTROL_FLAG: Final = 0x20
DELETE_HORIZON_FLAG: Final = 0x40

CREATE_TIME: Final = 0
LOG_APPEND_TIME: Final = 1
"""The timestamp types, as encoded in the batch attributes."""

_HEADER: Final = Struct(">qiibIhiqqqhii")
_OFFSET_AND_SIZE: Final = Struct(">qi")
_PLACE: Final = Struct(">qii").pack_into
_BASE_OFFSET: Final = Struct(">q")
_LEADER_EPOCH: Final = Struct(">i")
_CRC: Final = Struct(">I")
_ATTRIBUTES: Final = Struct(">h")
_MAX_TIMESTAMP: Final = Struct(">q")
_LEADER_EPOCH_AT: Final = 12
MAGIC_AT: Final = 16
_CRC_AT: Final = 17
ATTRIBUTES_AT: Final = 21
_MAX_TIMESTAMP_AT: Final = 35
_STAMP: Final = Struct(">qqqh")
_BASE_TIMESTAMP_AT: Final = 27
_SIZE_MIN: Final = 14  # format 0's minimum, as Kafka checks the size before it knows the format
_LENGTH_MIN: Final = HEADER_SIZE - LOG_OVERHEAD
_SEQUENCE_MAX: Final = 0x7FFFFFFF
_new: Final = tuple.__new__  # faster than `_make`, which checks the number of fields


class BatchHeader(NamedTuple):
    """A batch's header fields, in wire order."""

    base_offset: int
    length: int
    leader_epoch: int
    magic: int
    crc: int
    attributes: int
    last_offset_delta: int
    base_timestamp: int
    max_timestamp: int
    producer_id: int
    producer_epoch: int
    base_sequence: int
    record_count: int

    @property
    def size(self) -> int:
        """The size of the whole batch, in bytes."""
        return LOG_OVERHEAD + self.length

    @property
    def last_offset(self) -> int:
        return self.base_offset + self.last_offset_delta

    @property
    def last_sequence(self) -> int:
        if self.base_sequence == NO_SEQUENCE:
            return NO_SEQUENCE
        return add_to_sequence(self.base_sequence, self.last_offset_delta)

    @property
    def compression(self) -> int:
        return self.attributes & COMPRESSION_MASK

    @property
    def timestamp_type(self) -> int:
        return LOG_APPEND_TIME if self.attributes & LOG_APPEND_TIME_FLAG else CREATE_TIME

    @property
    def is_transactional(self) -> bool:
        return bool(self.attributes & TRANSACTIONAL_FLAG)

    @property
    def is_control(self) -> bool:
        return bool(self.attributes & CONTROL_FLAG)

    @property
    def has_producer(self) -> bool:
        return self.producer_id > NO_PRODUCER_ID

    @property
    def delete_horizon(self) -> int | None:
        """The wall-clock time in ms at which compaction may drop this batch's tombstones (KIP-534).

        It is None if the batch has no delete horizon.
        """
        return self.base_timestamp if self.attributes & DELETE_HORIZON_FLAG else None


def add_to_sequence(sequence: int, increment: int) -> int:
    """Add `increment` to a sequence number, wrapping around at 2**31."""
    if sequence > _SEQUENCE_MAX - increment:
        return increment - (_SEQUENCE_MAX - sequence) - 1
    return sequence + increment


def read_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """Decode the header at `position` without validating it. All 61 bytes must be present."""
    return _new(BatchHeader, _HEADER.unpack_from(buffer, position))


def _read_legacy_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """Synthesize a header for the complete magic 0 or 1 message at `position`. Raises CorruptBatch.

    The checksum is verified, because a corrupt format 2 header can look like a legacy message.
    """
    message = read_checked_message(buffer, position)
    base_offset, record_count = offset_range(message)
    return BatchHeader(
        base_offset=base_offset,
        length=message.length,
        leader_epoch=_NO_LEADER_EPOCH,
        magic=message.magic,
        crc=message.crc,
        attributes=message.attributes,
        last_offset_delta=message.offset - base_offset,
        base_timestamp=message.timestamp,
        max_timestamp=message.timestamp,
        producer_id=NO_PRODUCER_ID,
        producer_epoch=NO_PRODUCER_EPOCH,
        base_sequence=NO_SEQUENCE,
        record_count=record_count,
    )


def batch_size(buffer: Buffer, position: int = 0) -> int:
    """Return the size in bytes of the batch at `position`. Raises CorruptBatch for an invalid size."""
    _, length = _OFFSET_AND_SIZE.unpack_from(buffer, position)
    if length < _SIZE_MIN:
        raise CorruptBatch(f"Record size {length} is less than the minimum record overhead ({_SIZE_MIN})")
    return LOG_OVERHEAD + int(length)


def batches(buffer: Buffer, start: int = 0, end: int | None = None) -> Iterator[tuple[int, BatchHeader]]:
    """Yield the position and header of each complete batch, ignoring a partial batch at the end.

    Raises CorruptBatch for an invalid size or magic.
    """
    position = start
    end = len(buffer) if end is None else end
    while position + LOG_OVERHEAD <= end:
        header = read_header(buffer, position) if position + HEADER_SIZE <= end else None
        if (
            header is None
            or header.magic != MAGIC
            or not _LENGTH_MIN <= header.length <= end - position - LOG_OVERHEAD
        ):
            if position + batch_size(buffer, position) > end:
                return
            header = read_any_header(buffer, position)
        yield position, header
        position += LOG_OVERHEAD + header.length


def read_any_header(buffer: Buffer, position: int = 0) -> BatchHeader:
    """Return the header of the complete batch at `position`, in any format. Raises CorruptBatch."""
    size = batch_size(buffer, position)
    magic = buffer[position + MAGIC_AT]
    check_magic(magic)
    if magic != MAGIC:
        return _read_legacy_header(buffer, position)
    if size < HEADER_SIZE:
        raise CorruptBatch(_too_small(size))
    return read_header(buffer, position)


def check_magic(magic: int) -> None:
    """Raise CorruptBatch unless `magic` identifies a known format."""
    if magic != MAGIC and magic not in LEGACY_MAGICS:
        raise CorruptBatch(f"Invalid magic found in record: {magic}")


def validate(buffer: Buffer, position: int, header: BatchHeader) -> None:
    """Check the size and checksum of the batch at `position`. Raises CorruptBatch."""
    if header.magic in LEGACY_MAGICS:
        read_checked_message(buffer, position)
        return
    if header.size < HEADER_SIZE:
        raise CorruptBatch(_too_small(header.size))

    computed = crc32c(memoryview(buffer)[position + ATTRIBUTES_AT : position + header.size])
    if computed != header.crc:
        raise CorruptBatch(f"Record is corrupt (stored crc = {header.crc}, computed crc = {computed})")


def set_offset_and_epoch(
    buffer: bytearray | memoryview, header: BatchHeader, offset: int, epoch: int
) -> None:
    """Set the base offset and leader epoch of the first batch in `buffer`, whose header is `header`."""
    _PLACE(buffer, 0, offset, header.length, epoch)


def set_base_offset(buffer: bytearray | memoryview, offset: int, position: int = 0) -> None:
    _BASE_OFFSET.pack_into(buffer, position, offset)


def set_leader_epoch(buffer: bytearray | memoryview, epoch: int, position: int = 0) -> None:
    _LEADER_EPOCH.pack_into(buffer, position + _LEADER_EPOCH_AT, epoch)


def set_max_timestamp(
    buffer: bytearray | memoryview, timestamp_type: int, max_timestamp: int, position: int = 0
) -> None:
    """Set the timestamp type and maximum timestamp of the batch at `position`, and update its checksum."""
    header = read_header(buffer, position)
    attributes = header.attributes & ~LOG_APPEND_TIME_FLAG
    if timestamp_type == LOG_APPEND_TIME:
        attributes |= LOG_APPEND_TIME_FLAG

    _ATTRIBUTES.pack_into(buffer, position + ATTRIBUTES_AT, attributes)
    _MAX_TIMESTAMP.pack_into(buffer, position + _MAX_TIMESTAMP_AT, max_timestamp)
    seal(buffer, position, header.size)


def stamped(batch: bytes, timestamp: int, producer_id: int, producer_epoch: int) -> bytearray:
    """Copy a single-record batch, replacing its timestamp and producer."""
    copy = bytearray(batch)
    _STAMP.pack_into(copy, _BASE_TIMESTAMP_AT, timestamp, timestamp, producer_id, producer_epoch)
    seal(copy, 0, len(copy))
    return copy


def seal(buffer: bytearray | memoryview, position: int, size: int) -> None:
    """Compute and store the checksum of the `size`-byte batch at `position`."""
    checksum = crc32c(memoryview(buffer)[position + ATTRIBUTES_AT : position + size])
    _CRC.pack_into(buffer, position + _CRC_AT, checksum)


def pack_header(header: BatchHeader) -> bytes:
    return _HEADER.pack(*header)


def _too_small(size: int) -> str:
    return (
        f"Record batch is corrupt (the size {size} is smaller than "
        f"the minimum allowed overhead {HEADER_SIZE})"
    )
