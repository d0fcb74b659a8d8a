"""Moves partitions to other brokers, and replicas to other log directories (KIP-455, KIP-113)."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.call import CONTROLLER, Call, Node, error_of, raise_error
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages import (
    alter_partition_reassignments_request as alter,
)
from ottla.protocol.wire.messages import (
    alter_replica_log_dirs_request as log_dirs,
)
from ottla.protocol.wire.messages import (
    list_partition_reassignments_request as list_,
)
from ottla.protocol.wire.messages.alter_partition_reassignments_response import (
    AlterPartitionReassignmentsResponse,
)
from ottla.protocol.wire.messages.alter_replica_log_dirs_response import AlterReplicaLogDirsResponse
from ottla.protocol.wire.messages.list_partition_reassignments_response import (
    ListPartitionReassignmentsResponse,
)

_NOT_CONTROLLER = (ErrorCode.NOT_CONTROLLER,)
_TIMEOUT_MS = 30_000
Results = dict[TopicPartition, ApiError | None]


class Reassignment(NamedTuple):
    """A reassignment in progress. Replicas are broker ids. Java: `PartitionReassignment`."""

    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]


def list_reassignments(
    partitions: Sequence[TopicPartition] | None = None,
) -> Call[dict[TopicPartition, Reassignment]]:
    """List the reassignments in progress for `partitions`, or for all partitions.

    Java: `Admin.listPartitionReassignments`.
    """
    topics = None
    if partitions is not None:
        topics = [
            list_.ListPartitionReassignmentsTopics(name=topic, partition_indexes=indexes)
            for topic, indexes in by_topic(partitions).items()
        ]
    request = list_.ListPartitionReassignmentsRequest(timeout_ms=_TIMEOUT_MS, topics=topics)
    return Call("listPartitionReassignments", CONTROLLER, request, _read_reassignments)


def _read_reassignments(response: ListPartitionReassignmentsResponse) -> dict[TopicPartition, Reassignment]:
    raise_error(response.error_code, response.error_message, retriable=_NOT_CONTROLLER)
    return {
        TopicPartition(topic.name, partition.partition_index): Reassignment(
            tuple(partition.replicas), tuple(partition.adding_replicas), tuple(partition.removing_replicas)
        )
        for topic in response.topics
        for partition in topic.partitions
    }


def alter_reassignments(
    targets: Mapping[TopicPartition, Sequence[int] | None], *, allow_factor_change: bool = True
) -> Call[Results]:
    """Assign partitions to these brokers. A target of None cancels the partition's current reassignment.

    Java: `Admin.alterPartitionReassignments`.
    """
    topics = [
        alter.ReassignableTopic(
            name=topic,
            partitions=[
                alter.ReassignablePartition(
                    partition_index=index, replicas=_target_replicas(targets, topic, index)
                )
                for index in indexes
            ],
        )
        for topic, indexes in by_topic(targets).items()
    ]
    request = alter.AlterPartitionReassignmentsRequest(
        timeout_ms=_TIMEOUT_MS, allow_replication_factor_change=allow_factor_change, topics=topics
    )

    def read(response: AlterPartitionReassignmentsResponse) -> Results:
        try:
            raise_error(response.error_code, response.error_message, retriable=_NOT_CONTROLLER)
        except ApiError as error:
            return dict.fromkeys(targets, error)
        return {
            TopicPartition(topic.name, result.partition_index): error_of(
                result.error_code, result.error_message
            )
            for topic in response.responses
            for result in topic.partitions
        }

    return Call("alterPartitionReassignments", CONTROLLER, request, read)


def _target_replicas(
    targets: Mapping[TopicPartition, Sequence[int] | None], topic: str, index: int
) -> list[int] | None:
    replicas = targets[TopicPartition(topic, index)]
    return None if replicas is None else list(replicas)


def alter_log_dirs(broker: int, directories: Mapping[TopicPartition, str]) -> Call[Results]:
    """Move replicas between log directories on the same broker.

    Java: `Admin.alterReplicaLogDirs`.
    """
    by_path: dict[str, list[TopicPartition]] = {}
    for partition, path in directories.items():
        by_path.setdefault(path, []).append(partition)

    request = log_dirs.AlterReplicaLogDirsRequest(
        dirs=[
            log_dirs.AlterReplicaLogDir(
                path=path,
                topics=[
                    log_dirs.AlterReplicaLogDirTopic(name=topic, partitions=indexes)
                    for topic, indexes in by_topic(partitions).items()
                ],
            )
            for path, partitions in by_path.items()
        ]
    )
    return Call("alterReplicaLogDirs", Node(broker), request, _read_move_errors)


def _read_move_errors(response: AlterReplicaLogDirsResponse) -> Results:
    return {
        TopicPartition(topic.topic_name, result.partition_index): error_of(result.error_code)
        for topic in response.results
        for result in topic.partitions
    }
