"""Gets the current replicas and log directories of partitions."""

from collections.abc import Iterable, Mapping

from ottla.cli.kafka.reassign_partitions.directory_moves import find_directories
from ottla.cli.kafka.reassign_partitions.plan_file import TopicPartitionReplica
from ottla.client.administering.topic_descriptions import described_topics
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import describe_cluster
from ottla.client.core.cluster_view import NodeAddress
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

Placement = dict[TopicPartition, tuple[int, ...]]


async def replicas_of_topics(cluster: Cluster, topics: Iterable[str]) -> Placement:
    """Return the replicas of all partitions of `topics`. Raises ApiError if a topic does not exist."""
    found: Placement = {}
    for topic in dict.fromkeys(topics):
        try:
            described = await described_topics(cluster, [topic])
        except ApiError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise ApiError(error.code, f"Topic {topic} not found.") from None
            raise
        found |= {
            TopicPartition(topic, partition.partition): partition.replicas
            for partition in described[0].partitions
        }
    return found


async def replicas_of(cluster: Cluster, partitions: Iterable[TopicPartition]) -> Placement:
    """Return the replicas of `partitions`. Raises ApiError if one does not exist."""
    wanted = list(partitions)
    found = await replicas_of_topics(cluster, [topic_partition.topic for topic_partition in wanted])
    missing = [str(topic_partition) for topic_partition in wanted if topic_partition not in found]
    if missing:
        text = f"Unable to find partition: {', '.join(missing)}"
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text)
    return {topic_partition: found[topic_partition] for topic_partition in wanted}


async def living_brokers(cluster: Cluster) -> dict[int, NodeAddress]:
    return {node.id: node for node in (await cluster.call(describe_cluster())).nodes}


async def directories_of(
    cluster: Cluster, placement: Mapping[TopicPartition, Iterable[int]]
) -> dict[TopicPartitionReplica, str]:
    """Return the log directory of each replica on a running broker."""
    living = await living_brokers(cluster)
    replicas = [
        TopicPartitionReplica(broker, name)
        for name, brokers in placement.items()
        for broker in brokers
        if broker in living
    ]
    found = await find_directories(cluster, replicas)
    return {replica: dirs.current for replica, dirs in found.items() if dirs.current is not None}
