"""DescribeLogDirs (key 35): describe this broker's log directories and the partitions in them.

Versions: 1 to 5. Version 3 adds a top-level error, v4 the volume's size (KIP-827), and v5 cordoned
directories (KIP-1066). Ottla's clients can use a tagged field to ask which replicas are damaged.

Errors, per directory: KAFKA_STORAGE_ERROR if it can't be read.

Permission: DESCRIBE on the cluster.
"""

from collections.abc import Mapping
from functools import partial

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_log_dirs_request import DescribeLogDirsRequest
from ottla.protocol.wire.messages.describe_log_dirs_response import (
    DescribeLogDirsPartition,
    DescribeLogDirsResponse,
    DescribeLogDirsResult,
    DescribeLogDirsTopic,
)
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_cluster
from ottla.server.runtime.partitions.log_directory import LogDirectory


def describe_log_dirs(
    request: DescribeLogDirsRequest, context: RequestContext
) -> Deferred[DescribeLogDirsResponse]:
    check_cluster(Operation.DESCRIBE, context)

    requested = None
    if request.topics is not None:
        requested = {(topic.topic, index) for topic in request.topics for index in topic.partitions}

    results = [
        _usage(directory).then(partial(_directory, directory, request, requested, context))
        for directory in context.broker.directories.all()
    ]
    return gather_deferreds(results).then(lambda described: DescribeLogDirsResponse(results=described))


def _usage(directory: LogDirectory) -> Deferred[tuple[int, int] | None]:
    usage: Deferred[tuple[int, int] | None] = Deferred()
    directory.measure().add_done_callback(lambda measured: usage.settle(measured.result()))
    return usage


def _directory(
    directory: LogDirectory,
    request: DescribeLogDirsRequest,
    requested: set[tuple[str, int]] | None,
    context: RequestContext,
    usage: tuple[int, int] | None,
) -> DescribeLogDirsResult:
    if usage is None:
        return DescribeLogDirsResult(log_dir=directory.path, error_code=ErrorCode.KAFKA_STORAGE_ERROR)

    total, usable = usage
    sizes = directory.sizes(requested)
    topics = _topics(sizes, context, include_damage=request.include_damage)
    for partition, future in directory.futures.items():
        if requested is None or partition in requested:
            topics.append(_copy(partition, future, context))

    return DescribeLogDirsResult(
        log_dir=directory.path, topics=topics, total_bytes=total, usable_bytes=usable
    )


def _copy(
    topic_partition: TopicPartition, future: PartitionLog, context: RequestContext
) -> DescribeLogDirsTopic:
    """Describe a future log, which is the copy of a replica that is being moved to this directory."""
    partition = context.broker.partitions.find(*topic_partition)
    lag = 0 if partition is None else partition.log.log_end_offset - future.log_end_offset
    described = DescribeLogDirsPartition(
        partition_index=topic_partition.partition,
        partition_size=future.size,
        offset_lag=max(lag, 0),
        is_future_key=True,
    )
    return DescribeLogDirsTopic(name=topic_partition.topic, partitions=[described])


def _topics(
    sizes: Mapping[TopicPartition, int], context: RequestContext, *, include_damage: bool
) -> list[DescribeLogDirsTopic]:
    topics: dict[str, DescribeLogDirsTopic] = {}
    for (name, index), size in sizes.items():
        described = DescribeLogDirsPartition(partition_index=index, partition_size=size, offset_lag=-1)
        if (partition := context.broker.partitions.find(name, index)) is not None:
            described.offset_lag = max(partition.high_watermark - partition.log.log_end_offset, 0)
            if include_damage and (offset := partition.log.damaged_offset) is not None:
                described.damaged_offset = offset
        topics.setdefault(name, DescribeLogDirsTopic(name=name)).partitions.append(described)
    return list(topics.values())
