"""Finds offsets by timestamp for ListOffsets (`UnifiedLog.fetchOffsetByTimestamp`)."""

from collections.abc import Iterator
from typing import NamedTuple

from ottla.protocol.records.batch import NO_TIMESTAMP
from ottla.protocol.records.records import Record, records
from ottla.server.core.log.leader_epochs import UNDEFINED_EPOCH, LeaderEpochs
from ottla.server.core.log.segment import BatchAt, Segment
from ottla.server.core.log.segments import Segments


class FoundOffset(NamedTuple):
    """An offset with the timestamp and leader epoch of its record. -1 means unknown."""

    timestamp: int
    offset: int
    leader_epoch: int


def earliest(log_start: int, epochs: LeaderEpochs) -> FoundOffset:
    """Return the start of the log."""
    entries = epochs.entries()
    known = bool(entries) and entries[0].start_offset <= log_start
    return FoundOffset(NO_TIMESTAMP, log_start, entries[0].epoch if known else UNDEFINED_EPOCH)


def latest(log_end: int, epochs: LeaderEpochs) -> FoundOffset:
    """Return the end of the log."""
    return FoundOffset(NO_TIMESTAMP, log_end, epochs.latest)


def of_max_timestamp(segments: Segments) -> FoundOffset | None:
    """Return the first record with the largest timestamp."""
    segment = max(segments, key=lambda segment: segment.largest.timestamp)
    largest = segment.largest
    for batch in segment.batches_from(segment.index.lookup(largest.offset)):
        if batch.header.max_timestamp == largest.timestamp:
            for record in _records(segment, batch):
                if record.timestamp == largest.timestamp:
                    return FoundOffset(record.timestamp, record.offset, batch.header.leader_epoch)
            return None
    return None


def of_timestamp(segments: Segments, timestamp: int, log_start: int) -> FoundOffset | None:
    """Return the first record after `log_start` with this timestamp or a later one."""
    for segment in segments:
        if segment.largest_timestamp >= timestamp:
            found = _in_segment(segment, timestamp, log_start)
            if found is not None:
                return found
    return None


def _in_segment(segment: Segment, timestamp: int, log_start: int) -> FoundOffset | None:
    begin = max(segment.time_index.lookup(timestamp).offset, log_start)
    for batch in segment.batches_from(segment.index.lookup(begin)):
        if batch.header.max_timestamp >= timestamp:
            for record in _records(segment, batch):
                if record.timestamp >= timestamp and record.offset >= log_start:
                    return FoundOffset(record.timestamp, record.offset, batch.header.leader_epoch)
    return None


def _records(segment: Segment, batch: BatchAt) -> Iterator[Record]:
    data = segment.file.read(batch.position, batch.header.size)
    return records(data, 0, batch.header)
