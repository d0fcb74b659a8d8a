"""Parses partition arguments, which are written as `topic` or `topic:0,1`."""

import re
from collections.abc import Iterable

from ottla.cli.java.exceptions import IllegalArgument
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.cluster_view import NO_LEADER
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_NUMBER = re.compile(r"[+-]?[0-9]+")


def parse_topic_partitions(text: str) -> list[TopicPartition]:
    """Parse `topic:0,1`, raising IllegalArgument if it is malformed."""
    parts = text.rstrip(":").split(":")
    if len(parts) != 2:
        raise IllegalArgument(f"Invalid topic arg '{text}', expected topic name and partitions")

    topic, indexes = parts
    for index in indexes.split(","):
        if not _NUMBER.fullmatch(index):
            raise IllegalArgument(f"Invalid partition '{index}' specified in topic arg '{text}''")
    return [TopicPartition(topic, int(index)) for index in indexes.split(",")]


async def resolve_partitions(cluster: Cluster, texts: Iterable[str]) -> list[TopicPartition]:
    """Return the named partitions, expanding a bare topic name to all of its partitions.

    Raises ApiError if a topic's metadata can't be fetched.
    """
    texts = list(texts)
    partitions = [name for text in texts if ":" in text for name in parse_topic_partitions(text)]
    whole_topics = [text for text in texts if ":" not in text]

    await _refresh_topics(cluster, whole_topics)
    for topic in whole_topics:
        partitions += [TopicPartition(topic, index) for index in cluster.view.partitions_of(topic)]
    return partitions


async def check_partitions(cluster: Cluster, partitions: Iterable[TopicPartition]) -> None:
    """Raise ApiError unless every partition exists and has a leader."""
    partitions = list(partitions)
    await _refresh_topics(cluster, sorted({topic_partition.topic for topic_partition in partitions}))
    view = cluster.view

    missing = [
        str(topic_partition)
        for topic_partition in partitions
        if topic_partition.partition not in view.topics[topic_partition.topic].partitions
    ]
    if missing:
        text = f'The partitions "{",".join(missing)}" do not exist'
        raise ApiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, text)

    leaderless = [
        str(topic_partition) for topic_partition in partitions if view.leader(topic_partition) == NO_LEADER
    ]
    if leaderless:
        text = f'The partitions "{",".join(leaderless)}" have no leader'
        raise ApiError(ErrorCode.LEADER_NOT_AVAILABLE, text)


async def _refresh_topics(cluster: Cluster, topics: list[str]) -> None:
    if not topics:
        return

    view = await cluster.refresh(topics)
    for topic in topics:
        if view.topics[topic].error:
            raise ApiError(ErrorCode(view.topics[topic].error))
