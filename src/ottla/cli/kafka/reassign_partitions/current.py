"""Looks up partitions' current replicas and log directories."""

from collections.abc import Iterable, Mapping

from ottla.cli.kafka.reassign_partitions.directory_moves import find_directories
from ottla.cli.kafka.reassign_partitions.plan_file import TopicPartitionReplica
from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.cluster import describe_cluster
from ottla.client.core.cluster_view import NodeAddress
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

Placement = dict[TopicPartition, tuple[int, ...]]


async def replicas_of_topics(cluster: Cluster, topics: Iterable[str]) -> Placement:
    """Return the replicas for every partition in `topics`. Raises ApiError if a topic doesn't exist."""
    placement: Placement = {}
    for topic in dict.fromkeys(topics):
        try:
            described = await fetch_topic_descriptions(cluster, [topic])
        except ApiError as error:
            if error.code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                raise ApiError(error.code, f"Topic {topic} not found.") from None
            raise
        placement |= {
            TopicPartition(topic, partition.partition): partition.replicas
            for partition in described[0].partitions
        }
    return placement


async def replicas_of(cluster: Cluster, partitions: Iterable[TopicPartition]) -> Placement:
    """Return each partition's replicas. Raises ApiError if any of the partitions doesn't exist."""
    wanted = list(partitions)
    placement = await replicas_of_topics(cluster, [topic_partition.topic for topic_partition in wanted])
    missing = [str(topic_partition) for topic_partition in wanted if topic_partition not in placement]
    if missing:
        text = f"Unable to find partition: {', '.join(missing)}"
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text)
    return {topic_partition: placement[topic_partition] for topic_partition in wanted}


async def live_brokers(cluster: Cluster) -> dict[int, NodeAddress]:
    return {node.id: node for node in (await cluster.call(describe_cluster())).nodes}


async def directories_of(
    cluster: Cluster, placement: Mapping[TopicPartition, Iterable[int]]
) -> dict[TopicPartitionReplica, str]:
    """Return the log directory of each replica whose broker is running."""
    living = await live_brokers(cluster)
    replicas = [
        TopicPartitionReplica(broker, name)
        for name, brokers in placement.items()
        for broker in brokers
        if broker in living
    ]
    located = await find_directories(cluster, replicas)
    return {replica: dirs.current for replica, dirs in located.items() if dirs.current is not None}
