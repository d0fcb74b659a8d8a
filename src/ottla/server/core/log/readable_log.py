"""The read side of a log: records, timestamp lookups, transactions and producers."""

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import Final, TypeVar

from ottla.host.ports import CacheOnly
from ottla.protocol.ids import LeaderEpoch, Offset, TopicPartition
from ottla.protocol.records.batch import NO_TIMESTAMP
from ottla.protocol.records.invalid_record import (
    CorruptBatch,
    InvalidRecord,
    UnsupportedCompression,
)
from ottla.protocol.records.work import WithJobs, WorkBudget, run_or_offload
from ottla.server.core.log import offset_lookup
from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps, read_when_cached
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.offset_lookup import FoundOffset, LogGone
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.segments.read_plan import OffsetOutOfRange, Slice, plan_read
from ottla.server.core.log.segments.segments import ReadableSegments, Segments
from ottla.server.core.log.segments.transaction_index import IndexDamaged
from ottla.server.core.log.segments.verification import RecentAppends, Verified, verify

T = TypeVar("T")
UNREADABLE: Final = (CorruptBatch, IndexDamaged, InvalidRecord, UnsupportedCompression)
"""The errors that reading a log can raise if its files are corrupt. They don't affect other logs."""


class ReadableLog(ABC):
    """The read-only half of `PartitionLog`."""

    truncations: int

    def __init__(
        self,
        partition: TopicPartition,
        segments: Segments,
        epochs: LeaderEpochs,
        producers: ProducerLog,
        log_start_offset: int,
        log_end_offset: int,
        cache_only: CacheOnly,
    ) -> None:
        self.cache_only = cache_only
        self.partition = partition
        self.segments = segments
        self.readable: ReadableSegments = segments
        """The segments that readers see. Tiered storage replaces this with a view that includes remote
        segments."""
        self.epochs = epochs
        self.log_start_offset = Offset(log_start_offset)
        self.log_end_offset = Offset(log_end_offset)
        self._producers = producers
        self._state = producers.state
        self.recent_appends = RecentAppends()
        self._damaged_offset: int | None = None
        self._damaged_remote_offset: int | None = None

    @property
    @abstractmethod
    def is_deleted(self) -> bool:
        """Whether the log has been deleted. If so, its segment paths may now belong to a new log."""

    @property
    @abstractmethod
    def local_start_offset(self) -> Offset:
        """The first offset on local disk. It only exceeds `log_start_offset` in a tiered log."""

    @property
    def size(self) -> int:
        """The total size of the local segments, in bytes."""
        return self.segments.size

    @property
    def latest_epoch(self) -> int:
        """The leader epoch of the last record, or -1 if unknown."""
        return self.epochs.latest

    def read(
        self, start_offset: Offset, max_bytes: int, *, end_offset: Offset, min_one_message: bool
    ) -> Slice:
        """Find the batches from `start_offset` up to `end_offset`. Raises OffsetOutOfRange.

        The caller is responsible for reading the slice's bytes from its file.
        """
        if not self.log_start_offset <= start_offset <= self.log_end_offset:
            raise self._out_of_range(start_offset)
        return plan_read(
            self.readable, start_offset, max_bytes, end_offset, self.log_end_offset, min_one_message
        )

    def verify(self, found: Slice, start: Offset, batches_max: int) -> Verified:
        """Shorten the result of a read at `start` to its intact batches. See `verification.verify`."""
        verified = verify(self.readable, found, start, self.log_end_offset, self.epochs.latest, batches_max)
        if self._damaged_offset is not None and start <= self._damaged_offset < verified.slice.next_offset:
            self._damaged_offset = None  # the damage was only in the page cache, or the file was replaced
        return verified

    @property
    def damaged_offset(self) -> int | None:
        """The offset at which a read found this replica damaged, as long as that offset is on its disk."""
        offset = self._damaged_offset
        return (
            offset if offset is not None and self.local_start_offset <= offset < self.log_end_offset else None
        )

    def note_damage(self, offset: int) -> bool:
        """Remember that a read at `offset` has failed. Return whether that is news.

        Damage in tiered storage is kept apart, because repairing this replica wouldn't fix it.
        """
        if offset < self.local_start_offset:
            is_news = offset != self._damaged_remote_offset
            self._damaged_remote_offset = offset
            return is_news
        if self.damaged_offset is not None:
            return False
        self._damaged_offset = offset
        return True

    def read_when_cached(self, read: Callable[[], T]) -> DiskSteps[T]:
        """Call `read` once workers have cached the bytes it needs. Raises LogGone or OSError."""
        return read_when_cached(self.cache_only, partial(self._read_unless_deleted, read))

    def _read_unless_deleted(self, read: Callable[[], T]) -> T:
        if self.is_deleted:
            raise LogGone
        return read()

    def last_stable_offset(self, high_watermark: Offset) -> Offset:
        """Return the offset up to which all transactions are complete and replicated."""
        if self._state.first_unstable_offset is None:
            return high_watermark
        self._state.unreplicated.on_high_watermark(min(high_watermark, self.log_end_offset))
        unstable = self.first_unstable_offset
        return high_watermark if unstable is None else min(unstable, high_watermark)

    @property
    def first_unstable_offset(self) -> Offset | None:
        """The oldest open transaction's first offset, clamped to the log start offset."""
        unstable = self._state.first_unstable_offset
        return None if unstable is None else Offset(max(unstable, self.log_start_offset))

    def aborted_transactions(self, start: Offset, end: Offset) -> list[tuple[int, int]]:
        """Return (producer id, first offset) for each aborted transaction between `start` and `end`."""
        aborted = self.readable.aborted_transactions(start, end)
        return [(transaction.producer_id, transaction.first_offset) for transaction in aborted]

    def end_of_records(self) -> Offset:
        """Return the offset after the last batch. The log end may be higher if the last segment is empty."""
        end = next((segment.next_offset() for segment in reversed(list(self.segments)) if segment.size), 0)
        return max(Offset(end), self.log_start_offset)

    def end_offset_for_epoch(self, epoch: LeaderEpoch) -> tuple[int, int]:
        """Return the largest known epoch up to `epoch` and its end offset, or (-1, -1) if unknown."""
        return self.epochs.end_offset_for(epoch, self.log_end_offset)

    def earliest_offset(self) -> FoundOffset:
        return offset_lookup.earliest(self.log_start_offset, self.epochs)

    def with_epoch(self, offset: int) -> FoundOffset:
        return FoundOffset(NO_TIMESTAMP, offset, self.epochs.epoch_at(offset))

    def latest_offset(self) -> FoundOffset:
        return offset_lookup.latest(self.log_end_offset, self.epochs)

    def offset_of_max_timestamp(self, allowance: WorkBudget) -> WithJobs[FoundOffset | None]:
        """Return the first record with the largest timestamp, or None if the log is empty."""
        batch = yield from self.read_when_cached(partial(offset_lookup.newest_batch, self.readable))
        if batch is None:
            return None
        return (yield from run_or_offload(allowance, partial(batch.find, batch.header.max_timestamp, 0)))

    def offset_for_timestamp(self, timestamp: int, allowance: WorkBudget) -> WithJobs[FoundOffset | None]:
        """Find the first record at or after `timestamp`, if any, scanning in short steps.

        Raises LogGone if the log is deleted or truncated during the scan.
        """
        truncations = self.truncations
        start: int = self.log_start_offset

        # The segments can change during a job or a pause, so each step looks up its position again by offset.
        while batch := (
            yield from self.read_when_cached(partial(self._first_batch, timestamp, start, truncations))
        ):
            start = max(start, self.log_start_offset)
            found = yield from run_or_offload(allowance, partial(batch.find, timestamp, start))
            if self.is_deleted or self.truncations != truncations:
                raise LogGone
            if found is not None:
                return found

            start = batch.header.last_offset + 1
            yield PAUSE
            allowance.renew()
        return None

    def _first_batch(
        self, timestamp: int, start: int, truncations: int
    ) -> offset_lookup.CandidateBatch | None:
        if self.truncations != truncations:  # the records already scanned may have been replaced
            raise LogGone
        return offset_lookup.first_batch(self.readable, timestamp, max(start, self.log_start_offset))

    def producer(self, producer_id: int) -> ProducerEntry | None:
        """Return a producer's state in this log, or None if the producer is unknown."""
        return self._state.producers.get(producer_id)

    def producers(self) -> list[ProducerEntry]:
        """Return the active producers."""
        return list(self._state.producers.values())

    def producer_snapshot(self) -> bytes:
        """Return the active producers in the format of a snapshot."""
        return bytes(self._state.snapshot.encode())

    def _out_of_range(self, offset: int) -> OffsetOutOfRange:
        bound = (
            f"starting from offset: {self.log_start_offset}"
            if offset < self.log_start_offset
            else f"upto {self.log_end_offset}"
        )
        return OffsetOutOfRange(
            f"Received request for offset {offset} for partition {self.partition}, "
            f"but we only have log segments {bound}."
        )
