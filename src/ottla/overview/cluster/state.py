"""A snapshot of a cluster's state, with queries for finding unhealthy partitions."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, Literal, NamedTuple

from ottla.client.core.admin.topics import DescribedPartition
from ottla.overview.cluster.backup_status import BackupStatus
from ottla.overview.disks import DiskSurvey
from ottla.overview.findings import Finding
from ottla.protocol.ids import TopicPartition
from ottla.protocol.topics import REMOTE_LOG_METADATA_TOPIC

SILENT_CONTROLLER_MS: Final = 3_000
"""A controller is considered down if it hasn't fetched for this long. A healthy one fetches twice per
second."""
Condition = Literal["up", "fenced", "out of quorum", "unreachable", "unknown"]
"""What we know about a node. There is no "down" state, because a stopped node looks the same as one that is
cut off."""


class NodeState(NamedTuple):
    """A node's state. `address` is its client listener if it has one, or else its controller listener."""

    id: int
    roles: tuple[str, ...]
    address: str
    rack: str | None = None
    is_fenced: bool = False
    is_out_of_quorum: bool = False
    """Whether the active controller reports that this voter has stopped fetching."""
    has_failed_probe: bool = False
    """Whether a plaintext connection to the node failed. This is only attempted when there is no active
    controller."""
    leads_quorum: bool = False
    metadata_lag: int | None = None
    """The number of metadata records that the node has not fetched yet, or None if unknown."""
    caught_up_ms_ago: int | None = None

    @property
    def alive(self) -> bool:
        """Whether `may-stop` can rely on this node. To report its state, use `ClusterState.condition_of`."""
        return not (self.is_fenced or self.is_out_of_quorum or self.has_failed_probe)


class Writes(NamedTuple):
    """The partitions whose high watermarks didn't advance while they were being watched."""

    hanging: Sequence[TopicPartition] = ()
    unknown: Sequence[TopicPartition] = ()
    """Partitions whose leaders didn't report a high watermark."""


@dataclass(frozen=True, slots=True)
class Setup:
    """The broker configuration that `setup_findings` checks."""

    settings: Mapping[int, Mapping[str, str]] = field(default_factory=dict)
    """Selected settings from each responding broker. An entry is empty if the broker's settings couldn't be
    read."""
    missing_topics: frozenset[str] = frozenset()
    """The coordinator topics that haven't been created yet."""
    has_hidden_topics: bool = False
    """Whether ACLs hide `__consumer_offsets`, and perhaps other topics, from the user."""
    silent: Sequence[int] = ()
    """The brokers that did not report their settings in time."""


class Durability(NamedTuple):
    """The brokers and topics that acknowledge records before they are on disk."""

    unsynced_brokers: list[int]
    unsynced_topics: list[str]
    """Topics that override the brokers' flush setting with a value above 1."""

    @property
    def survives_power_cut(self) -> bool:
        return not self.unsynced_brokers and not self.unsynced_topics


