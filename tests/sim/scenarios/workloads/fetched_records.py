"""Checks on fetched records, shared by all consumers."""

from typing import Any

from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import BatchHeader, batches, validate
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import records
from ottla.sim.history import History
from ottla.sim.invariants import Invariant, Violation


def check_records(
    history: History,
    reader: str,
    partition: TopicPartition,
    result: Any,
    offset: int,
    *,
    thinned: bool = False,
) -> int:
    """Check the records of a fetch at `offset`, and return the next offset. Raises Violation.

    `thinned` allows gaps between offsets, for compacted topics. After a power loss all topics may have gaps.
    """
    thinned = thinned or history.power_cuts > 0
    history.record_high_watermark(reader, partition, result.high_watermark)
    for position, header in batches(result.records or b""):
        if header.last_offset < offset or (header.base_offset > offset and not thinned):
            raise Violation(
                Invariant.CONSISTENT_READS,
                f"{partition} returned the batch at {header.base_offset} for offset {offset}",
            )
        _check_bytes(partition, result.records, position, header)
        for record in records(result.records, position, header):
            history.record_read(partition, record.offset, record.value, result.high_watermark)
        offset = header.last_offset + 1
    return offset


def _check_bytes(partition: TopicPartition, data: bytes, position: int, header: BatchHeader) -> None:
    """Check the batch's checksum."""
    try:
        validate(data, position, header)
    except CorruptBatch as error:
        raise Violation(
            Invariant.DATA_INTEGRITY, f"{partition}@{header.base_offset} is corrupt: {error}"
        ) from error
