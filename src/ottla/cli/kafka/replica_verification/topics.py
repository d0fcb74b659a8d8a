"""Chooses the topics to compare, and the offsets to start from."""

from collections.abc import Sequence

from ottla.cli.java.exceptions import Ended, Failure
from ottla.cli.java.regex import java_pattern
from ottla.cli.shared.log_line import log
from ottla.cli.shared.topic_filter import IncludeList
from ottla.client.administering.offsets import find_offsets
from ottla.client.administering.topic_descriptions import described_topics
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import DescribedTopic, list_topics
from ottla.java.hash_order import hash_order
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition


async def wanted_topics(cluster: Cluster, regex: str) -> list[DescribedTopic]:
    """Return the matching topics. Raises Failure for an invalid pattern, and Ended if there is no match."""
    names = [topic.name for topic in await cluster.call(list_topics())]
    described = await described_topics(cluster, hash_order(names, capacity=len(names)))
    wanted = _matching(described, regex) if described else []
    if not wanted:
        log(
            "ERROR",
            "No topics found. [topics-include] if specified, is either filtering out all topics or there "
            "is no topic.",
            "org.apache.kafka.tools.ReplicaVerificationTool",
        )
        raise Ended(1)
    return wanted


def _matching(topics: list[DescribedTopic], regex: str) -> list[DescribedTopic]:
    try:
        java_pattern(regex)
    except Failure:
        raise Failure(f"{regex} is an invalid regex") from None
    include = IncludeList(regex)
    return [topic for topic in topics if include.allows(topic.name, exclude_internal=False)]


async def first_offsets(
    cluster: Cluster, topics: Sequence[DescribedTopic], timestamp: int
) -> dict[TopicPartition, int]:
    """Return the offset for `timestamp` in each partition."""
    names = [
        TopicPartition(topic.name, partition.partition) for topic in topics for partition in topic.partitions
    ]
    found = (await find_offsets(cluster, dict.fromkeys(names, timestamp))).complete()
    for name in names:
        if found[name].error is not ErrorCode.NONE:
            raise ApiError(found[name].error)
        if found[name].offset < 0:
            raise Failure(None, "java.lang.NullPointerException")
    return {name: found[name].offset for name in names}
