"""Builds and reads the record batches in the metadata log and its snapshots.

All records in a batch share one timestamp and have no headers. A data record has no key, and its value is a
single framed metadata record. A control record's key identifies its type. Batches are uncompressed and have
no producer id. The leader sets the offset and epoch when it appends a batch; the checksum doesn't cover those
two fields.
"""

from collections.abc import Iterable, Iterator, Sequence
from typing import NamedTuple

from ottla.protocol.records.batch import (
    HEADER_SIZE,
    MAGIC,
    BatchHeader,
    batches,
    set_base_offset,
    set_leader_epoch,
    validate,
)
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.invalid_record import CorruptBatch, InvalidRecord
from ottla.protocol.records.records import Record, records
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.metadata_records import decode_metadata_record

BATCH_BYTES_MAX = 8 * 1024 * 1024
"""The maximum size of a batch in the metadata log (`KafkaRaftClient.MAX_BATCH_SIZE_BYTES`)."""
_RECORD_OVERHEAD_MAX = 5 + 1 + 1 + 5 + 1 + 5 + 1


class InvalidBatch(Exception):
    """The bytes aren't a valid metadata log batch."""


class RecordTooLarge(Exception):
    """Records that must be appended together do not fit into one batch."""


class PreparedBatch(NamedTuple):
    """An encoded batch whose base offset and epoch are still 0. Call `at` to set them."""

    data: bytearray
    record_count: int

    def at(self, base_offset: int, epoch: int) -> bytes:
        """Return a copy of the batch, stamped with `base_offset` and the leader's `epoch`."""
        data = bytearray(self.data)
        set_base_offset(data, base_offset)
        set_leader_epoch(data, epoch)
        return bytes(data)


class BatchView(NamedTuple):
    """One batch with a valid checksum."""

    header: BatchHeader
    data: memoryview

    @property
    def base_offset(self) -> int:
        return self.header.base_offset

    @property
    def end_offset(self) -> int:
        return self.header.last_offset + 1

    @property
    def epoch(self) -> int:
        return self.header.leader_epoch

    @property
    def is_control(self) -> bool:
        return self.header.is_control


def data_batch(values: Sequence[bytes], timestamp_ms: int) -> PreparedBatch:
    """Return one batch of framed metadata records. Raises `RecordTooLarge`."""
    batch = _build([(None, value) for value in values], timestamp_ms)
    if len(batch.data) > BATCH_BYTES_MAX:
        raise RecordTooLarge(
            f"The total record(s) size of {len(batch.data)} exceeds the maximum allowed batch size of "
            f"{BATCH_BYTES_MAX}"
        )
    return batch


def data_batches(
    values: Iterable[bytes], timestamp_ms: int, bytes_max: int = BATCH_BYTES_MAX
) -> Iterator[PreparedBatch]:
    """Pack the records into the fewest batches of at most `bytes_max`. Raises `RecordTooLarge`.

    Use this for records that don't have to be appended atomically.
    """
    waiting: list[bytes] = []
    size = HEADER_SIZE
    for value in values:
        needed = len(value) + _RECORD_OVERHEAD_MAX
        if waiting and size + needed > bytes_max:
            yield data_batch(waiting, timestamp_ms)
            waiting = []
            size = HEADER_SIZE
        waiting.append(value)
        size += needed

    if waiting:
        yield data_batch(waiting, timestamp_ms)


def control_batch(content: Sequence[tuple[bytes, bytes]], timestamp_ms: int) -> PreparedBatch:
    """Return one control batch of (key, value) pairs."""
    return _build(content, timestamp_ms, control=True)


def read_batches(data: bytes | bytearray | memoryview) -> Iterator[BatchView]:
    """Validate and yield the batches in `data`.

    An incomplete final batch is ignored. Raises `InvalidBatch`.
    """
    view = memoryview(data)
    try:
        for position, header in batches(view):
            if header.magic != MAGIC:
                raise InvalidBatch(f"Record batches with magic version {header.magic} are not supported")
            validate(view, position, header)
            if header.record_count != header.last_offset_delta + 1:
                raise InvalidBatch(f"The batch at offset {header.base_offset} has offsets without records")
            yield BatchView(header, view[position : position + header.size])
    except CorruptBatch as damage:
        raise InvalidBatch(str(damage)) from damage


def read_records(batch: BatchView) -> Iterator[tuple[bytes | None, bytes]]:
    """Yield the key and value of each record. Raises `InvalidBatch` for records that Raft does not allow."""
    base_timestamp = batch.header.base_timestamp
    try:
        for record in records(batch.data, 0, batch.header):
            if record.timestamp != base_timestamp or record.headers or not record.value:
                raise InvalidBatch(
                    f"The record at offset {record.offset} has a timestamp delta, headers or no value"
                )
            yield record.key, record.value
    except InvalidRecord as damage:
        raise InvalidBatch(str(damage)) from damage


def read_metadata_records(batch: BatchView) -> Iterator[Message]:
    """Yield the metadata records in a data batch.

    Raises `InvalidBatch` or `ProtocolError`. An unknown record can't safely be skipped, so it raises
    `UnsupportedVersion`.
    """
    return (decode_metadata_record(value)[0] for _, value in read_records(batch))


def _build(
    content: Sequence[tuple[bytes | None, bytes]], timestamp_ms: int, *, control: bool = False
) -> PreparedBatch:
    numbered = [Record(offset, timestamp_ms, key, value) for offset, (key, value) in enumerate(content)]
    return PreparedBatch(build_batch(numbered, leader_epoch=0, control=control), len(numbered))
