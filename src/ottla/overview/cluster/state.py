"""The state of a cluster at one time, and the partitions with problems."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.backup_status import BackupStatus
from ottla.overview.findings import Finding
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC

SILENT_CONTROLLER_MS: Final = 3_000
"""A controller that has not fetched for this long counts as down. A healthy one fetches twice a second."""


class NodeState(NamedTuple):
    """The state of a node. `address` is its client listener, or else its controller listener."""

    id: int
    roles: tuple[str, ...]
    address: str
    rack: str | None = None
    alive: bool = True
    leads_quorum: bool = False
    metadata_lag: int | None = None
    """The number of metadata records that the node has not fetched yet, or None if unknown."""
    caught_up_ms_ago: int | None = None


class Durability(NamedTuple):
    """The brokers and topics that acknowledge records before they are on disk."""

    unsynced_brokers: list[int]
    unsynced_topics: list[str]
    """Topics that override the brokers' setting with a value above 1."""

    @property
    def survives_power_cut(self) -> bool:
        return not self.unsynced_brokers and not self.unsynced_topics


@dataclass(frozen=True, slots=True)
class ClusterState:
    """The nodes and partitions of a cluster."""

    id: str
    bootstrap: str
    """Addresses of brokers, as `--bootstrap-server` takes them."""
    nodes: list[NodeState]
    partitions: Mapping[TopicPartition, DescribedPartition]
    lags: Mapping[tuple[int, TopicPartition], int] = field(default_factory=dict)
    """The number of records that a follower has not fetched yet, by broker and partition."""
    moving: frozenset[TopicPartition] = frozenset()
    min_isr: Mapping[str, int] = field(default_factory=dict)
    """The `min.insync.replicas` of each topic whose configuration the user may read."""
    is_quorum_hidden: bool = False
    """Whether the user lacks the permission to see controllers."""
    durability: Durability | None = None
    """The result of `fetch_durability`, or None if the flush settings were not read."""
    backup: BackupStatus | None = None
    backup_error: str | None = None
    """Why the status of the backup can't be read."""
    silent_brokers: frozenset[int] = frozenset()
    """Brokers that did not respond, although the controller has not fenced them."""
    withheld: Mapping[TopicPartition, int] = field(default_factory=dict)
    """For partitions without a leader, a running broker that can't lead because its log has lost records."""
    observers: frozenset[int] = frozenset()
    """Nodes that copy the metadata without a vote. `nodes` has only the registered brokers among them."""
    tier_findings: Sequence[Finding] = ()
    """The result of `tier_findings`, if it was called."""
    full_disks: tuple[Finding, ...] = ()
    dead_letters: tuple[Finding, ...] = ()

    @property
    def has_tiering(self) -> bool:
        """Whether the user sees the topic that lists the copies in tiered storage."""
        return TopicPartition(REMOTE_LOG_METADATA_TOPIC, 0) in self.partitions

    @property
    def brokers(self) -> list[NodeState]:
        return [node for node in self.nodes if "broker" in node.roles]

    @property
    def controllers(self) -> list[NodeState]:
        return [node for node in self.nodes if "controller" in node.roles]

    @property
    def has_active_controller(self) -> bool:
        return any(node.leads_quorum for node in self.nodes)

    def has_spare_replica(self, name: TopicPartition) -> bool:
        """Return whether a partition has more replicas than its `min.insync.replicas`."""
        return len(self.partitions[name].replicas) > self.min_isr[name.topic]

    def led_by(self, broker: int) -> int:
        return sum(partition.leader == broker for partition in self.partitions.values())

    def replicas_at(self, broker: int) -> int:
        return sum(broker in partition.replicas for partition in self.partitions.values())

    def lag_of(self, broker: int) -> int | None:
        """Return the largest lag of the broker's replicas, or None if it is unknown."""
        follows = any(
            partition.leader != broker and broker in partition.replicas
            for partition in self.partitions.values()
        )
        known = [lag for (follower, _), lag in self.lags.items() if follower == broker]
        return max(known) if known else None if follows else 0

    def offline(self) -> list[TopicPartition]:
        """Return the partitions without a leader, which clients can't read or write."""
        return self._partitions_where(lambda partition: partition.leader is None)

    def under_replicated(self) -> list[TopicPartition]:
        """Return the partitions with replicas that are down or behind, except those that are being moved."""
        return [
            name
            for name in self._partitions_where(lambda partition: len(partition.isr) < len(partition.replicas))
            if name not in self.moving
        ]

    def lagging(self) -> list[TopicPartition]:
        """Return under-replicated partitions that have a leader, and a lagging follower that is running."""
        down = {node.id for node in self.nodes if not node.alive}
        return [
            name
            for name in self.under_replicated()
            if self.partitions[name].leader is not None
            and set(self.partitions[name].replicas) - set(self.partitions[name].isr) - down
        ]

    def is_left_by_followers(self, broker: int) -> bool:
        """Return whether a leader has lost all its running followers, each in at least one partition.

        Followers stay in sync in partitions without new records. One lost follower does not count, because
        the fault may as well be its own.
        """
        others = {node.id for node in self.brokers if node.alive} - self.silent_brokers - {broker}
        followers: set[int] = set()
        lost: set[int] = set()
        for name, partition in self.partitions.items():
            if partition.leader == broker and name not in self.moving:
                followers |= others.intersection(partition.replicas)
                if partition.isr == (broker,):
                    lost |= others.intersection(partition.replicas)
        return len(lost) > 1 and lost == followers

    def under_min_isr(self) -> list[TopicPartition]:
        """Return partitions that accept no records with acks=all."""
        return [
            topic_partition
            for topic_partition in self.under_replicated()
            if len(self.partitions[topic_partition].isr) < self.min_isr.get(topic_partition.topic, 1)
        ]

    def led_elsewhere(self) -> list[TopicPartition]:
        """Return partitions whose preferred replica is in sync but does not lead."""
        return self._partitions_where(
            lambda partition: (
                partition.leader not in (None, partition.replicas[0])
                and partition.replicas[0] in partition.isr
            )
        )

    def _partitions_where(self, holds: Callable[[DescribedPartition], bool]) -> list[TopicPartition]:
        return sorted(name for name, partition in self.partitions.items() if holds(partition))
