"""The manifest, which records a backup's state after each data object and restore point.

A *series* is a base copy of all partitions, followed by increments. Its manifests are numbered from 0. A
restore point depends on the earlier objects in its own series, and on the mirrored segments that it lists.
Times are in milliseconds since the Unix epoch.
"""

import zlib
from collections.abc import Iterable, Iterator
from enum import IntEnum
from typing import Final, TypeVar

from msgspec import Struct, field, msgpack

from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, is_internal
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering.records import PartitionId, RemoteSegmentMetadata

POSITION_TOPICS: Final = (GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC)
"""The topics that store group positions."""
TIERED: Final = "remote.storage.enable"
"""The topic setting that enables tiered storage."""
_RANGES_MAX: Final = 16
Packed = TypeVar("Packed", bound=Struct)


class PartitionCopy(Struct, array_like=True):
    """Tracks how much of a partition has been copied."""

    id: int
    """Unique within the series. A partition is assigned a new id whenever it has to be recopied."""
    start_offset: int
    """The first offset that a restore writes to disk."""
    end_offset: int
    caught_up_ms: int
    """When the copy was started, or when it was last fully caught up with the partition."""
    replicas: tuple[int, ...] = ()
    leader_epoch: int = -1
    """The epoch of the last leader to confirm that its log hasn't diverged from this copy."""
    last_batch_epoch: int = -1
    open_transactions: dict[int, int] = field(default_factory=dict)
    """The first offset of each transaction that has no marker yet, keyed by producer id."""
    committing: dict[str, int] = field(default_factory=dict)
    """Maps each transactional id in the PrepareCommit state to its producer id. Used only for
    `__transaction_state`."""
    topics_in_transactions: list[str] = field(default_factory=list)
    """The topics for which open transactions may commit offsets. Used only for `__consumer_offsets`."""
    position_max: int = 0
    """The highest offset that any group has reached in this partition."""
    may_lack_commit: bool = False
    """Whether a transaction may have committed records that aren't in the last restore point."""
    log_start_offset: int = 0
    """The partition's first offset. Records from here up to `start_offset` are in the mirror."""
    began_after: int = 0
    """The number of the last manifest written before this copy was started."""
    size: int = 0
    """The total size of the copy's chunks, in bytes."""
    has_gaps: bool = False
    """Whether compaction removed any records before they could be copied."""
    lacks_producers: bool = False
    """Whether the producer state at `start_offset` is unknown because the preceding segment isn't
    mirrored."""

    @property
    def has_history(self) -> bool:
        return self.log_start_offset < self.start_offset


class Contents(IntEnum):
    """What a topic stores. This decides when the backup reads its end offsets (`copying/cut.py`)."""

    DATA = 0
    """Anything else, or not recognized yet."""
    SOURCE_OFFSETS = 1
    SCHEMAS = 2


class TopicCopy(Struct, array_like=True):
    """A topic's id and its partition copies, ordered by partition number."""

    id: bytes
    partitions: list[PartitionCopy]
    steps: list[tuple[int, int]] = field(default_factory=list)
    """Inclusive ranges of manifest numbers. Together, the ranges cover all of the topic's batches, and all
    group positions that refer to the topic."""
    contents: Contents = Contents.DATA

    @property
    def is_empty(self) -> bool:
        return all(copy.start_offset == copy.end_offset for copy in self.partitions)

    def add_step(self, number: int) -> None:
        """Add a manifest to `steps`, merging the two closest ranges if there are too many."""
        if self.steps and self.steps[-1][1] >= number - 1:
            self.steps[-1] = self.steps[-1][0], number
            return

        self.steps.append((number, number))
        if len(self.steps) > _RANGES_MAX:
            i = min(range(1, len(self.steps)), key=lambda i: self.steps[i][0] - self.steps[i - 1][1])
            self.steps[i - 1 : i + 1] = [(self.steps[i - 1][0], self.steps[i][1])]


class Chunk(Struct, array_like=True):
    """Consecutive batches from one partition. A data object is a concatenation of chunks."""

    copy_id: int
    size: int
    end_offset: int


class MirroredHistory(Struct):
    """The information about the mirror that a series' restore points depend on."""

    copies: list[RemoteSegmentMetadata] = field(default_factory=list)
    """The remote segments. Segments of deleted records and topics stay listed, because earlier restore points
    need them."""
    prefixes: dict[int, RemotePrefix] = field(default_factory=dict)
    """The leader epochs and producer state at `start_offset` for each copy with mirrored history, keyed by
    copy id."""
    metadata_partitions: int = 50
    """The partition count of `__remote_log_metadata`."""


class Gap(Struct, frozen=True):
    """A range of offsets that the cluster deleted before the backup could copy them."""

    partition: TopicPartition
    start_offset: int
    end_offset: int

    def __str__(self) -> str:
        return (
            f"The offsets {self.start_offset} to {self.end_offset - 1} of {self.partition} are not in any "
            "restore point: the cluster deleted them before they were copied."
        )


