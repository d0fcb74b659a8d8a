"""Tracks a replica's log offsets, epochs and snapshots, without holding any records."""

from bisect import bisect_right
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.typed_tuples import with_typed_equality


@dataclass(slots=True)
class LogView:
    """What the core knows about the log: its start, end, epochs and snapshots.

    `end_offset` advances as soon as the core decides to append, and `synced_offset` catches up once the
    records are on disk. A voter only acknowledges records below `synced_offset`.
    """

    start_offset: int
    end_offset: int
    synced_offset: int
    epoch_starts: list[tuple[int, int]] = field(default_factory=list)
    """Each epoch's first offset, as (epoch, offset) pairs in ascending order."""
    snapshot_sizes: dict[EpochAndOffset, int] = field(default_factory=dict)
    """The size of each complete snapshot, in bytes."""

    @classmethod
    def recovered(
        cls,
        start_offset: int,
        end_offset: int,
        epoch_starts: Iterable[tuple[int, int]],
        snapshot_sizes: Mapping[EpochAndOffset, int],
    ) -> "LogView":
        """Create the view for a log that has been recovered and synced."""
        return cls(start_offset, end_offset, end_offset, list(epoch_starts), dict(snapshot_sizes))

    @property
    def end(self) -> EpochAndOffset:
        """The end offset and the last record's epoch, which elections use to compare logs."""
        return EpochAndOffset(self.last_epoch, self.end_offset)

    @property
    def last_epoch(self) -> int:
        """The last record's epoch. For an empty log, the latest snapshot's epoch, or else 0."""
        if self.epoch_starts:
            return self.epoch_starts[-1][0]
        latest = self.latest_snapshot
        return latest.epoch if latest is not None else 0

    @property
    def latest_snapshot(self) -> EpochAndOffset | None:
        return max(self.snapshot_sizes, default=None)

    @property
    def earliest_snapshot(self) -> EpochAndOffset | None:
        return min(self.snapshot_sizes, default=None)

    def append(self, epoch: int, base_offset: int, end_offset: int) -> None:
        """Record that a batch from `epoch` was appended."""
        assert base_offset == self.end_offset, "the log has no gaps"
        assert end_offset > base_offset, "an append has records"
        assert epoch >= self.last_epoch, "epochs never decrease along the log"

        if not self.epoch_starts or self.epoch_starts[-1][0] != epoch:
            self.epoch_starts.append((epoch, base_offset))
        self.end_offset = end_offset

    def truncate_to(self, offset: int) -> None:
        """Remove everything at or above `offset`."""
        assert self.start_offset <= offset <= self.end_offset, "truncation stays within the log"
        self.epoch_starts = [entry for entry in self.epoch_starts if entry[1] < offset]
        self.end_offset = offset
        self.synced_offset = min(self.synced_offset, offset)

    def restart_at(self, snapshot: EpochAndOffset, size: int) -> None:
        """Remove all records and older snapshots, and restart the log after the leader's `snapshot`."""
        self.snapshot_sizes = {known: n for known, n in self.snapshot_sizes.items() if known >= snapshot}
        self.snapshot_sizes[snapshot] = size
        self.epoch_starts = []
        self.start_offset = self.end_offset = self.synced_offset = snapshot.offset

    def delete_before(self, snapshot: EpochAndOffset) -> list[EpochAndOffset]:
        """Advance the log start to the end of `snapshot`, and remove and return the older snapshots."""
        assert snapshot in self.snapshot_sizes, "the log begins where a snapshot ends"
        self.start_offset = max(self.start_offset, snapshot.offset)
        self._drop_epochs_before(self.start_offset)

        older = sorted(known for known in self.snapshot_sizes if known < snapshot)
        for known in older:
            del self.snapshot_sizes[known]
        return older

    def end_of_epoch(self, epoch: int) -> EpochAndOffset:
        """Return this log's largest epoch that is at most `epoch`, and that epoch's end offset."""
        starts = self.epoch_starts
        if not starts or epoch > starts[-1][0]:
            return self.end

        if epoch == starts[-1][0]:
            end = EpochAndOffset(epoch, self.end_offset)
        else:
            index = bisect_right(starts, epoch, key=lambda entry: entry[0])
            floor = starts[index - 1][0] if index else epoch
            end = EpochAndOffset(floor, starts[index][1])

        earliest = self.earliest_snapshot
        # The log has no records from this epoch, so use the snapshot's epoch, which is the last epoch before
        # the log start.
        if earliest is not None and end.offset == earliest.offset and end.epoch == epoch:
            return earliest
        return end

    def _drop_epochs_before(self, offset: int) -> None:
        kept = [entry for entry in self.epoch_starts if entry[1] >= offset]
        covering = [entry for entry in self.epoch_starts if entry[1] < offset]
        if covering and offset < self.end_offset and (not kept or kept[0][1] > offset):
            kept.insert(0, (covering[-1][0], offset))
        self.epoch_starts = kept


@with_typed_equality
class Matches(NamedTuple):
    """The follower's log is a prefix of this log."""


@with_typed_equality
class Diverges(NamedTuple):
    """The follower must truncate to the end of this epoch."""

    end: EpochAndOffset


@with_typed_equality
class NeedsSnapshot(NamedTuple):
    """The log no longer has the records, so the follower needs a snapshot."""

    snapshot: EpochAndOffset


def compare_position(log: LogView, offset: int, epoch: int) -> Matches | Diverges | NeedsSnapshot:
    """Compare a follower's log, which ends at `offset` in `epoch`, with this one (KIP-595, KIP-630)."""
    latest = log.latest_snapshot
    earliest = log.earliest_snapshot
    if offset == 0 and latest is not None and latest.offset > 0:
        # A replica with an empty log always starts from a snapshot.
        return NeedsSnapshot(latest)
    if offset == 0 and log.start_offset == 0:
        return Matches()

    if latest is not None and earliest is not None:
        before_start = offset < log.start_offset or (offset == log.start_offset and epoch != earliest.epoch)
        if before_start or epoch < earliest.epoch:
            return NeedsSnapshot(latest)

    end = log.end_of_epoch(epoch)
    if end.epoch != epoch or end.offset < offset:
        return Diverges(end)
    return Matches()
