"""AlterShareGroupOffsets (key 91): change an empty share group's start offsets (KIP-932).

Versions: 0.

Errors: NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND (for a group of another type), UNSUPPORTED_VERSION (without
`share.version` 1), INVALID_GROUP_ID. Per partition: UNKNOWN_TOPIC_OR_PARTITION, or any error from the share
coordinator.

Permissions: READ on the group and the topics.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.alter_share_group_offsets_request import AlterShareGroupOffsetsRequest
from ottla.protocol.wire.messages.alter_share_group_offsets_response import (
    AlterShareGroupOffsetsResponse,
    AlterShareGroupOffsetsResponsePartition,
    AlterShareGroupOffsetsResponseTopic,
)
from ottla.server.core.groups.share.initialize import PartitionsInitialized
from ottla.server.core.groups.share.offsets import PrepareOffsetChange
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import permitted_topics
from ottla.server.requests.share_group_states import Errors, check_administrator, initialize_states


def alter_share_group_offsets(
    request: AlterShareGroupOffsetsRequest, context: RequestContext
) -> Deferred[AlterShareGroupOffsetsResponse]:
    check_administrator(Operation.READ, request.group_id, context)

    topics = context.image.topics
    groups = context.broker.groups
    group_id = request.group_id
    permitted = permitted_topics(Operation.READ, [topic.topic_name for topic in request.topics], context)
    offsets = {
        TopicIdPartition(topic.id, partition.partition_index): partition.start_offset
        for requested in request.topics
        if requested.topic_name in permitted and (topic := topics.by_name(requested.topic_name)) is not None
        for partition in requested.partitions
        if partition.partition_index in topic.partitions
    }

    def initialize(epoch: int | CommandRefused) -> Deferred[AlterShareGroupOffsetsResponse]:
        if isinstance(epoch, CommandRefused):
            response = AlterShareGroupOffsetsResponse(error_code=epoch.error, error_message=epoch.message)
            return settled_deferred(response)
        states = [(partition, epoch, offset) for partition, offset in offsets.items()]
        return initialize_states(group_id, states, context).and_then(record)

    def record(errors: Errors) -> Deferred[AlterShareGroupOffsetsResponse]:
        initialized = frozenset([partition for partition, error in errors.items() if not error])
        recorded = groups.submit(group_id, PartitionsInitialized(group_id, initialized))
        return recorded.then(lambda error: _response(request, errors, permitted, context))

    return groups.submit(group_id, PrepareOffsetChange(group_id)).and_then(initialize)


def _response(
    request: AlterShareGroupOffsetsRequest, errors: Errors, permitted: frozenset[str], context: RequestContext
) -> AlterShareGroupOffsetsResponse:
    response = AlterShareGroupOffsetsResponse()
    for requested in request.topics:
        name = requested.topic_name
        topic = context.image.topics.by_name(requested.topic_name)
        is_permitted = name in permitted
        default_error = (
            ErrorCode.UNKNOWN_TOPIC_OR_PARTITION if is_permitted else ErrorCode.TOPIC_AUTHORIZATION_FAILED
        )
        topic_id = ZERO if topic is None else topic.id

        described = AlterShareGroupOffsetsResponseTopic(topic_name=name, topic_id=topic_id)
        for partition in requested.partitions:
            error = errors.get(TopicIdPartition(topic_id, partition.partition_index), default_error)
            described.partitions.append(
                AlterShareGroupOffsetsResponsePartition(
                    partition_index=partition.partition_index,
                    error_code=error,
                    error_message=error.text if error else None,
                )
            )
        response.responses.append(described)
    return response
