"""Creates, alters and describes topics, which may be passed by name or as a `Topic`."""

from collections.abc import Mapping, Sequence
from typing import Any, TypeVar

from ottla.client.administering.configs import ConfigValue, config_strings
from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin import topics as calls
from ottla.client.core.admin.topics import CLUSTER_DEFAULT, DescribedTopic
from ottla.client.topic import Topic, name_of
from ottla.protocol.errors import ApiError, ErrorCode, TopicAlreadyExists

TopicOrName = TypeVar("TopicOrName", bound=str | Topic[Any, Any])


async def create_topic(
    cluster: Cluster,
    topic: str | Topic[Any, Any],
    partitions: int = CLUSTER_DEFAULT,
    replication_factor: int = CLUSTER_DEFAULT,
    *,
    assignment: Mapping[int, Sequence[int]] | None = None,
    configs: Mapping[str, ConfigValue] | None = None,
    exist_ok: bool = False,
) -> None:
    """Create a topic.

    Java: `Admin.createTopics`.

    Args:
        topic: The topic, or its name.
        partitions: Number of partitions. -1 selects the cluster's default.
        replication_factor: Number of replicas per partition. -1 selects the cluster's default.
        assignment: The broker ids for each partition, instead of the two arguments above.
        configs: The topic configuration, using Kafka's setting names.
        exist_ok: Leave an existing topic unchanged, instead of raising an error.

    Raises:
        TopicAlreadyExists: The topic exists, and `exist_ok` is false.
        InvalidConfiguration: The cluster rejected the partition count, the replicas or a setting.

    Example:
        ```
        await admin.create_topic("vitals", 6, configs={"retention.ms": 86_400_000}, exist_ok=True)
        ```
    """
    if assignment and (partitions, replication_factor) != (CLUSTER_DEFAULT, CLUSTER_DEFAULT):
        raise ValueError("Omit partitions and replication_factor when you pass an assignment.")

    config_values = config_strings(configs or {})
    try:
        await cluster.call(
            calls.create_topic(name_of(topic), partitions, replication_factor, assignment, config_values)
        )
    except TopicAlreadyExists:
        if not exist_ok:
            raise


async def capped_replication_factor(cluster: Cluster, topic: str, wanted: int) -> int:
    """Return the replication factor for a new topic: `wanted`, capped at the number of brokers.

    Stopped brokers count too. Because the metadata omits them, we ask the controller to validate each factor
    that exceeds the number of running brokers. Raises CallTimedOut, or AuthorizationFailed if that validation
    isn't allowed.
    """
    running = len((await cluster.refresh([])).nodes)

    for factor in range(wanted, running, -1):
        try:
            await cluster.call(calls.create_topic(topic, 1, factor, validate_only=True))
        except TopicAlreadyExists:
            break
        except ApiError as error:
            if error.code is not ErrorCode.INVALID_REPLICATION_FACTOR:
                raise
        else:
            return factor
    return min(wanted, running)


async def delete_topics(cluster: Cluster, topics: Sequence[str | Topic[Any, Any]]) -> None:
    """Delete topics, along with all their records.

    Java: `Admin.deleteTopics`.

    Raises:
        UnknownTopicOrPartition: One of the topics does not exist. The other topics are still deleted.

    Example:
        ```
        await admin.delete_topics(["vitals"])
        ```
    """
    await cluster.call(calls.delete_topics(_unique_names(topics)))


async def create_partitions(
    cluster: Cluster,
    counts: Mapping[TopicOrName, int],
    replicas: Mapping[TopicOrName, Sequence[Sequence[int]]] | None = None,
) -> None:
    """Add partitions to topics. Existing keys may then map to different partitions.

    Java: `Admin.createPartitions`.

    Args:
        counts: The new partition count for each topic.
        replicas: The broker ids for each new partition, by topic. The first id is the preferred leader.

    Example:
        ```
        await admin.create_partitions({"vitals": 12})
        ```
    """
    await cluster.call(
        calls.create_partitions(
            {name_of(topic): count for topic, count in counts.items()},
            {name_of(topic): ids for topic, ids in (replicas or {}).items()},
        )
    )


async def describe_topics(cluster: Cluster, topics: Sequence[str | Topic[Any, Any]]) -> list[DescribedTopic]:
    """Describe topics with all their partitions, in the order of `topics`.

    Java: `Admin.describeTopics`.

    Raises:
        UnknownTopicOrPartition: One of the topics does not exist.

    Example:
        ```
        [topic] = await admin.describe_topics(["vitals"])
        leaders = [partition.leader for partition in topic.partitions]
        ```
    """
    found = {topic.name: topic for topic in await fetch_topic_descriptions(cluster, _unique_names(topics))}
    return [found[name_of(topic)] for topic in topics]


def _unique_names(topics: Sequence[str | Topic[Any, Any]]) -> list[str]:
    return list(dict.fromkeys(map(name_of, topics)))
