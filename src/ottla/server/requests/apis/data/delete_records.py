"""DeleteRecords (key 21): delete the records before an offset, on all live replicas.

Versions: 0 to 2. Version 2 uses the flexible encoding.

Errors, per partition: UNKNOWN_TOPIC_OR_PARTITION; OFFSET_OUT_OF_RANGE if the offset is above the high
watermark or negative (except -1, which stands for the high watermark); POLICY_VIOLATION unless the cleanup
policy includes delete; INVALID_TOPIC_EXCEPTION for internal topics; REQUEST_TIMED_OUT if a live replica still
has the records at the deadline.

Permission: DELETE on the topic.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Offset
from ottla.protocol.topics import is_internal
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.delete_records_request import DeleteRecordsPartition, DeleteRecordsRequest
from ottla.protocol.wire.messages.delete_records_response import (
    DeleteRecordsPartitionResult,
    DeleteRecordsResponse,
    DeleteRecordsTopicResult,
)
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.runtime.partitions.delayed_delete_records import UNKNOWN, DelayedDeleteRecords, Deleted
from ottla.server.runtime.partitions.partition import Partition

_HIGH_WATERMARK = -1


def delete_records(request: DeleteRecordsRequest, context: RequestContext) -> Deferred[DeleteRecordsResponse]:
    deadline_ms = context.now.mono_ms + request.timeout_ms
    deletions = [
        _delete(topic.name, partition, deadline_ms, context)
        for topic in request.topics
        for partition in topic.partitions
    ]
    return gather_deferreds(deletions).then(lambda deleted: _response(request, deleted))


def _delete(
    topic: str, requested: DeleteRecordsPartition, deadline_ms: int, context: RequestContext
) -> Deferred[Deleted]:
    if not context.authorize_topic(Operation.DELETE, topic):
        return settled_deferred(Deleted(UNKNOWN, ErrorCode.TOPIC_AUTHORIZATION_FAILED))

    partitions = context.broker.partitions
    partition, error = partitions.find_leader(topic, ZERO, requested.partition_index)
    if partition is not None:
        offset = partition.high_watermark if requested.offset == _HIGH_WATERMARK else Offset(requested.offset)
        error = _find_error(partition, offset)
        if error is ErrorCode.NONE:
            return DelayedDeleteRecords(partition, offset, deadline_ms, partitions.deadlines).done
    return settled_deferred(Deleted(UNKNOWN, error))


def _find_error(partition: Partition, offset: int) -> ErrorCode:
    if is_internal(partition.topic_partition.topic):
        return ErrorCode.INVALID_TOPIC_EXCEPTION
    if "delete" not in partition.log.config.cleanup_policy:
        return ErrorCode.POLICY_VIOLATION
    return ErrorCode.NONE if 0 <= offset <= partition.high_watermark else ErrorCode.OFFSET_OUT_OF_RANGE


def _response(request: DeleteRecordsRequest, deleted: list[Deleted]) -> DeleteRecordsResponse:
    """Build the response, listing the partitions in request order."""
    results = iter(deleted)
    return DeleteRecordsResponse(
        topics=[
            DeleteRecordsTopicResult(
                name=topic.name,
                partitions=[
                    _result(requested.partition_index, next(results)) for requested in topic.partitions
                ],
            )
            for topic in request.topics
        ]
    )


def _result(index: int, deleted: Deleted) -> DeleteRecordsPartitionResult:
    return DeleteRecordsPartitionResult(
        partition_index=index, low_watermark=deleted.low_watermark, error_code=deleted.error
    )
