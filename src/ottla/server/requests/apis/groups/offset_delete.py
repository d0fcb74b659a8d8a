"""OffsetDelete (key 47): delete a group's offsets for topics that it doesn't subscribe to (KIP-496).

Versions: 0.

Errors: INVALID_GROUP_ID, GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR. Per partition: UNKNOWN_TOPIC_OR_PARTITION,
GROUP_SUBSCRIBED_TO_TOPIC.

Permissions: DELETE on the group, and READ on the topic.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.offset_delete_request import OffsetDeleteRequest, OffsetDeleteRequestTopic
from ottla.protocol.wire.messages.offset_delete_response import (
    OffsetDeleteResponse,
    OffsetDeleteResponsePartition,
    OffsetDeleteResponseTopic,
)
from ottla.server.core.groups.offsets.delete import DeleteOffsets
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_group

_Requested = tuple[tuple[str, int], OffsetDeleteResponsePartition]


def offset_delete(
    request: OffsetDeleteRequest, context: RequestContext
) -> OffsetDeleteResponse | Deferred[OffsetDeleteResponse]:
    check_group(Operation.DELETE, request.group_id, context)
    if not request.group_id:
        return OffsetDeleteResponse(error_code=ErrorCode.INVALID_GROUP_ID)

    requested: list[_Requested] = []
    response = OffsetDeleteResponse(topics=[_topic(topic, context, requested) for topic in request.topics])
    partitions = tuple(partition for partition, _ in requested)
    deferred = context.broker.groups.submit(request.group_id, DeleteOffsets(request.group_id, partitions))
    return deferred.then(lambda errors: _fill(response, requested, errors))


def _topic(
    topic: OffsetDeleteRequestTopic, context: RequestContext, requested: list[_Requested]
) -> OffsetDeleteResponseTopic:
    """Build the topic's response entry, and add the offsets to be deleted to `requested`."""
    may_read = context.authorize_topic(Operation.READ, topic.name)
    existing = context.image.topics.by_name(topic.name)

    response = OffsetDeleteResponseTopic(name=topic.name)
    for partition in topic.partitions:
        index = partition.partition_index
        result = OffsetDeleteResponsePartition(partition_index=index)
        response.partitions.append(result)
        if not may_read:
            result.error_code = ErrorCode.TOPIC_AUTHORIZATION_FAILED
        elif existing is None or index not in existing.partitions:
            result.error_code = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        else:
            requested.append(((topic.name, index), result))
    return response


def _fill(
    response: OffsetDeleteResponse,
    requested: list[_Requested],
    errors: tuple[ErrorCode, ...] | CommandRefused,
) -> OffsetDeleteResponse:
    if isinstance(errors, CommandRefused):
        return OffsetDeleteResponse(error_code=errors.error)
    for (_, result), error in zip(requested, errors, strict=True):
        result.error_code = error
    return response
