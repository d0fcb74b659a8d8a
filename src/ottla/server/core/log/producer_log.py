"""The producers of a log and their snapshots: updated by appends, rebuilt from the log at startup."""

from collections import deque
from collections.abc import Iterator
from functools import cache

from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.origin import Origin
from ottla.server.core.log.producer_entry import NO_OFFSET, ProducerEntry
from ottla.server.core.log.producer_snapshots import ProducerSnapshots, SnapshotDamaged, decode
from ottla.server.core.log.producer_state import ProducerState, Staged
from ottla.server.core.log.segment import Segment
from ottla.server.core.log.segments import Segments
from ottla.server.core.log.transaction_index import AbortedTransaction

PRODUCER_EXPIRATION_MS = 24 * 60 * 60 * 1000
"""Kafka's default of `producer.id.expiration.ms`."""
_BATCHES_PER_STEP = 1000


class ProducerLog:
    """The producer state of one log. `state` includes all batches below `end_offset`."""

    def __init__(self, state: ProducerState, snapshots: ProducerSnapshots, expiration_ms: int) -> None:
        self.state = state
        self.snapshots = snapshots
        self.expiration_ms = expiration_ms
        self.end_offset = 0
        self.snapshot_offset = 0

    def appended(self, staged: Staged, segment: Segment) -> None:
        """Apply `staged` after a write to `segment`, and add aborted transactions to its index."""
        state = self.state
        state.commit(staged)
        for completed in staged.completed:
            assert completed.last_offset >= segment.base_offset, "a segment indexes only its own markers"
            if completed.aborted:
                segment.transactions.append(
                    AbortedTransaction(
                        completed.producer_id,
                        completed.first_offset,
                        completed.last_offset,
                        state.stable_offset_after(completed),
                    )
                )
            state.complete(completed)

    def take_snapshot(self) -> None:
        """Write a snapshot, unless a snapshot of the current state already exists."""
        if self.end_offset > self.snapshot_offset:
            self.snapshots.write(self.end_offset, self.state.snapshot)
            assert self.snapshots.latest == self.end_offset, "no snapshot contains truncated records"
            self.snapshot_offset = self.end_offset

    def restart_at(self, offset: int) -> None:
        """Remove all state, because the log starts again at `offset`."""
        self.state.clear()
        self.snapshots.remove_all()
        self.snapshot_offset = 0
        self.end_offset = offset
        assert self.state.first_unstable_offset is None, "an empty log has no open transaction"

    def restart_from(self, offset: int, snapshot: bytes) -> None:
        """Replace all state by another replica's snapshot at `offset`, which the caller has validated."""
        self.restart_at(offset)
        self.state.load(decode(snapshot))
        self.snapshots.adopt(offset, snapshot)
        self.snapshot_offset = offset

    def forget_all(self) -> None:
        """Remove all producers, and store that in the snapshot at the end. Earlier snapshots stay."""
        self.state.clear()
        self.snapshots.remove(self.end_offset)
        self.snapshots.adopt(self.end_offset, bytes(self.state.snapshot.encode()))
        self.snapshot_offset = self.end_offset

    def snapshot_at(self, segments: Segments, offset: int, now_ms: int) -> bytes:
        """Return the snapshot at the start of a segment. Raises ColdRead, CorruptBatch and OSError."""
        if offset not in self.snapshots.offsets:  # someone has deleted the file
            state = ProducerState(self.state.partition, high_watermark=offset)
            earlier = ProducerLog(state, self.snapshots, self.expiration_ms)
            deque(earlier.replay(segments, segments.first.base_offset, offset, now_ms), maxlen=0)
            self.snapshots.write(offset, earlier.state.snapshot)
        return self.snapshots.content(offset)

    def rebuild(self, segments: Segments, log_start: int, end: int, now_ms: int) -> Iterator[None]:
        """Call `replay`, then replace the snapshots after `end` by a snapshot of the new state."""
        for offset in [offset for offset in self.snapshots.offsets if offset > end]:
            self.snapshots.remove(offset)
        yield from self.replay(segments, log_start, end, now_ms)
        self.take_snapshot()

    def replay(self, segments: Segments, log_start: int, end: int, now_ms: int) -> Iterator[None]:
        """Rebuild the state at the offset `end` from a snapshot and the batches after it, in short steps.

        Batches before `log_start` count too, so that a restart does not change the state. But damage in a
        segment with only such batches must not prevent startup.
        """
        self._load_snapshot(segments, end, now_ms)
        if end > self.end_offset:
            for segment in segments.between(self.end_offset, end):
                try:
                    yield from self._read(segment, max(segment.base_offset, self.end_offset), end)
                except CorruptBatch:
                    if end > log_start and segment in segments.between(log_start, end):
                        raise
                    self.state.clear()  # the damage may hide the markers of open transactions
        assert self.end_offset <= end, "the state of producers contains no truncated records"
        self.end_offset = end

    def _load_snapshot(self, segments: Segments, end: int, now_ms: int) -> None:
        """Load the latest snapshot of `segments` up to `end`, unless the current state is as recent."""
        begin = segments.first.base_offset if len(segments) else end
        usable = [offset for offset in self.snapshots.offsets if begin <= offset <= end]
        if max(usable, default=begin) <= self.end_offset <= end:
            return
        self.state.clear()
        self.end_offset = self.snapshot_offset = begin
        for offset in reversed(usable):
            try:
                entries = self.snapshots.read(offset)
            except SnapshotDamaged:
                self.snapshots.remove(offset)
                continue
            self.state.load(_active_after(now_ms - self.expiration_ms, entries, segments))
            self.end_offset = self.snapshot_offset = offset
            return

    def _read(self, segment: Segment, start: int, end: int) -> Iterator[None]:
        """Apply the batches of `segment` between the offsets. Does not change its indexes."""
        position = segment.position_of(start)
        limit = segment.position_of(end)
        staged = Staged()
        for count, (at, header) in enumerate(segment.batches_from(position, limit), 1):
            if header.producer_id >= 0:
                data = segment.file.read(at, header.size) if header.is_control else b""
                self.state.stage(staged, data, 0, header, header.base_offset, Origin.REPLICATION)
            if count % _BATCHES_PER_STEP == 0:
                self._apply(staged)
                staged = Staged()
                yield
        self._apply(staged)
        yield

    def _apply(self, staged: Staged) -> None:
        self.state.commit(staged)
        for completed in staged.completed:
            self.state.complete(completed)


def _active_after(limit_ms: int, entries: list[ProducerEntry], segments: Segments) -> Iterator[ProducerEntry]:
    """Yield the producers of a snapshot that have an open transaction, or may have written after `limit_ms`.

    A snapshot has only the timestamps of records, which can be much older than their append. The
    modification time of the segment is never older.
    """

    @cache
    def is_recent(segment: Segment) -> bool:
        return (segment.file.modified_ms() or limit_ms) > limit_ms

    for entry in entries:
        offset = entry.last_data_offset
        if (
            entry.transaction_start != NO_OFFSET
            or entry.last_timestamp > limit_ms
            or any(map(is_recent, segments.between(offset, offset + 1)))
        ):
            yield entry
