"""ShareGroupHeartbeat (key 76): join a share group, and get the partitions to read (KIP-932).

Versions: 1.

Errors: INVALID_REQUEST, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID, FENCED_MEMBER_EPOCH,
UNSUPPORTED_VERSION (without `share.version` 1), COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
NOT_COORDINATOR.

Permissions: READ on the group, and DESCRIBE on the topics.
"""

from functools import partial

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.messages.share_group_heartbeat_response import (
    Assignment,
    ShareGroupHeartbeatResponse,
    TopicPartitions,
)
from ottla.server.core.groups.modern.member_assignment import by_topic
from ottla.server.core.groups.share.heartbeat import ShareHeartbeat, ShareHeartbeatResponse
from ottla.server.core.groups.share.initialize import PartitionsInitialized
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_group, permitted_topics
from ottla.server.requests.share_group_states import Errors, initialize_states

Result = ShareHeartbeatResponse | CommandRefused


def share_group_heartbeat(
    request: ShareGroupHeartbeatRequest, context: RequestContext
) -> Deferred[ShareGroupHeartbeatResponse]:
    if not context.image.features.get(SHARE_VERSION):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    check_group(Operation.READ, request.group_id, context)
    if not request.member_id or len(request.member_id) > 36:
        raise ApiError(ErrorCode.INVALID_REQUEST)
    topics = frozenset(request.subscribed_topic_names or ())
    if topics and permitted_topics(Operation.DESCRIBE, topics, context) != topics:
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    _check(request)

    command = ShareHeartbeat(
        group_id=request.group_id,
        member_id=request.member_id,
        member_epoch=request.member_epoch,
        rack_id=request.rack_id,
        topics=None if request.subscribed_topic_names is None else topics,
        client_id=context.client_id or "",
        client_host=f"/{context.client_host}",
    )
    result = context.broker.groups.submit(request.group_id, command)
    return result.and_then(partial(_initialize, command, context)).then(_response)


def _check(request: ShareGroupHeartbeatRequest) -> None:
    fields = {"MemberId": request.member_id, "GroupId": request.group_id, "RackId": request.rack_id}
    for name, text in fields.items():
        if text is not None and not text.strip():
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{name} can't be empty.")

    if request.member_epoch == JOINING and not request.subscribed_topic_names:
        raise ApiError(ErrorCode.INVALID_REQUEST, "SubscribedTopicNames must be set in first request.")
    if request.member_epoch < LEAVING:
        raise ApiError(ErrorCode.INVALID_REQUEST, "MemberEpoch is invalid.")


def _initialize(command: ShareHeartbeat, context: RequestContext, first: Result) -> Deferred[Result]:
    """Initialize new partitions, then repeat the heartbeat to assign them to the member right away."""
    if isinstance(first, CommandRefused) or not first.uninitialized:
        return settled_deferred(first)

    groups = context.broker.groups
    group_id = command.group_id
    again = command._replace(member_epoch=first.member_epoch)

    def record(errors: Errors) -> Deferred[ErrorCode]:
        # Initialize either all of a topic's partitions or none of them. A partition that was initialized
        # later would look newly added, and would start at its first record.
        failed = {partition.topic_id for partition, error in errors.items() if error}
        initialized = frozenset([partition for partition in errors if partition.topic_id not in failed])
        return groups.submit(group_id, PartitionsInitialized(group_id, initialized))

    recorded = initialize_states(group_id, first.uninitialized, context).and_then(record)
    return recorded.and_then(lambda error: groups.submit(group_id, again)).then(
        partial(_merge_results, first)
    )


def _merge_results(first: ShareHeartbeatResponse, second: Result) -> Result:
    """Merge the responses to both heartbeats, so that an assignment in the first response is not lost."""
    if isinstance(second, CommandRefused) or second.assignment is not None:
        return second
    return second._replace(assignment=first.assignment)


def _response(result: Result) -> ShareGroupHeartbeatResponse:
    if isinstance(result, CommandRefused):
        return ShareGroupHeartbeatResponse(error_code=result.error, error_message=result.message)

    assignment = None
    if result.assignment is not None:
        assignment = Assignment(
            topic_partitions=[
                TopicPartitions(topic_id=topic_id, partitions=indexes)
                for topic_id, indexes in by_topic(result.assignment)
            ]
        )
    return ShareGroupHeartbeatResponse(
        member_id=result.member_id,
        member_epoch=result.member_epoch,
        heartbeat_interval_ms=result.interval_ms,
        assignment=assignment,
    )
