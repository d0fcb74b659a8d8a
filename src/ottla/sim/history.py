"""Records everything that a node's clients have seen, so that the checkers can verify it."""

from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation


class Acknowledged(NamedTuple):
    """An acknowledged record. `value` is None for a tombstone, and `at_s` is in virtual time."""

    key: bytes
    value: bytes | None
    at_s: float


@dataclass(slots=True)
class PartitionHistory:
    """The records that clients have seen in one partition, keyed by offset."""

    acknowledged: dict[int, Acknowledged] = field(default_factory=dict)
    read: dict[int, bytes | None] = field(default_factory=dict)
    high_watermarks: dict[str, int] = field(default_factory=dict)
    """The last high watermark that each client received."""

    def forget(self, lost: range) -> None:
        """Forget the records at these offsets, which may have been lost in a power cut."""
        self.acknowledged = {
            offset: record for offset, record in self.acknowledged.items() if offset not in lost
        }
        self.read = {offset: value for offset, value in self.read.items() if offset not in lost}
        self.high_watermarks.clear()


@dataclass(slots=True)
class History:
    """Everything that clients have seen in one simulation."""

    partitions: dict[TopicPartition, PartitionHistory] = field(default_factory=dict)
    committed: dict[tuple[str, TopicPartition], list[int]] = field(default_factory=dict)
    """The acknowledged offset commits, in order, keyed by group and partition."""
    owners: dict[tuple[str, int, TopicPartition], str] = field(default_factory=dict)
    """The member that owns each partition, keyed by group, generation and partition."""
    attempted: dict[tuple[str, TopicPartition], int] = field(default_factory=dict)
    """The highest offset that any member has tried to commit, keyed by group and partition."""
    decided: dict[int, tuple[bool, int]] = field(default_factory=dict)
    """For each producer id, whether its transaction committed and the offset of its marker."""
    topics: dict[str, int] = field(default_factory=dict)
    """The partition count of each topic whose creation was acknowledged."""
    deleted: dict[str, None] = field(default_factory=dict)
    """Topics whose deletion was acknowledged."""
    power_cuts: int = 0
    operations: int = 0

    def of(self, partition: TopicPartition) -> PartitionHistory:
        return self.partitions.setdefault(partition, PartitionHistory())

    def acknowledge(self, partition: TopicPartition, offset: int, record: Acknowledged) -> None:
        """Record that a produce response assigned `offset` to this record."""
        self.operations += 1
        known = self.of(partition).acknowledged.setdefault(offset, record)
        if known.value != record.value:
            raise Violation(
                Invariant.IDEMPOTENCE,
                f"{partition}@{offset} was acknowledged for {short(known.value)} and {short(record.value)}",
            )

    def record_read(
        self, topic_partition: TopicPartition, offset: int, value: bytes | None, high_watermark: int
    ) -> None:
        """Record the value that a fetch response returned for `offset`."""
        self.operations += 1
        partition = self.of(topic_partition)
        if offset >= high_watermark:
            raise Violation(
                Invariant.ISOLATION,
                f"{topic_partition}@{offset} was read above the high watermark {high_watermark}",
            )

        known = partition.read.setdefault(offset, value)
        if known != value:
            raise Violation(
                Invariant.CONSISTENT_READS,
                f"{topic_partition}@{offset} was read as {short(known)} and then as {short(value)}",
            )

        acknowledged = partition.acknowledged.get(offset)
        if acknowledged is not None and acknowledged.value != value:
            raise Violation(
                Invariant.CONSISTENT_READS,
                f"{topic_partition}@{offset} was acknowledged as {short(acknowledged.value)}, "
                f"read as {short(value)}",
            )

    def record_high_watermark(self, client: str, partition: TopicPartition, high_watermark: int) -> None:
        """Record the high watermark from a fetch response.

        A client must never see the high watermark decrease, except after a power loss.
        """
        known = self.of(partition).high_watermarks
        if high_watermark < known.get(client, 0):
            raise Violation(
                Invariant.HIGH_WATERMARK,
                f"the high watermark of {partition} fell from {known[client]} to {high_watermark}",
            )
        known[client] = high_watermark

    def record_commit(self, group: str, partition: TopicPartition, offset: int) -> None:
        self.operations += 1
        self.committed.setdefault((group, partition), []).append(offset)

    def check_commit(self, group: str, partition: TopicPartition, offset: int) -> None:
        """Check an offset that OffsetFetch returned."""
        commits = self.committed.get((group, partition), [])
        if commits and offset < commits[-1]:
            raise Violation(
                Invariant.COMMITTED_OFFSETS,
                f"{group} had committed {commits[-1]} for {partition}, but OffsetFetch returned {offset}",
            )

    def record_owner(self, group: str, generation: int, partition: TopicPartition, member: str) -> None:
        """Record that the partition was assigned to `member` in this generation."""
        self.operations += 1
        owner = self.owners.setdefault((group, generation, partition), member)
        if owner != member:
            raise Violation(
                Invariant.EXCLUSIVE_ASSIGNMENT,
                f"{partition} belongs to {owner} and {member} in generation {generation} of {group}",
            )

    def lose_power(self) -> None:
        """Forget commits and owners, since they may have been lost in a power cut.

        `forget` does the same for records.
        """
        self.power_cuts += 1
        self.committed.clear()
        self.owners.clear()

    def forget_decisions(self, lost: range) -> None:
        """Forget the transaction markers in `lost`, which reopens their transactions."""
        self.decided = {
            producer: (committed, marker)
            for producer, (committed, marker) in self.decided.items()
            if marker not in lost
        }


def short(value: bytes | None) -> str:
    """Abbreviate a value for use in a message."""
    return "a tombstone" if value is None else repr(value[:16])
