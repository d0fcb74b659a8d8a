"""The state of the groups stored in one partition of `__consumer_offsets`."""

from typing import Any, NamedTuple

from ottla.protocol.ids import Ticket, TopicPartition
from ottla.protocol.uuid import Uuid
from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.last_rebalance import LastRebalance
from ottla.server.core.groups.tasks.progress import StreamsProgress
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, GroupMetadata
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.groups.types.streams import StreamsGroup
from ottla.server.core.metadata.topics import TopicsImage
from ottla.server.core.state_machine.maps import PersistentMap

_EMPTY: PersistentMap[Any, Any] = PersistentMap()
GroupOffsets = PersistentMap[TopicPartition, CommittedOffset]
OpenTransactions = PersistentMap[TopicPartition, frozenset[int]]
"""The ids of the producers that have a pending offset for each partition. The sets are never empty."""
NO_OFFSETS: GroupOffsets = _EMPTY
NO_TRANSACTIONS: OpenTransactions = _EMPTY


class GroupsState(NamedTuple):
    """The durable state, which results from replaying the partition. Only `apply.py` changes it."""

    groups: PersistentMap[str, GroupMetadata | ConsumerGroup | ShareGroup | StreamsGroup] = _EMPTY
    offsets: PersistentMap[str, GroupOffsets] = _EMPTY
    """Committed offsets by group id. A group without offsets has no entry."""
    pending: PersistentMap[int, PersistentMap[tuple[str, TopicPartition], CommittedOffset]] = _EMPTY
    """Offsets committed in open transactions: by producer id, then by group and partition."""
    open_transactions: PersistentMap[str, OpenTransactions] = _EMPTY
    """The partitions with offsets in open transactions, by group id."""
    next_offset: int = 0
    """Offset after the last record that was applied."""

    def offsets_of(self, group_id: str) -> GroupOffsets:
        return self.offsets.get(group_id, NO_OFFSETS)

    def transactions_of(self, group_id: str) -> OpenTransactions:
        return self.open_transactions.get(group_id, NO_TRANSACTIONS)


class TopicNames(NamedTuple):
    """A snapshot of all the topic names in the cluster."""

    ids: PersistentMap[str, Uuid]
    offset: int
    """The metadata offset at which these names were first seen."""


class Initializing(NamedTuple):
    """Tracks the attempts to initialize a share group's partitions."""

    state_epoch: int
    """The state epoch that all attempts use.

    If a retry used a higher epoch and arrived late, it would reset share state that is already in use.
    """
    busy_until_ms: int
    """The earliest monotonic time at which another attempt may start."""


class SoftState(NamedTuple):
    """Group state that is kept only in memory, rather than in the log."""

    groups: PersistentMap[str, ClassicGroup] = _EMPTY
    """Classic groups that have members, including members that are about to join.

    Other classic groups are rebuilt from their records on demand, so that empty groups use little memory.
    """
    checked_topics: PersistentMap[str, TopicsImage] = _EMPTY
    """The topic metadata that each consumer or share group was last checked against, by group id."""
    rejoining: PersistentMap[tuple[str, str], None] = _EMPTY
    """The classic-protocol members that must rejoin their consumer group, as (group id, member id)."""
    topic_names: TopicNames | None = None
    """The topic names that regex subscriptions were last matched against."""
    initializing: PersistentMap[str, Initializing] = _EMPTY
    """Initialization attempts by share group id. An entry is kept until all of the group's partitions are
    initialized."""
    streams: PersistentMap[str, StreamsProgress] = _EMPTY
    """The volatile state of each streams group, by group id."""
    rebalances: PersistentMap[str, LastRebalance] = _EMPTY
    """Each group's most recent rebalance, by group id."""

    def keep(self, group: ClassicGroup) -> "SoftState":
        if group.state is ClassicGroupState.EMPTY and not len(group.pending_join):
            return self._replace(groups=self.groups.remove(group.id))
        return self._replace(groups=self.groups.set(group.id, group))

    def drop(self, group_id: str) -> "SoftState":
        return self._replace(
            groups=self.groups.remove(group_id),
            checked_topics=self.checked_topics.remove(group_id),
            streams=self.streams.remove(group_id),
            rebalances=self.rebalances.remove(group_id),
        )

    def forget(self, tickets: frozenset[Ticket]) -> "SoftState":
        """Return the state without the pending requests in `tickets`, which have already failed."""
        groups = self.groups
        for group_id, group in self.groups.sorted_items():
            updated = group.without_tickets(tickets)
            if updated is not group:
                groups = groups.set(group_id, updated)
        return self._replace(groups=groups)
