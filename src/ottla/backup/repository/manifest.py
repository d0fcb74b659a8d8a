"""The manifest: the state of a backup after one more data object, and possibly a restore point.

A *series* is a base copy of all partitions, followed by increments. Its manifests are numbered from 0. A
restore point needs the earlier objects of its own series, and the mirrored segments that it lists. Times are
in ms since 1970.
"""

import zlib
from collections.abc import Iterable, Iterator
from typing import Final, TypeVar

from msgspec import Struct, field, msgpack

from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC, is_internal
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering.records import PartitionId, RemoteSegmentMetadata

POSITION_TOPICS: Final = (GROUP_METADATA_TOPIC, SHARE_GROUP_STATE_TOPIC)
"""The topics that hold the positions of groups."""
TIERED: Final = "remote.storage.enable"
"""The setting of a tiered topic."""
_RANGES_MAX: Final = 16
Packed = TypeVar("Packed", bound=Struct)


class PartitionCopy(Struct, array_like=True):
    """How far a partition is copied."""

    id: int
    """Unique in the series. A partition that must be copied again gets a new id."""
    start_offset: int
    """The first offset that a restore writes to the disks."""
    end_offset: int
    caught_up_ms: int
    """When the copy began, or when it last had all records of the partition."""
    replicas: tuple[int, ...] = ()
    leader_epoch: int = -1
    """The epoch of the last leader that has confirmed that its log continues this copy."""
    last_batch_epoch: int = -1
    open_transactions: dict[int, int] = field(default_factory=dict)
    """The first offset of each transaction that has no marker yet, by producer id."""
    committing: dict[str, int] = field(default_factory=dict)
    """Only for `__transaction_state`: the producer id of each transactional id in the state PrepareCommit."""
    topics_in_transactions: list[str] = field(default_factory=list)
    """Only for `__consumer_offsets`: the topics whose offsets the open transactions may commit."""
    position_max: int = 0
    """The highest offset up to which a group has read the partition."""
    may_lack_commit: bool = False
    """Whether a transaction may have committed records that the last restore point does not have."""
    log_start_offset: int = 0
    """The first offset of the partition. The mirror has the records from here up to `start_offset`."""
    began_after: int = 0
    """The number of the last manifest that was written before this copy began."""
    size: int = 0
    """The bytes of all its chunks."""
    has_gaps: bool = False
    """Whether compaction had removed records before they were copied."""
    lacks_producers: bool = False
    """Whether the producers at `start_offset` are unknown, because the segment before it is not mirrored."""

    @property
    def has_history(self) -> bool:
        return self.log_start_offset < self.start_offset


class TopicCopy(Struct, array_like=True):
    """A topic's id, and its partitions in the order of their numbers."""

    id: bytes
    partitions: list[PartitionCopy]
    steps: list[tuple[int, int]] = field(default_factory=list)
    """Ranges of manifest numbers, with both ends. They cover all batches of the topic, and its positions."""

    def note_step(self, number: int) -> None:
        """Add a manifest to `steps`. If there are too many ranges, join the two that are closest."""
        if self.steps and self.steps[-1][1] >= number - 1:
            self.steps[-1] = self.steps[-1][0], number
            return
        self.steps.append((number, number))
        if len(self.steps) > _RANGES_MAX:
            at = min(range(1, len(self.steps)), key=lambda at: self.steps[at][0] - self.steps[at - 1][1])
            self.steps[at - 1 : at + 1] = [(self.steps[at - 1][0], self.steps[at][1])]


class Chunk(Struct, array_like=True):
    """Consecutive batches of one partition. A data object is the concatenation of its chunks."""

    copy_id: int
    size: int
    end_offset: int


class MirroredHistory(Struct):
    """What the restore points of a series need to know of the mirror."""

    copies: list[RemoteSegmentMetadata] = field(default_factory=list)
    """The remote segments. Those of deleted records and topics stay listed, for earlier restore points."""
    prefixes: dict[int, RemotePrefix] = field(default_factory=dict)
    """By copy id, the leader epochs and the producers at the `start_offset` of each copy with history."""
    metadata_partitions: int = 50
    """The number of partitions of `__remote_log_metadata`."""


