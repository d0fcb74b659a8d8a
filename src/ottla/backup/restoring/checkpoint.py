"""A node's durable record of its staged logs, and the rules for reusing them. This module is pure."""

from hashlib import sha256
from typing import NamedTuple, Self

from msgspec import Struct, field, msgpack
from msgspec.structs import replace

from ottla.backup.repository.manifest import Manifest, PartitionCopy
from ottla.server.core.tiering.records import PartitionId


class Target(NamedTuple):
    """Identifies a restore point, even if the store was rolled back and manifest numbers were reused."""

    series: int
    number: int
    point_ms: int
    digest: bytes

    @classmethod
    def of(cls, point: Manifest) -> Self:
        return cls(point.series, point.number, point.point_ms, sha256(msgpack.encode(point)).digest())


class StagedLog(Struct, array_like=True):
    """A local log of one partition's original batches, which can serve many restore points."""

    id: int
    partition: PartitionId
    copy: PartitionCopy
    """The partition's copy in the latest restore point that this log was filled for."""
    number: int
    """The number of the last manifest whose batches have been added to the log."""
    used_ms: int = 0
    """The time of the newest restore point that needs this log. It is 0 until the log has completely covered
    a restore point."""
    deleted_below: int = 0
    """The partition's start offset when this log was last carried over to a new series."""
    log_dir: int | None = None
    """The index of the log directory, which is assigned when the first batch arrives."""
    start_offset: int = 0
    end_offset: int = 0
    segments: dict[int, int] = field(default_factory=dict)
    """The size in bytes of each segment with records at or after `start_offset`, keyed by base offset."""
    cut: int | None = None
    """The offset from which a promotion modifies the log. The original batches are saved in the tail file."""
    damage: str = ""

    def continued(self, copy: PartitionCopy, *, is_same_series: bool) -> "StagedLog | None":
        """Return the state with which this log can be reused for `copy`, or None if a new log is needed."""
        old = self.copy
        skips_history = self.log_dir is not None and copy.has_history and copy.start_offset > self.end_offset
        has_wrong_start = old.lacks_producers and not copy.lacks_producers
        if self.damage or skips_history or has_wrong_start:
            return None

        if is_same_series and copy.id == old.id:
            return replace(self, copy=copy)

        # Within one leader epoch, a log only grows, unless compaction removes records. The old copy may have
        # begun on another leader, which had compacted more.
        is_same_log = copy.leader_epoch == old.leader_epoch and not (copy.has_gaps or old.has_gaps)
        is_later = old.start_offset <= copy.start_offset and old.end_offset <= copy.end_offset
        # Deleted records can share a segment with live ones. Keep them for at most one more series.
        keeps_deleted = any(base < self.deleted_below for base in self.segments)
        if not (is_same_log and is_later) or keeps_deleted:
            return None
        return replace(self, copy=copy, number=copy.began_after, deleted_below=copy.log_start_offset)

    @property
    def needed_from(self) -> int:
        """The first offset in `copy` that this log doesn't contain yet."""
        return max(self.end_offset, self.copy.start_offset)


class Checkpoint(Struct):
    """The state of one node's logs, as far as it has been written to disk."""

    cluster_id: str = ""
    target: Target | None = None
    """The restore point that the `current` logs were last filled for. The filling may be incomplete."""
    current: list[int] = field(default_factory=list)
    logs: dict[int, StagedLog] = field(default_factory=dict)
    last_id: int = 0
    is_clean: bool = False
    """Whether the logs were closed cleanly."""

    def plan(self, copies: dict[PartitionId, PartitionCopy], *, is_same_series: bool) -> list[StagedLog]:
        """Return a log for each copy.

        `is_same_series` means that the copies come from `target`, or from a later manifest in its series.
        """
        current = {log.partition: log for log in map(self.logs.get, self.current) if log}
        planned = []
        last_id = self.last_id
        for partition, copy in copies.items():
            old = current.get(partition)
            if (log := old and old.continued(copy, is_same_series=is_same_series)) is None:
                last_id += 1
                log = StagedLog(last_id, partition, copy, number=copy.began_after)
            planned.append(log)
        return planned
