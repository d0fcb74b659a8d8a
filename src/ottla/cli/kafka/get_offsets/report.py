"""Prints the offsets that `kafka-get-offsets` looks up."""

import sys

from ottla.cli.java.exceptions import TerseFailure, execution_failure, message_of
from ottla.cli.kafka.get_offsets.partition_filter import PartitionFilter
from ottla.cli.tool_formats.partition_errors import log_partition_errors
from ottla.client.administering.offsets import find_offsets
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import list_topics
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_NO_SUCH_OFFSET = -1


async def report_offsets(
    cluster: Cluster, wanted: PartitionFilter, timestamp: int, *, exclude_internal: bool
) -> None:
    """Print each matching partition's offset at `timestamp`.

    Raises JavaException if the topics can't be listed, or if no partition matches.
    """
    try:
        partitions = await _matching(cluster, wanted, exclude_internal=exclude_internal)
    except (ApiError, CallTimedOut) as error:
        raise execution_failure(error) from error
    if not partitions:
        raise TerseFailure("Could not match any topic-partitions with the specified filters")

    found, missing = await find_offsets(cluster, dict.fromkeys(partitions, timestamp))
    log_partition_errors("ListOffsets", cluster.settings.client_id, found)

    for topic_partition in sorted(partitions, key=str):
        result = found.get(topic_partition)
        if result is None:
            _skip(topic_partition, missing[topic_partition])
        elif result.error is not ErrorCode.NONE:
            _skip(topic_partition, ApiError(result.error))
        elif result.offset != _NO_SUCH_OFFSET:
            sys.stdout.write(f"{topic_partition.topic}:{topic_partition.partition}:{result.offset}\n")


def _skip(partition: TopicPartition, error: Exception) -> None:
    reason = message_of(execution_failure(error))
    sys.stderr.write(f"Skip getting offsets for topic-partition {partition} due to error: {reason}\n")


async def _matching(
    cluster: Cluster, wanted: PartitionFilter, *, exclude_internal: bool
) -> list[TopicPartition]:
    topics = [
        topic.name
        for topic in await cluster.call(list_topics())
        if wanted.allows_topic(topic.name) and not (exclude_internal and topic.internal)
    ]
    view = await cluster.refresh(topics)
    names = (TopicPartition(topic, index) for topic in topics for index in view.topics[topic].partitions)
    return [name for name in names if wanted.allows(name)]