class RestorePoint(Struct):
    """Everything that a restore needs in addition to the copied batches."""

    brokers: list[int]
    metadata: list[bytes]
    """Features, configurations, ACLs, quotas and credentials, encoded as metadata log records."""
    omissions: list[str]
    """A message for each thing that the backup couldn't read."""
    position_ends: dict[int, int]
    """For each copy of the `POSITION_TOPICS`, the offset from which a restore skips non-transactional
    batches. Keyed by copy id."""
    rolled_back: dict[int, list[int]]
    """The offsets of the commit markers whose transactions a restore aborts, keyed by copy id."""
    excluded: list[str] = field(default_factory=list)
    """The topics that the user excluded."""
    raised_ends: dict[int, int] = field(default_factory=dict)
    """The raised end offsets of leaderless partitions, keyed by copy id. Groups may have read beyond what was
    copied."""


class Manifest(Struct):
    """One step in a series. A manifest is written after its data object, and is never modified."""

    series: int
    series_began_ms: int
    number: int = 0
    writer_began_ms: int = 0
    """When the writing process started. If two writers conflict, the one that started later exits."""
    topics: dict[str, TopicCopy] = field(default_factory=dict)
    absent_topics: TopicCopy = field(default_factory=lambda: TopicCopy(b"", []))
    """Tracks the `steps` that contain positions for topics not yet in the series. A new topic inherits these
    steps."""
    copy_count: int = 0
    producer_id_max: int = -1
    series_bytes: int = 0
    """The total size of the series' chunks so far."""
    gaps: list[Gap] = field(default_factory=list)
    """The most recent gaps in the series."""
    data_object_count: int = 0
    verified_count: int = 0
    """How many manifests, along with their data, the current verification pass has read."""
    damage: str = ""
    """A description of a corrupt object in the series, if one has been found."""
    data_object: str = ""
    chunks: list[Chunk] = field(default_factory=list)
    history_object: str = ""
    """The path of the series' latest `MirroredHistory`. If it is empty, no topic is restored as tiered."""
    point: RestorePoint | None = None
    point_count: int = 0
    first_point_ms: int = 0
    point_ms: int = 0
    """The time of the latest restore point in the series so far, or 0."""
    confirmed_ms: int = 0
    """The last time at which the cluster was known to match the latest restore point exactly."""
    point_number: int = 0
    """The number of the manifest that contains the latest restore point."""
    point_before_deletion: int = 0
    """The value of `point_number` when a topic was last deleted, or 0. A search for a deleted topic jumps
    straight to that restore point."""

    def unchanged_end(self, copy: PartitionCopy) -> int:
        """Return the offset below which a restore leaves the copy's batches unmodified."""
        point = self.restore_point
        end: int = point.position_ends.get(copy.id, copy.end_offset)
        return min([end, *point.rolled_back.get(copy.id, [])])

    def restored_end(self, copy: PartitionCopy) -> int:
        """Return the offset at which a restored partition starts to differ from the original."""
        return self.restore_point.raised_ends.get(copy.id, copy.end_offset)

    def restored_ends(self) -> dict[str, list[int]]:
        """Return the restored end offsets for each non-internal topic, in partition order."""
        return {
            name: list(map(self.restored_end, topic.partitions))
            for name, topic in sorted(self.topics.items())
            if not is_internal(name)
        }

    def steps_of(self, topics: Iterable[str], after: int = 0) -> list[int]:
        """Return the manifest numbers above `after` that must be read to restore these topics."""
        numbers = [after]
        for first, last in sorted(steps for name in topics for steps in self.topics[name].steps):
            numbers += range(max(first, numbers[-1] + 1), last + 1)
        return numbers[1:]

    @property
    def restore_point(self) -> RestorePoint:
        assert self.point is not None, "only a manifest with a restore point is restored"
        return self.point

    def copy_of(self, partition: TopicPartition) -> PartitionCopy:
        return self.topics[partition.topic].partitions[partition.partition]

    def id_of(self, partition: TopicPartition) -> PartitionId:
        return PartitionId(partition.topic, self.topics[partition.topic].id, partition.partition)

    def remote_copies(self, history: MirroredHistory) -> list[RemoteSegmentMetadata]:
        """Return the listed segments that contain records from this manifest's partitions."""
        copies = {self.id_of(partition): copy for partition, copy in self.copies()}
        return [
            remote
            for remote in history.copies
            if (copy := copies.get(remote.partition))
            and copy.log_start_offset < remote.end_offset <= self.unchanged_end(copy)
        ]

    def copies(self) -> Iterator[tuple[TopicPartition, PartitionCopy]]:
        for name, topic in self.topics.items():
            for index, copy in enumerate(topic.partitions):
                yield TopicPartition(name, index), copy


def pack(value: Struct) -> bytes:
    """Encode a value as MessagePack, compressed with zlib."""
    return zlib.compress(msgpack.encode(value), level=1)


def unpack(content: bytes, kind: type[Packed]) -> Packed:
    """Decode the result of `pack`. Raises zlib.error if the data is corrupt."""
    return msgpack.decode(zlib.decompress(content), type=kind)
