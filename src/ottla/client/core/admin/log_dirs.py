"""Describes a broker's log directories (KIP-113)."""

from collections.abc import Iterable
from typing import NamedTuple

from ottla.client.core.call import Call, Node, error_of, raise_error
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_log_dirs_request import (
    DescribableLogDirTopic,
    DescribeLogDirsRequest,
)
from ottla.protocol.wire.messages.describe_log_dirs_response import DescribeLogDirsResponse


class ReplicaInfo(NamedTuple):
    """A replica in a log directory. `size` is in bytes, and `offset_lag` is in records.

    A future replica is a copy that will replace the current one in another directory.

    Java: `ReplicaInfo`.
    """

    size: int
    offset_lag: int
    is_future: bool


class LogDir(NamedTuple):
    """A log directory, or the error that makes it unavailable. Java: `LogDirDescription`."""

    path: str
    error: ApiError | None
    replicas: dict[TopicPartition, ReplicaInfo]
    total_bytes: int | None = None
    """The volume size (KIP-827), or None if the broker or its file system doesn't report it."""
    usable_bytes: int | None = None


def describe_log_dirs(broker: int, partitions: Iterable[TopicPartition] | None = None) -> Call[list[LogDir]]:
    """Describe the log directories on `broker`, for the given `partitions` or for all partitions.

    Java: `Admin.describeLogDirs`.
    """
    topics = None
    if partitions is not None:
        topics = [
            DescribableLogDirTopic(topic=topic, partitions=indexes)
            for topic, indexes in by_topic(partitions).items()
        ]
    return Call("describeLogDirs", Node(broker), DescribeLogDirsRequest(topics=topics), _read_log_dirs)


def _read_log_dirs(response: DescribeLogDirsResponse) -> list[LogDir]:
    raise_error(response.error_code)
    return [
        LogDir(
            result.log_dir,
            error_of(result.error_code),
            {
                TopicPartition(topic.name, replica.partition_index): ReplicaInfo(
                    replica.partition_size, replica.offset_lag, replica.is_future_key
                )
                for topic in result.topics
                for replica in topic.partitions
            },
            result.total_bytes if result.total_bytes > 0 else None,
            result.usable_bytes if result.total_bytes > 0 else None,
        )
        for result in response.results
    ]
