"""Finds offsets by timestamp for ListOffsets (`UnifiedLog.fetchOffsetByTimestamp`)."""

from typing import NamedTuple

from ottla.protocol.records.batch import LOG_APPEND_TIME, NO_TIMESTAMP, BatchHeader
from ottla.protocol.records.records import find_spans, record_bytes
from ottla.protocol.records.work import WorkBudget
from ottla.server.core.log.leader_epochs import UNDEFINED_EPOCH, LeaderEpochs
from ottla.server.core.log.segments.segments import ReadableSegments

_SCAN_BYTES_MAX = 1024 * 1024
_SCAN_BATCHES_MAX = 1000
_STEPS_PER_HEADER = 10
"""The cost of scanning one header, in `WorkBudget` steps. A request can scan for about 10 ms before it must
pause."""


class FoundOffset(NamedTuple):
    """An offset, with its record's timestamp and leader epoch (-1 if unknown)."""

    timestamp: int
    offset: int
    leader_epoch: int


class LogGone(Exception):
    """The log was deleted, or its replica changed role, while an operation on it was paused."""


def earliest(log_start: int, epochs: LeaderEpochs) -> FoundOffset:
    """Return the start of the log."""
    entries = epochs.entries()
    is_epoch_known = bool(entries) and entries[0].start_offset <= log_start
    return FoundOffset(NO_TIMESTAMP, log_start, entries[0].epoch if is_epoch_known else UNDEFINED_EPOCH)


def latest(log_end: int, epochs: LeaderEpochs) -> FoundOffset:
    """Return the end of the log."""
    return FoundOffset(NO_TIMESTAMP, log_end, epochs.latest)


class CandidateBatch(NamedTuple):
    """A batch that may contain the record that a lookup is searching for."""

    header: BatchHeader
    data: bytes
    skipped: int
    """The number of headers that were scanned before this batch."""

    def find(self, timestamp: int, start: int, allowance: WorkBudget) -> FoundOffset | None:
        """Return the first record at or after offset `start` whose timestamp is at least `timestamp`."""
        allowance.spend(self.skipped * _STEPS_PER_HEADER)  # one request can search many partitions
        header = self.header
        if header.record_count == 0 or header.max_timestamp < timestamp:
            return None

        is_stamped = header.timestamp_type == LOG_APPEND_TIME
        for span in find_spans(record_bytes(self.data, 0, header, allowance), header.record_count):
            offset = header.base_offset + span.offset_delta
            record_timestamp = (
                header.max_timestamp if is_stamped else header.base_timestamp + span.timestamp_delta
            )
            if record_timestamp >= timestamp and offset >= start:
                return FoundOffset(record_timestamp, offset, header.leader_epoch)
        return None


def newest_batch(segments: ReadableSegments) -> CandidateBatch | None:
    """Return the first batch with the largest timestamp.

    The time index stores that batch's offset, so the scan is short. We give up if the index turns out to be
    wrong.
    """
    segment = segments.newest()
    timestamp, offset = segment.largest
    for skipped, (position, header) in enumerate(segment.batches_from(segment.index.lookup(offset))):
        if header.max_timestamp == timestamp:
            return CandidateBatch(header, segment.file.read(position, header.size), skipped)
        if header.base_offset > offset and skipped >= _SCAN_BATCHES_MAX:
            break
    return None


def first_batch(segments: ReadableSegments, timestamp: int, start: int) -> CandidateBatch | None:
    """Return the first batch that extends to at least offset `start` and time `timestamp`.

    Records that are older than their predecessors aren't in the time index, so the scan can be long. A long
    scan stops early and returns the batch that it has reached, which limits both the scan's duration and the
    number of bytes that must be cached.
    """
    skipped = 0
    for segment in segments.reaching(timestamp, start):
        begin = segment.index.lookup(max(segment.time_index.lookup(timestamp).offset, start))
        for position, header in segment.batches_from(begin):
            if header.last_offset < start:
                continue
            is_step_over = skipped >= _SCAN_BATCHES_MAX or position - begin > _SCAN_BYTES_MAX
            if header.max_timestamp >= timestamp or is_step_over:
                return CandidateBatch(header, segment.file.read(position, header.size), skipped)
            skipped += 1
    return None
