"""The partitions that a member of a group has now, and the epoch in which it got them."""

from collections.abc import Iterable, Mapping
from enum import IntEnum
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple

from ottla.protocol.ids import TopicIdPartition

Partitions = frozenset[TopicIdPartition]
PartitionEpochs = Mapping[TopicIdPartition, int]
"""Partitions with the member epoch in which the member got each of them."""
NO_PARTITIONS: Final[Partitions] = frozenset()


class MemberState(IntEnum):
    """A member's reconciliation state. The values are the numbers in Kafka's records."""

    STABLE = 0
    """The member has all partitions of its epoch."""
    UNREVOKED_PARTITIONS = 1
    """The member must revoke partitions before it moves to the next epoch."""
    UNRELEASED_PARTITIONS = 2
    """The member waits for partitions that other members have not released yet."""
    UNKNOWN = 127
    """The record has a state that this version does not know, written by a newer version."""

    @classmethod
    def _missing_(cls, value: object) -> "MemberState":
        return cls.UNKNOWN


class MemberAssignment(NamedTuple):
    """The current assignment of a member."""

    epoch: int = 0
    previous_epoch: int = 0
    state: MemberState = MemberState.STABLE
    assigned: PartitionEpochs = {}  # noqa: RUF012  # a Mapping is not changed
    revoking: PartitionEpochs = {}  # noqa: RUF012
    """Partitions that the member has been asked to revoke, and may still use."""

    def is_reconciled(self, target_epoch: int) -> bool:
        """Return whether the member has its complete target assignment."""
        return self.state is MemberState.STABLE and self.epoch == target_epoch


NOT_ASSIGNED: Final = MemberAssignment()


def by_topic(partitions: Iterable[TopicIdPartition]) -> list[tuple[bytes, list[int]]]:
    """Return the numbers of the partitions by topic id. Both are sorted."""
    topics = groupby(sorted(partitions), key=itemgetter(0))
    return [(topic_id, [partition for _, partition in of_topic]) for topic_id, of_topic in topics]
