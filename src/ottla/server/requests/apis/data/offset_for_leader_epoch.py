"""OffsetForLeaderEpoch (key 23): find the end offset of a leader epoch, to detect truncation.

Versions: 2 to 4. Version 3 adds the replica id, and v4 the flexible encoding.

Errors, per partition: FENCED_LEADER_EPOCH, UNKNOWN_LEADER_EPOCH, UNKNOWN_TOPIC_OR_PARTITION.

Permission: CLUSTER_ACTION on the cluster, or DESCRIBE on the topic.
"""

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch
from ottla.protocol.wire.messages.offset_for_leader_epoch_request import (
    OffsetForLeaderEpochRequest,
    OffsetForLeaderPartition,
)
from ottla.protocol.wire.messages.offset_for_leader_epoch_response import (
    EpochEndOffset,
    OffsetForLeaderEpochResponse,
    OffsetForLeaderTopicResult,
)
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE


def offset_for_leader_epoch(
    request: OffsetForLeaderEpochRequest, context: RequestContext
) -> OffsetForLeaderEpochResponse:
    return OffsetForLeaderEpochResponse(
        topics=[
            OffsetForLeaderTopicResult(
                topic=topic.topic,
                partitions=[_end(topic.topic, partition, context) for partition in topic.partitions],
            )
            for topic in request.topics
        ]
    )


def _end(topic: str, requested: OffsetForLeaderPartition, context: RequestContext) -> EpochEndOffset:
    is_broker = context.authorize(Operation.CLUSTER_ACTION, CLUSTER, if_denied=TRACE)
    if not is_broker and not context.authorize_topic(Operation.DESCRIBE, topic):
        return EpochEndOffset(partition=requested.partition, error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED)

    partition, error = context.broker.partitions.find_in_epoch(
        topic, requested.partition, requested.current_leader_epoch
    )
    if partition is None:
        return EpochEndOffset(partition=requested.partition, error_code=error)

    epoch, end = partition.log.end_offset_for_epoch(LeaderEpoch(requested.leader_epoch))
    return EpochEndOffset(partition=requested.partition, leader_epoch=epoch, end_offset=end)
