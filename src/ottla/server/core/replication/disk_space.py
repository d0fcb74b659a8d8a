"""Decides when to reject producers, so that full disks take down at most one broker.

A log directory is *short* of space if its free bytes are below its reserve (see `protocol/disk_reserve.py`).

Replicas receive the same records, so their disks fill up together. A leader therefore rejects producers as
soon as any in-sync replica is short. The exception is when only one broker is short and the cluster can spare
that broker. In that case, the broker halts when its disk is full, and the other brokers continue.
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from ottla.protocol.disk_reserve import RESERVE_BYTES_MAX, reserve_bytes
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.replication.leader import LeaderReplica

_FILL_BYTES_PER_S_MAX: Final = 2**29
CHECK_INTERVAL_S_MIN: Final = 1.0
_CHECK_INTERVAL_S_MAX: Final = 15.0


class DirectorySpace(NamedTuple):
    """A measurement of one log directory's disk usage."""

    path: str
    free_bytes: int
    sizes: Mapping[TopicPartition, int]
    """Each log's size in bytes. This may be empty if at least RESERVE_BYTES_MAX are free."""


class LowSpace(NamedTuple):
    """A log directory that is short of space."""

    space: DirectorySpace
    reserve_bytes: int
    """The size of the reserve. It never shrinks while the directory is short, because a log's size drops
    before the log's files are removed."""


class DiskSpace:
    """Tracks which log directories are short of space, according to each broker's last response."""

    __slots__ = ("_assigned", "_image", "_scanned", "low_space")

    def __init__(self, image: Callable[[], MetadataImage]) -> None:
        """Create the tracker. `image` is a function that returns the current metadata."""
        self._image = image
        self._scanned: TopicsImage | None = None
        self._assigned: set[int] = set()
        """The brokers that host at least one replica, as of the `_scanned` topics image."""
        self.low_space: dict[int, dict[str, LowSpace]] = {}
        """The short directories, keyed by broker and then by path. Brokers with enough space have no
        entry."""

    def update(self, broker: int, directories: Sequence[DirectorySpace]) -> None:
        """Replace one broker's measurements."""
        before = self.low_space.pop(broker, {})
        for space in directories:
            reserve = reserve_bytes(sum(space.sizes.values()))
            if space.path in before:
                reserve = max(reserve, before[space.path].reserve_bytes)
            if space.free_bytes < reserve:
                self.low_space.setdefault(broker, {})[space.path] = LowSpace(space, reserve)

    def is_low_on_space(self, broker: int, partition: TopicPartition) -> bool:
        """Return whether the broker's replica of `partition` is in a directory that is short of space."""
        return any(partition in low.space.sizes for low in self.low_space.get(broker, {}).values())

    def check_room(self, partition: TopicPartition, leader: LeaderReplica) -> None:
        """Raise AppendRefused if the leader must reject produce requests for lack of disk space."""
        if short := self.blocking_brokers(partition, leader):
            raise AppendRefused(
                ErrorCode.KAFKA_STORAGE_ERROR,
                f"Brokers {short} don't have enough disk space for more records in {partition}.",
            )

    def blocking_brokers(self, partition: TopicPartition, leader: LeaderReplica) -> list[int]:
        """Return the brokers whose lack of space makes the leader reject produce requests, if it does."""
        short = sorted(broker for broker in leader.isr if self.is_low_on_space(broker, partition))
        # Internal topics are exempt, because tiered storage must write to its own topic to free space.
        is_exempt = partition.topic.startswith("__")
        return short if short and not is_exempt and not self._can_spare_one(leader) else []

    def _can_spare_one(self, leader: LeaderReplica) -> bool:
        fenced = [broker.id for broker in self._image().brokers.sorted() if broker.fenced]
        impaired = [broker for broker in {*self.low_space, *fenced} if self._has_replicas(broker)]
        return len(impaired) == 1 and len(leader.isr) > leader.min_isr

    def _has_replicas(self, broker: int) -> bool:
        """Return whether a broker hosts any replicas. A drained broker stays registered after it stops."""
        topics = self._image().topics
        if topics is not self._scanned:
            self._scanned = topics
            self._assigned = {
                replica
                for topic in topics.sorted_by_name()
                for _, partition in topic.sorted_partitions()
                for replica in partition.replicas
            }
        return broker in self._assigned


def check_interval_s(directories: Sequence[DirectorySpace]) -> float:
    """Return how long to wait before measuring again.

    The interval shrinks as free space does, down to `CHECK_INTERVAL_S_MIN`, so that a directory doesn't reach
    its reserve unnoticed.
    """
    spare_bytes = min((space.free_bytes for space in directories), default=0) - RESERVE_BYTES_MAX
    return max(CHECK_INTERVAL_S_MIN, min(_CHECK_INTERVAL_S_MAX, spare_bytes / _FILL_BYTES_PER_S_MAX))