@dataclass(frozen=True, slots=True)
class ClusterState:
    """A snapshot of a cluster's nodes and partitions."""

    id: str
    bootstrap: str
    """The broker addresses, formatted for `--bootstrap-server`."""
    nodes: list[NodeState]
    partitions: Mapping[TopicPartition, DescribedPartition]
    lags: Mapping[tuple[int, TopicPartition], int] = field(default_factory=dict)
    """The number of records that a follower has not fetched yet, by broker and partition."""
    moving: frozenset[TopicPartition] = frozenset()
    min_isr: Mapping[str, int] = field(default_factory=dict)
    """The `min.insync.replicas` for each topic whose configuration the user is allowed to read."""
    is_quorum_hidden: bool = False
    """Whether the user lacks permission to see the controllers."""
    durability: Durability | None = None
    """The result of `fetch_durability`, or None if the flush settings were not read."""
    backup: BackupStatus | None = None
    backup_error: str | None = None
    """Why the backup status couldn't be read."""
    silent_brokers: frozenset[int] = frozenset()
    """Brokers that did not respond, although the controller has not fenced them."""
    withheld: Mapping[TopicPartition, Mapping[int, int]] = field(default_factory=dict)
    """The replicas that can't lead because they have lost records. For each leaderless partition, this maps
    their brokers to their log end offsets."""
    unknown_leaders: frozenset[TopicPartition] = frozenset()
    """Partitions that may have a leader, even though the metadata doesn't show one."""
    observers: frozenset[int] = frozenset()
    """Nodes that replicate the metadata log but don't vote. They only appear in `nodes` if they are
    registered brokers."""
    tier_findings: Sequence[Finding] = ()
    """The result of `tier_findings`, if it was called."""
    unlisted_observers: frozenset[int] = frozenset()
    """Observers that are still fetching but aren't brokers. These are usually controllers that haven't become
    voters."""
    log_ends: Mapping[TopicPartition, int] = field(default_factory=dict)
    """Each partition's log end offset, if its leader responded."""
    setup: Setup = field(default_factory=Setup)
    disk_survey: DiskSurvey = field(default_factory=DiskSurvey)
    writes: Writes = field(default_factory=Writes)
    dead_letters: tuple[Finding, ...] = ()
    expiring_topics: Sequence[str] = ()
    """The topics that lose records to the default week."""

    @property
    def has_tiering(self) -> bool:
        """Whether the remote log metadata topic exists and is visible to the user."""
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

    @property
    def lacks_controller(self) -> bool:
        """Whether no active controller responded. An authorization error counts as a response."""
        return not (self.is_quorum_hidden or self.has_active_controller)

    @property
    def fenced(self) -> set[int]:
        return {node.id for node in self.nodes if node.is_fenced}

    @property
    def responding(self) -> list[int]:
        """The unfenced brokers that responded."""
        return sorted({node.id for node in self.brokers} - self.fenced - self.silent_brokers)

    def condition_of(self, node: NodeState) -> Condition:
        """Return a node's condition as the cluster reports it.

        If the cluster doesn't report one, return the condition that this client observes.
        """
        if node.is_fenced:
            return "fenced"
        if node.is_out_of_quorum:
            return "out of quorum"
        if "broker" in node.roles:
            return "unreachable" if node.id in self.silent_brokers else "up"
        return "unknown" if node.has_failed_probe else "up"

    def has_spare_replica(self, name: TopicPartition) -> bool:
        """Return whether a partition has more replicas than its `min.insync.replicas`."""
        return len(self.partitions[name].replicas) > self.min_isr[name.topic]

    def led_by(self, broker: int) -> int:
        return sum(partition.leader == broker for partition in self.partitions.values())

    def replicas_at(self, broker: int) -> int:
        return sum(broker in partition.replicas for partition in self.partitions.values())

    def lag_of(self, broker: int) -> int | None:
        """Return the largest lag among the broker's replicas, or None if it is unknown."""
        follows = any(
            partition.leader != broker and broker in partition.replicas
            for partition in self.partitions.values()
        )
        known = [lag for (follower, _), lag in self.lags.items() if follower == broker]
        if known:
            return max(known)
        return None if follows else 0

    def offline(self) -> list[TopicPartition]:
        """Return the partitions without a leader, which clients can't read or write."""
        leaderless = self._partitions_where(lambda partition: partition.leader is None)
        return [name for name in leaderless if name not in self.unknown_leaders]

    def under_replicated(self) -> list[TopicPartition]:
        """Return the partitions with replicas that are down or behind, except those that are being moved."""
        return [
            name
            for name in self._partitions_where(lambda partition: len(partition.isr) < len(partition.replicas))
            if name not in self.moving
        ]

    def lagging(self) -> list[TopicPartition]:
        """Return under-replicated partitions that have a leader and a lagging, unfenced follower."""
        fenced = self.fenced
        return [
            name
            for name in self.under_replicated()
            if self.partitions[name].leader is not None
            and set(self.partitions[name].replicas) - set(self.partitions[name].isr) - fenced
        ]

    def has_lost_all_followers(self, broker: int) -> bool:
        """Return whether a leader has lost all of its running followers.

        A follower counts as lost if it replicates a partition whose ISR has shrunk to the leader alone. One
        such partition is enough, because even a lost follower stays in sync in idle partitions. If the leader
        has only one running follower, the result is False, since that follower could just as well be at
        fault.
        """
        others = set(self.responding) - {broker}
        followers: set[int] = set()
        lost: set[int] = set()

        for name, partition in self.partitions.items():
            if partition.leader == broker and name not in self.moving:
                followers |= others.intersection(partition.replicas)
                if partition.isr == (broker,):
                    lost |= others.intersection(partition.replicas)
        return len(lost) > 1 and lost == followers

    def under_min_isr(self) -> list[TopicPartition]:
        """Return the partitions that reject writes with acks=all."""
        return [
            topic_partition
            for topic_partition in self.under_replicated()
            if len(self.partitions[topic_partition].isr) < self.min_isr.get(topic_partition.topic, 1)
        ]

    def with_non_preferred_leader(self) -> list[TopicPartition]:
        """Return the partitions whose preferred replica is in sync but isn't the leader."""
        return self._partitions_where(
            lambda partition: (
                partition.leader not in (None, partition.replicas[0])
                and partition.replicas[0] in partition.isr
            )
        )

    def _partitions_where(self, holds: Callable[[DescribedPartition], bool]) -> list[TopicPartition]:
        return sorted(name for name, partition in self.partitions.items() if holds(partition))
