"""A group member's current partitions, and the epochs in which they were assigned."""

from collections.abc import Iterable, Mapping
from enum import IntEnum
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

from ottla.protocol.ids import TopicIdPartition

Partitions = frozenset[TopicIdPartition]
PartitionEpochs = Mapping[TopicIdPartition, int]
"""Maps each partition to the member epoch in which it was assigned."""
NO_PARTITIONS: Final[Partitions] = frozenset()


class MemberState(IntEnum):
    """A member's reconciliation state. The values match those stored in Kafka's records."""

    STABLE = 0
    """The member owns all the partitions assigned to it in its current epoch."""
    UNREVOKED_PARTITIONS = 1
    """The member must revoke partitions before it moves to the next epoch."""
    UNRELEASED_PARTITIONS = 2
    """The member is waiting for partitions that other members haven't released yet."""
    UNKNOWN = 127
    """An unrecognized state, from a record that was written by a newer version."""

    @classmethod
    def _missing_(cls, value: object) -> "MemberState":
        return cls.UNKNOWN


class MemberAssignment(NamedTuple):
    """A member's current assignment and its progress towards the target."""

    epoch: int = 0
    previous_epoch: int = 0
    state: MemberState = MemberState.STABLE
    assigned: PartitionEpochs = {}  # noqa: RUF012  # never mutated
    revoking: PartitionEpochs = {}  # noqa: RUF012
    """Partitions that the member has been asked to revoke, but may still be using."""

    def is_reconciled(self, target_epoch: int) -> bool:
        """Return whether the member has fully converged on its target assignment."""
        return self.state is MemberState.STABLE and self.epoch == target_epoch


NOT_ASSIGNED: Final = MemberAssignment()


def by_topic(partitions: Iterable[TopicIdPartition]) -> list[tuple[bytes, list[int]]]:
    """Group the partition indexes by topic id. Both the topic ids and the indexes are sorted."""
    topics = groupby(sorted(partitions), key=itemgetter(0))
    return [(topic_id, [partition for _, partition in of_topic]) for topic_id, of_topic in topics]
