"""A log's producer state and snapshots, which are updated by appends and rebuilt by replay."""

from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from operator import methodcaller
from typing import Final

from ottla.server.core.log.files.read_ahead import FileRange, ReadSteps
from ottla.server.core.log.producers.copies import ProducerCopies, ProducerCopy
from ottla.server.core.log.producers.entry import ProducerEntry
from ottla.server.core.log.producers.replay import SegmentReplay
from ottla.server.core.log.producers.snapshots import (
    ProducerSnapshots,
    SnapshotContent,
    SnapshotDamaged,
    decode,
)
from ottla.server.core.log.producers.state import PRODUCERS_PER_STEP, PendingProducerUpdates, ProducerState
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import Segments
from ottla.server.core.log.segments.transaction_index import AbortedTransaction
from ottla.server.core.log.step_sizes import DEFAULT_STEP_SIZES, StepSizes

_OFFSET_MAX: Final = 2**63 - 1


class ProducerLog:
    """A log's producer state. `state` reflects every batch below `end_offset`."""

    def __init__(
        self, state: ProducerState, snapshots: ProducerSnapshots, step_sizes: StepSizes = DEFAULT_STEP_SIZES
    ) -> None:
        self.state = state
        self.snapshots = snapshots
        self.copies = ProducerCopies()
        self._batches_per_step = step_sizes.replayed_batches
        self.end_offset = 0
        self.snapshot_offset = 0
        self.damage: str | None = None
        """A description of the last corrupt batch that was skipped during a replay."""

    def scratch(self, step_sizes: StepSizes = DEFAULT_STEP_SIZES) -> "ProducerLog":
        """Return an empty state for a separate replay. It doesn't track unreplicated transactions."""
        state = ProducerState(self.state.partition, high_watermark=_OFFSET_MAX)
        return ProducerLog(state, self.snapshots, step_sizes)

    def appended(self, staged: PendingProducerUpdates, segment: Segment) -> None:
        """Apply `staged` after a write to `segment`, and add aborted transactions to the segment's index."""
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

    def take_copy(self) -> None:
        """Keep a copy of the state for later truncations, if one is due (`copies.py`)."""
        self.copies.update(self.state.producers, self.end_offset, self.state.unreplicated.high_watermark)

    def save_committed_copy(self, segment_base: int) -> None:
        """Write the latest committed copy as a snapshot, if the log may be truncated after a restart."""
        high_watermark = self.state.unreplicated.high_watermark
        copy = self.copies.latest_between(segment_base + 1, high_watermark)
        if (
            high_watermark < self.end_offset
            and copy is not None
            and copy.offset not in self.snapshots.offsets
        ):
            content = SnapshotContent()
            content.update({entry.producer_id: entry for entry in copy.entries})
            self.snapshots.write(copy.offset, content)

    def load_deleted(self, entries: Iterable[ProducerEntry], start: int) -> ReadSteps:
        """Fill the empty state with the batches before `start`, from another replica's entries.

        The entries may come from any later offset, because a producer that has since written five more
        batches can't retry those before.
        """
        deleted = map(methodcaller("deleted_part", start), entries)  # lazy, also when compiled
        return self._load(start, deleted, lambda entry: bool(entry.batches))

    def restart_at(self, offset: int, earlier: ProducerState | None) -> None:
        """Replace all state with `earlier`, if any, because the log is restarting at `offset`."""
        self.state.clear()
        self.copies.clear()
        self.snapshots.remove_all()
        self.snapshot_offset = 0
        self.end_offset = offset
        if earlier is not None:
            self.state.roll_back_to(earlier)
            self.snapshots.adopt(offset, bytes(self.state.snapshot.encode()))
            self.snapshot_offset = offset

    def restart_from(self, offset: int, snapshot: bytes) -> None:
        """Replace all state with another replica's snapshot at `offset`, which must have been validated."""
        earlier = self.scratch().state
        earlier.load(decode(snapshot))
        self.restart_at(offset, earlier)

    def forget_all(self) -> None:
        """Forget all producers, and write an empty snapshot at the log end. Older snapshots are kept."""
        self.state.clear()
        self.copies.clear()
        self.snapshots.remove(self.end_offset)
        self.snapshots.adopt(self.end_offset, bytes(self.state.snapshot.encode()))
        self.snapshot_offset = self.end_offset

    def snapshot_at(self, segments: Segments, offset: int) -> bytes:
        """Return the snapshot at the start of a segment. Raises ColdRead, CorruptBatch or OSError."""
        if offset not in self.snapshots.offsets:  # the file was deleted externally
            earlier = self.scratch()
            deque(earlier.replay(segments, segments.first.base_offset, offset), maxlen=0)
            self.snapshots.write(offset, earlier.state.snapshot)
        return self.snapshots.content(offset)

    def rebuild(self, segments: Segments, log_start: int, end: int) -> Iterator[None]:
        """Call `replay`, then replace any snapshots after `end` with a snapshot of the new state."""
        self._remove_snapshots_after(end)
        for _ in self.replay(segments, log_start, end):
            yield
        self.take_snapshot()

    def roll_back_to(self, earlier: "ProducerLog") -> None:
        """Adopt the state from the replay `earlier`, after the log was truncated to that replay's end."""
        self.end_offset = earlier.end_offset
        self.state.roll_back_to(earlier.state)

        self.copies.truncate_to(self.end_offset)
        self._remove_snapshots_after(self.end_offset)
        self.snapshot_offset = self.snapshots.latest or 0
        self.take_snapshot()

    def _remove_snapshots_after(self, end: int) -> None:
        for offset in [offset for offset in self.snapshots.offsets if offset > end]:
            self.snapshots.remove(offset)

    def replay(self, segments: Segments, log_start: int, end: int) -> ReadSteps:
        """Rebuild the state as of offset `end` from a snapshot and the batches that follow it.

        Batches below `log_start` are replayed too, so that a restart doesn't change the state. Corruption is
        skipped if the whole segment is below `log_start`. Corruption anywhere else raises CorruptBatch.
        """
        yield from self._load_snapshot(segments, end)

        if end > self.end_offset:
            must_be_intact = segments.between(log_start, end) if end > log_start else []
            for segment in segments.between(self.end_offset, end):
                on_damage = None if segment in must_be_intact else self._skip_damage
                replay = SegmentReplay(self.state, segment, on_damage, self._batches_per_step)
                yield from replay.steps(self.end_offset, end)

        assert self.end_offset <= end, "the state of producers contains no truncated records"
        self.end_offset = end

    def replay_from_copy(self, copy: ProducerCopy, segment: Segment, end: int) -> ReadSteps:
        """Rebuild the state at `end` from an earlier copy in the same segment, skipping corruption."""
        yield from self._load(copy.offset, copy.entries)
        replay = SegmentReplay(self.state, segment, self._skip_damage, self._batches_per_step)
        yield from replay.steps(copy.offset, end)
        self.end_offset = end

    def _load(
        self,
        offset: int,
        entries: Iterable[ProducerEntry],
        keeps: Callable[[ProducerEntry], bool] | None = None,
    ) -> ReadSteps:
        """Fill the empty state with the producers as of `offset`, optionally filtered by `keeps`."""
        remaining = iter(entries)
        while part := list(islice(remaining, PRODUCERS_PER_STEP)):
            self.state.load(filter(keeps, part))
            yield None
        self.end_offset = offset

    def _load_snapshot(self, segments: Segments, end: int) -> ReadSteps:
        """Load the latest usable snapshot at or below `end`, unless the current state is as recent."""
        begin = segments.first.base_offset if len(segments) else end
        usable = [offset for offset in self.snapshots.offsets if begin <= offset <= end]
        if max(usable, default=begin) <= self.end_offset <= end:
            return

        self.state.clear()
        self.end_offset = self.snapshot_offset = begin
        for offset in reversed(usable):
            if (file := self.snapshots.file(offset)) is not None:
                yield [FileRange.whole(file)]
            try:
                entries = self.snapshots.read(offset)
            except SnapshotDamaged:
                self.snapshots.remove(offset)
                continue

            yield from self._load(offset, entries)
            self.snapshot_offset = offset
            return

    def _skip_damage(self, damage: Exception) -> None:
        # The corruption may have hidden markers, and a transaction left open would block consumers forever.
        self.state.clear()
        self.damage = str(damage)
