"""Implements `kafka-consumer-groups --delete-offsets`."""

import sys

from ottla.cli.group_tools.partitions import parse_topic_partitions
from ottla.cli.java.exceptions import execution_failure
from ottla.cli.java.joptsimple import Options
from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import delete_offsets as delete_call
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition

_WHOLE_TOPIC = -1
_GROUP_ERRORS = frozenset(
    {
        ErrorCode.INVALID_GROUP_ID,
        ErrorCode.GROUP_ID_NOT_FOUND,
        ErrorCode.GROUP_AUTHORIZATION_FAILED,
        ErrorCode.NON_EMPTY_GROUP,
    }
)
_PARTITION_ERRORS = frozenset(
    {
        ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC,
        ErrorCode.TOPIC_AUTHORIZATION_FAILED,
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    }
)
Outcome = dict[TopicPartition, ErrorCode]


async def delete_offsets(cluster: Cluster, options: Options, timeout_ms: int) -> None:
    await delete_offsets_of(cluster, options.text("group") or "", options.texts("topic"), timeout_ms)


async def delete_offsets_of(cluster: Cluster, group: str, topics: list[str], timeout_ms: int) -> None:
    """Delete a group's offsets for the given topics, each written as `topic` or `topic:0,1`."""
    whole_topics = [text for text in topics if ":" not in text]
    partitions = {name for text in topics if ":" in text for name in parse_topic_partitions(text)}
    outcome: Outcome = {}

    view = await cluster.refresh(whole_topics) if whole_topics else cluster.view
    for topic in whole_topics:
        metadata = view.topics[topic]
        partitions |= {TopicPartition(topic, index) for index in metadata.partitions}
        if metadata.error:
            outcome[TopicPartition(topic, _WHOLE_TOPIC)] = ErrorCode(metadata.error)

    code = await _delete(cluster, group, partitions, outcome, timeout_ms)
    sys.stdout.write(_headline(group, code) + _table(outcome))


async def _delete(
    cluster: Cluster, group: str, partitions: set[TopicPartition], outcome: Outcome, timeout_ms: int
) -> ErrorCode:
    """Delete offsets. Return the group's error code, and add each partition's result to `outcome`."""
    try:
        deleted = await cluster.call(delete_call(group, sorted(partitions)), timeout_ms)
    except ApiError as error:
        outcome.update(dict.fromkeys(partitions, error.code))
        return error.code
    except CallTimedOut as error:
        raise execution_failure(error) from error

    outcome.update(deleted)
    return next((code for code in deleted.values() if code is not ErrorCode.NONE), ErrorCode.NONE)


def _headline(group: str, code: ErrorCode) -> str:
    if code is ErrorCode.NONE:
        return f"Request succeeded for deleting offsets from group {group}.\n"
    if code in _GROUP_ERRORS:
        return f"\nError: {code.text}\n"
    if code in _PARTITION_ERRORS:
        return "\nError: Encountered some partition-level error, see the follow-up details.\n"
    return f"\nError: Encountered some unknown error: {code.name}\n"


def _table(outcome: Outcome) -> str:
    width = max(15, *(len(topic_partition.topic) for topic_partition in outcome), 0)
    lines = [f"\n{'TOPIC':{width}} {'PARTITION':10} {'STATUS':15}"]
    for topic_partition in sorted(outcome, key=lambda key: f"{key.topic}{key.partition}"):
        index = "-" if topic_partition.partition == _WHOLE_TOPIC else str(topic_partition.partition)
        lines.append(f"\n{topic_partition.topic:{width}} {index:10} {_status(outcome[topic_partition]):15}")
    return "".join(lines) + "\n"


def _status(code: ErrorCode) -> str:
    if code is ErrorCode.NONE:
        return "Successful"
    return f"Error: {execution_failure(ApiError(code))}"