class Gap(Struct, frozen=True):
    """Offsets that the cluster deleted before the backup had copied them."""

    partition: TopicPartition
    start_offset: int
    end_offset: int

    def __str__(self) -> str:
        return (
            f"The offsets {self.start_offset} to {self.end_offset - 1} of {self.partition} are not in any "
            "restore point: the cluster deleted them before they were copied."
        )


class RestorePoint(Struct):
    """What a restore needs in addition to the copied batches."""

    brokers: list[int]
    metadata: list[bytes]
    """Features, configurations, ACLs, quotas and credentials, as records of the metadata log."""
    omissions: list[str]
    """One sentence for each thing that the backup was not able to read."""
    position_ends: dict[int, int]
    """For `POSITION_TOPICS`, by copy id: non-transactional batches from this offset on are left out."""
    rolled_back: dict[int, list[int]]
    """By copy id, the offsets of commit markers whose transactions a restore aborts."""
    excluded: list[str] = field(default_factory=list)
    """The topics that the user has left out."""
    raised_ends: dict[int, int] = field(default_factory=dict)
    """By copy id, the ends of partitions without a leader. Groups may have read beyond their copies."""


class Manifest(Struct):
    """One step of a series. It is written after its data object, and never changes."""

    series: int
    series_began_ms: int
    number: int = 0
    writer_began_ms: int = 0
    """When the writing process started. Of two concurrent writers, the later one exits."""
    topics: dict[str, TopicCopy] = field(default_factory=dict)
    absent_topics: TopicCopy = field(default_factory=lambda: TopicCopy(b"", []))
    """The `steps` with positions in topics that the series did not have yet. A new topic starts with them."""
    copy_count: int = 0
    producer_id_max: int = -1
    series_bytes: int = 0
    """The size of all chunks of the series so far."""
    gaps: list[Gap] = field(default_factory=list)
    """The latest gaps of the series."""
    data_object_count: int = 0
    verified_count: int = 0
    """The number of manifests that the current pass of the verification has read, with their data."""
    damage: str = ""
    """Describes a damaged object of the series, once one was found."""
    data_object: str = ""
    chunks: list[Chunk] = field(default_factory=list)
    history_object: str = ""
    """The path of the latest `MirroredHistory` of the series. Without one, no restored topic is tiered."""
    point: RestorePoint | None = None
    point_count: int = 0
    first_point_ms: int = 0
    point_ms: int = 0
    """The time of the latest restore point of the series so far, or 0."""
    confirmed_ms: int = 0
    """When the cluster last had exactly the content of that restore point."""
    point_number: int = 0
    """The number of the manifest with that restore point."""
    point_before_deletion: int = 0
    """The `point_number` at the latest deletion of a topic, or 0. A search for a topic jumps there."""

    def unchanged_end(self, copy: PartitionCopy) -> int:
        """Return the offset up to which the restore point has the batches of a copy as they were copied."""
        point = self.restore_point
        end: int = point.position_ends.get(copy.id, copy.end_offset)
        return min([end, *point.rolled_back.get(copy.id, [])])

    def restored_end(self, copy: PartitionCopy) -> int:
        """Return the offset from which on a restored partition differs from that of the lost cluster."""
        return self.restore_point.raised_ends.get(copy.id, copy.end_offset)

    def restored_ends(self) -> dict[str, list[int]]:
        """Return the restored ends of each topic that is not internal, in the order of its partitions."""
        return {
            name: list(map(self.restored_end, topic.partitions))
            for name, topic in sorted(self.topics.items())
            if not is_internal(name)
        }

    def steps_of(self, topics: Iterable[str], after: int = 0) -> list[int]:
        """Return the numbers of the manifests after `after` that a restore of these topics must read."""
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
        """Return the listed segments that have records of this manifest's partitions."""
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
    """Decode the result of `pack`. Raises zlib.error if it is damaged."""
    return msgpack.decode(zlib.decompress(content), type=kind)
