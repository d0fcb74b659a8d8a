"""A client's view of its cluster's nodes, topics and partition leaders."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.metadata_response import MetadataResponse, MetadataResponseTopic

NO_LEADER = -1


class NodeAddress(NamedTuple):
    """A node and the address that clients connect to. Java: `Node`."""

    id: int
    host: str
    port: int
    rack: str | None = None


class PartitionView(NamedTuple):
    """A partition's metadata. `leader` is a node id or NO_LEADER."""

    partition: int
    leader: int
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    offline: tuple[int, ...]


class TopicView(NamedTuple):
    """A topic and its partitions. `error` is the error code from the Metadata response, or 0."""

    name: str
    id: bytes
    internal: bool
    error: int
    partitions: dict[int, PartitionView]


class ClusterView:
    """The latest metadata for all nodes and topics, merged from Metadata responses."""

    def __init__(self) -> None:
        self.cluster_id: str | None = None
        self.controller_id = -1
        self.nodes: dict[int, NodeAddress] = {}
        self.topics: dict[str, TopicView] = {}

    def update(self, response: MetadataResponse, *, everything: bool = False) -> None:
        """Update the metadata from a response. Set `everything` if the request was for all topics."""
        self.cluster_id = response.cluster_id
        self.controller_id = response.controller_id
        self.nodes = {
            broker.node_id: NodeAddress(broker.node_id, broker.host, broker.port, broker.rack)
            for broker in response.brokers
        }

        if everything:
            self.topics.clear()
        for topic in response.topics:
            if topic.name is not None:
                self.topics[topic.name] = _topic(topic, self.topics.get(topic.name))

    def partitions_of(self, topic: str) -> list[int]:
        """Return the topic's partition numbers in order, or [] for an unknown topic."""
        known = self.topics.get(topic)
        return [] if known is None else sorted(known.partitions)

    def leader(self, topic_partition: TopicPartition) -> int:
        """Return the node id of the leader, or NO_LEADER."""
        topic = self.topics.get(topic_partition.topic)
        partition = None if topic is None else topic.partitions.get(topic_partition.partition)
        return NO_LEADER if partition is None else partition.leader

    def leader_epoch(self, topic_partition: TopicPartition) -> int:
        """Return the leader epoch, or -1 if unknown."""
        topic = self.topics.get(topic_partition.topic)
        partition = None if topic is None else topic.partitions.get(topic_partition.partition)
        return -1 if partition is None else partition.leader_epoch

    def topic_id(self, topic: str) -> bytes:
        known = self.topics.get(topic)
        return bytes(16) if known is None else known.id

    def name_of(self, topic_id: bytes) -> str | None:
        return next((topic.name for topic in self.topics.values() if topic.id == topic_id), None)


def metadata_request(topics: Iterable[str] | None, *, create: bool = False) -> MetadataRequest:
    """Build a Metadata request for `topics`, or for all topics if it is None."""
    asked = None if topics is None else [MetadataRequestTopic(name=name) for name in sorted(topics)]
    return MetadataRequest(topics=asked, allow_auto_topic_creation=create)


def _topic(topic: MetadataResponseTopic, known: TopicView | None) -> TopicView:
    assert topic.name is not None, "the caller skips topics without names"
    partitions = {
        partition.partition_index: PartitionView(
            partition.partition_index,
            partition.leader_id if partition.error_code != ErrorCode.LEADER_NOT_AVAILABLE else NO_LEADER,
            partition.leader_epoch,
            tuple(partition.replica_nodes),
            tuple(partition.isr_nodes),
            tuple(partition.offline_replicas),
        )
        for partition in topic.partitions
    }

    if known is not None and known.id == topic.topic_id:
        # Don't let a node with stale metadata replace a newer leader with an older one.
        for index, partition in known.partitions.items():
            if index in partitions and partitions[index].leader_epoch < partition.leader_epoch:
                partitions[index] = partition
    return TopicView(topic.name, topic.topic_id, topic.is_internal, topic.error_code, partitions)
