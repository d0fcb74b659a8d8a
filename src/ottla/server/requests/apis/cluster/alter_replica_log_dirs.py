"""AlterReplicaLogDirs (key 34): move replicas between this broker's log directories (KIP-113).

If a replica doesn't exist yet, the response reports an error for it, but the replica is later created in the
requested directory. If a request lists a partition twice, the last directory wins.

Versions: 1 and 2. Version 2 uses the flexible encoding.

Errors, per partition: LOG_DIR_NOT_FOUND; UNKNOWN_TOPIC_OR_PARTITION; KAFKA_STORAGE_ERROR while any directory
is offline; INVALID_TOPIC_EXCEPTION if the topic's name is too long for it to be moved; REPLICA_NOT_AVAILABLE
if the partition exists but has no replica on this broker.

Permission: ALTER on the cluster.
"""

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.alter_replica_log_dirs_request import AlterReplicaLogDirsRequest
from ottla.protocol.wire.messages.alter_replica_log_dirs_response import (
    AlterReplicaLogDirPartitionResult,
    AlterReplicaLogDirsResponse,
    AlterReplicaLogDirTopicResult,
)
from ottla.server.core.log.files.directory_names import can_be_moved
from ottla.server.requests.context import RequestContext


def alter_replica_log_dirs(
    request: AlterReplicaLogDirsRequest, context: RequestContext
) -> AlterReplicaLogDirsResponse:
    if not context.authorize(Operation.ALTER, CLUSTER):
        return _refuse(request, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)

    paths = {
        TopicPartition(topic.name, index): requested.path
        for requested in request.dirs
        for topic in requested.topics
        for index in topic.partitions
    }

    topics: dict[str, AlterReplicaLogDirTopicResult] = {}
    for topic_partition, path in paths.items():
        name, index = topic_partition
        result = topics.setdefault(name, AlterReplicaLogDirTopicResult(topic_name=name))
        result.partitions.append(_result(index, _move(topic_partition, path, context)))
    return AlterReplicaLogDirsResponse(results=list(topics.values()))


def _refuse(request: AlterReplicaLogDirsRequest, error: ErrorCode) -> AlterReplicaLogDirsResponse:
    return AlterReplicaLogDirsResponse(
        results=[
            AlterReplicaLogDirTopicResult(
                topic_name=topic.name, partitions=[_result(index, error) for index in topic.partitions]
            )
            for requested in request.dirs
            for topic in requested.topics
        ]
    )


def _result(index: int, error: ErrorCode) -> AlterReplicaLogDirPartitionResult:
    return AlterReplicaLogDirPartitionResult(partition_index=index, error_code=error)


def _move(topic_partition: TopicPartition, path: str, context: RequestContext) -> ErrorCode:
    broker = context.broker
    target = broker.directories.find(path)
    if not can_be_moved(topic_partition):
        return ErrorCode.INVALID_TOPIC_EXCEPTION
    if target is None:
        return ErrorCode.LOG_DIR_NOT_FOUND
    if target.offline:
        return ErrorCode.KAFKA_STORAGE_ERROR

    partition, error = broker.partitions.find_replica(topic_partition.topic, ZERO, topic_partition.partition)
    if partition is None:
        if error is not ErrorCode.KAFKA_STORAGE_ERROR:
            broker.directories.prefer(topic_partition, target)
        if error is ErrorCode.NOT_LEADER_OR_FOLLOWER:
            return ErrorCode.REPLICA_NOT_AVAILABLE  # the only error that Kafka's tool retries on
        return error

    if any(log_directory.offline for log_directory in broker.directories.all()):
        return ErrorCode.KAFKA_STORAGE_ERROR
    broker.moves.start(partition, target)
    return ErrorCode.NONE
