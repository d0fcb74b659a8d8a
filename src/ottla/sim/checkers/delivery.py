"""Compares what producers sent with what consumers read, naming anomalies as Jepsen does.

Every value is unique and encodes its producer, sequence number and partition, which also lets us detect
misrouted records. If a send's outcome is unknown, the record may be read either once or not at all.
"""

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation

ANYTHING = -1


def _nothing_deleted(partition: TopicPartition) -> int:
    return 0


class Sent(NamedTuple):
    """A record that was sent. `number` increases within each producer and partition."""

    partition: TopicPartition
    producer: str
    number: int


@dataclass(slots=True)
class DeliveryChecker:
    """Tracks the records that all clients send and receive, using only what clients can see."""

    sent: dict[bytes, Sent] = field(default_factory=dict)
    acknowledged: dict[bytes, int] = field(default_factory=dict)
    """Each acknowledged value's offset, or -1 if the response didn't include one."""
    failed: set[bytes] = field(default_factory=set)
    """Values that the broker rejected, which must never be read."""
    read: dict[TopicPartition, dict[int, bytes]] = field(default_factory=dict)
    positions: dict[tuple[str, TopicPartition], int] = field(default_factory=dict)
    """The next expected offset for each consumer and partition, or ANYTHING after a seek or rebalance."""
    deleted_below: Callable[[TopicPartition], int] = _nothing_deleted
    """A function that returns the offset below which a partition's records may have been deleted."""
    has_corruption: bool = False
    """Whether a replica was deliberately corrupted, in which case consumers may receive invalid batches."""
    operations: int = 0

    def send(self, value: bytes, sent: Sent) -> None:
        """Record a value before it is passed to the producer."""
        assert value not in self.sent, "values are unique"
        self.sent[value] = sent

    def acknowledge(self, value: bytes, offset: int) -> None:
        """Record a successful send."""
        self.operations += 1
        self.acknowledged[value] = offset

    def fail(self, value: bytes) -> None:
        """Record a send that definitely failed."""
        self.operations += 1
        self.failed.add(value)

    def readable_values(self) -> set[bytes]:
        """Return the acknowledged values that consumers must still be able to read.

        A value with an unknown offset is only included if nothing has been deleted from its partition.
        """
        deleted_below = {
            partition: self.deleted_below(partition)
            for partition in {sent.partition for sent in self.sent.values()}
        }
        return {
            value
            for value, offset in self.acknowledged.items()
            if offset >= (start := deleted_below[self.sent[value].partition]) or not start
        }

    def reset_position(self, reader: str, partition: TopicPartition) -> None:
        """Let this consumer continue from any offset, after a seek or rebalance."""
        self.positions[reader, partition] = ANYTHING

    def consume(self, reader: str, partition: TopicPartition, offset: int, value: bytes) -> None:
        """Note that a consumer received a record, and check that it is in order. Raises Violation."""
        self.operations += 1
        due = self.positions.get((reader, partition), 0)
        if due not in (offset, ANYTHING) and not due < offset <= self.deleted_below(partition):
            kind = "poll-skip" if offset > due else "nonmonotonic-poll"
            raise Violation(
                Invariant.CONSISTENT_READS, f"{kind}: {reader} got {partition}@{offset} instead of {due}"
            )

        self.positions[reader, partition] = offset + 1
        known = self.read.setdefault(partition, {}).setdefault(offset, value)
        if known != value:
            raise Violation(
                Invariant.CONSISTENT_READS,
                f"inconsistent-offsets: {partition}@{offset} was read as {known!r} and {value!r}",
            )

    def check(self) -> None:
        """Check all records, once consumers have read every partition to the end. Raises Violation."""
        places: dict[bytes, tuple[TopicPartition, int]] = {}
        for partition, values in sorted(self.read.items()):
            last: dict[str, int] = {}
            for offset, value in sorted(values.items()):
                sent = self._origin(partition, offset, value)
                if value in places:
                    raise Violation(
                        Invariant.IDEMPOTENCE,
                        f"duplicate: {value!r} is at {places[value]} and {partition}@{offset}",
                    )
                places[value] = partition, offset
                if sent.number <= last.get(sent.producer, -1):
                    raise Violation(
                        Invariant.IDEMPOTENCE,
                        f"nonmonotonic-send: {value!r} comes after a newer record in {partition}",
                    )
                last[sent.producer] = sent.number

        readable_values = self.readable_values()
        for value, offset in self.acknowledged.items():
            if value in places or value in readable_values:
                self._check_survival(value, offset, places.get(value))

    def _origin(self, partition: TopicPartition, offset: int, value: bytes) -> Sent:
        sent = self.sent.get(value)
        if sent is None:
            raise Violation(
                Invariant.DATA_INTEGRITY, f"phantom: {partition}@{offset} has {value!r}, which was never sent"
            )
        if value in self.failed:
            raise Violation(
                Invariant.DATA_INTEGRITY,
                f"aborted-read: {partition}@{offset} has {value!r}, which the broker had refused",
            )
        if sent.partition != partition:
            raise Violation(
                Invariant.DATA_INTEGRITY,
                f"misroute: {value!r} was sent to {sent.partition} and is at {partition}@{offset}",
            )
        return sent

    def _check_survival(self, value: bytes, offset: int, place: tuple[TopicPartition, int] | None) -> None:
        partition = self.sent[value].partition
        if place is None:
            raise Violation(
                Invariant.DURABILITY,
                f"lost-write: {value!r} was acknowledged at {partition}@{offset}, but is missing",
            )
        if offset not in (-1, place[1]):
            raise Violation(
                Invariant.CONSISTENT_READS,
                f"inconsistent-offsets: {value!r} was acknowledged at {partition}@{offset}, "
                f"it is at {place[1]}",
            )
