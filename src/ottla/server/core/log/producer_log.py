"""The producers of a log and their snapshots: updated by appends, rebuilt from the log after a start."""

from collections.abc import Iterator

from ottla.protocol.ports import File
from ottla.server.core.log.origin import Origin
from ottla.server.core.log.producer_snapshots import ProducerSnapshots, SnapshotDamaged
from ottla.server.core.log.producer_state import ProducerState, Staged, is_expired
from ottla.server.core.log.segment import Segment
from ottla.server.core.log.segments import Segments
from ottla.server.core.log.transaction_index import AbortedTransaction

PRODUCER_EXPIRATION_MS = 24 * 60 * 60 * 1000
"""Kafka's default of `producer.id.expiration.ms`."""
_BATCHES_PER_STEP = 1000


class ProducerLog:
    """`state` includes all batches below `end_offset`."""

    def __init__(self, state: ProducerState, snapshots: ProducerSnapshots, expiration_ms: int) -> None:
        self.state, self.snapshots, self.expiration_ms = state, snapshots, expiration_ms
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

    def take_snapshot(self) -> File | None:
        """Write a snapshot, unless there is one of this state. The caller must sync the file."""
        if self.end_offset <= self.snapshot_offset:
            return None
        file = self.snapshots.write(self.end_offset, self.state.snapshot)
        assert self.snapshots.latest == self.end_offset, "no snapshot contains truncated records"
        self.snapshot_offset = self.end_offset
        return file

    def log_start_advanced(self, log_start: int) -> None:
        """Called after the log start moved to `log_start`. Producers stay known."""
        self.state.replicated_to(log_start)
        self.end_offset = max(self.end_offset, log_start)
        latest = self.snapshots.latest
        self.snapshot_offset = log_start if latest is None else latest
        assert self.snapshot_offset <= self.end_offset, "a snapshot contains only records of the log"

    def restart_at(self, offset: int) -> None:
        """Remove all state, because the log starts again at `offset`."""
        self.state.clear()
        self.snapshots.remove_all()
        self.snapshot_offset, self.end_offset = 0, offset
        assert self.state.first_unstable_offset is None, "an empty log has no open transaction"

    def rebuild(
        self, segments: Segments, begin: int, end: int, now_ms: int, *, clean: bool = False
    ) -> Iterator[None]:
        """Rebuild the state at the offset `end`, in short steps.

        Loads the last snapshot up to `end` and applies the batches after it. `begin` is the base offset of
        the first segment on disk. It may be before the log start offset: those batches count too, so that a
        restart does not change the state. `clean` means that the log was closed by a clean shutdown. If it
        has no snapshot then, it has no producers.
        """
        bases = segments.base_offsets[-2:]
        if clean and self.snapshots.latest is None:
            for offset in (*bases, end):
                self.end_offset = offset
                self.take_snapshot()
            return
        was_empty = not self.state.producers and self.state.first_unstable_offset is None
        nothing_to_do = was_empty and self.end_offset >= end
        self._load_snapshot(begin, end, now_ms)
        if end > self.end_offset and not nothing_to_do:
            for segment in segments.between(self.end_offset, end):
                start = self.end_offset = max(segment.base_offset, self.end_offset)
                if segment.base_offset in bases:
                    self.take_snapshot()
                yield from self._read(segment, start, end)
        assert self.end_offset <= end, "the state of producers contains no truncated records"
        self.end_offset = end
        self.take_snapshot()

    def _load_snapshot(self, begin: int, end: int, now_ms: int) -> None:
        """Load the last snapshot up to `end`, or start without producers at `begin`."""
        for offset in [offset for offset in self.snapshots.offsets if not begin <= offset <= end]:
            self.snapshots.remove(offset)
        if end == self.end_offset:
            return
        self.state.clear()
        self.end_offset = self.snapshot_offset = begin
        while (latest := self.snapshots.latest) is not None:
            assert begin <= latest <= end, "only a snapshot within the log is loaded"
            try:
                entries = self.snapshots.read(latest)
            except SnapshotDamaged:
                self.snapshots.remove(latest)
                continue
            self.state.load(e for e in entries if not is_expired(e, now_ms, self.expiration_ms))
            self.end_offset = self.snapshot_offset = latest
            return

    def _read(self, segment: Segment, start: int, end: int) -> Iterator[None]:
        """Apply the batches of `segment` between the offsets. Does not change its indexes."""
        position, limit = segment.position_of(start), segment.position_of(end)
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
