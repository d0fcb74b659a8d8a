"""The durable state of a node's staged logs, and which of them a restore point continues. This is pure."""

from hashlib import sha256
from typing import NamedTuple, Self

from msgspec import Struct, field, msgpack
from msgspec.structs import replace

from ottla.backup.repository.manifest import Manifest, PartitionCopy
from ottla.server.core.tiering.records import PartitionId


class Target(NamedTuple):
    """A restore point. A store that was rolled back can have another manifest with the same numbers."""

    series: int
    number: int
    point_ms: int
    digest: bytes

    @classmethod
    def of(cls, point: Manifest) -> Self:
        return cls(point.series, point.number, point.point_ms, sha256(msgpack.encode(point)).digest())


class StagedLog(Struct, array_like=True):
    """A log with batches of one partition, as the cluster had them. It can serve many restore points."""

    id: int
    partition: PartitionId
    copy: PartitionCopy
    """The copy in the latest restore point that the log was filled for."""
    number: int
    """The log has that copy's batches from the manifests up to this one."""
    used_ms: int = 0
    """The time of the newest restore point that needs the log, or 0 until it is complete for one."""
    deleted_below: int = 0
    """Where the partition started when the log was last kept for a new series."""
    log_dir: int | None = None
    """The index of its log directory. A log gets a directory with its first batch."""
    start_offset: int = 0
    end_offset: int = 0
    segments: dict[int, int] = field(default_factory=dict)
    """The bytes of each segment with records from `start_offset` on, by base offset."""
    cut: int | None = None
    """The offset from which on a promotion changes the log. The original batches are in its tail file."""
    damage: str = ""

    def continued(self, copy: PartitionCopy, *, is_same_series: bool) -> "StagedLog | None":
        """Return the state with which this log goes on as `copy`, or None if that needs a new log."""
        old = self.copy
        skips_history = self.log_dir is not None and copy.has_history and copy.start_offset > self.end_offset
        has_wrong_start = old.lacks_producers and not copy.lacks_producers
        if self.damage or skips_history or has_wrong_start:
            return None
        if is_same_series and copy.id == old.id:
            return replace(self, copy=copy)
        # Within one leader epoch, a log only grows, unless compaction removes records.
        is_same_log = copy.leader_epoch == old.leader_epoch and not copy.has_gaps
        is_later = old.start_offset <= copy.start_offset and old.end_offset <= copy.end_offset
        # Deleted records can share a segment with others. They outlast at most one more series.
        keeps_deleted = any(base < self.deleted_below for base in self.segments)
        if not (is_same_log and is_later) or keeps_deleted:
            return None
        return replace(self, copy=copy, number=copy.began_after, deleted_below=copy.log_start_offset)

    @property
    def needed_from(self) -> int:
        """The first offset of `copy` that the log lacks."""
        return max(self.end_offset, self.copy.start_offset)


class Checkpoint(Struct):
    """The logs of one node, as far as they are on disk."""

    cluster_id: str = ""
    target: Target | None = None
    """The restore point that the `current` logs were last filled for, perhaps in part."""
    current: list[int] = field(default_factory=list)
    logs: dict[int, StagedLog] = field(default_factory=dict)
    last_id: int = 0
    is_clean: bool = False
    """Whether the logs were closed."""

    def plan(self, copies: dict[PartitionId, PartitionCopy], *, is_same_series: bool) -> list[StagedLog]:
        """Return a log for each copy. `is_same_series` says that their manifest follows that of `target`."""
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
