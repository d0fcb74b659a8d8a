"""ConsumerGroupHeartbeat (key 68): join a consumer group, and get the partitions to read (KIP-848).

Versions: v1 adds regex subscriptions, and members choose their own ids (KIP-1082).

Errors: INVALID_REQUEST, UNSUPPORTED_ASSIGNOR, GROUP_ID_NOT_FOUND, GROUP_MAX_SIZE_REACHED, UNKNOWN_MEMBER_ID,
FENCED_MEMBER_EPOCH, FENCED_INSTANCE_ID, UNRELEASED_INSTANCE_ID, INVALID_REGULAR_EXPRESSION,
UNSUPPORTED_VERSION (without `group.version` 1), COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
NOT_COORDINATOR.

Permissions: READ on the group, and DESCRIBE on the topics.
"""

from collections.abc import Iterable
from functools import partial

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.member_epochs import JOINING, LEAVING, LEAVING_FOR_RESTART
from ottla.protocol.uuid import format_uuid
from ottla.protocol.wire.messages import consumer_group_heartbeat_request
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.consumer_group_heartbeat_response import (
    Assignment,
    ConsumerGroupHeartbeatResponse,
    TopicPartitions,
)
from ottla.server.core.groups.consumer.heartbeat import ConsumerHeartbeat, HeartbeatResponse
from ottla.server.core.groups.modern.member_assignment import Partitions, by_topic
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.fast.repeated_heartbeat import REPEATED_BYTES_MAX, RepeatedConsumerHeartbeat
from ottla.server.requests.group_protocols import supports_consumer_protocol
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.permissions import check_group, permitted_topics
from ottla.server.runtime.limited_log import shortened

_MEMBER_CHOOSES_ID_FROM = 1
_UNCHANGED_TIMEOUT = -1


def consumer_group_heartbeat(
    request: ConsumerGroupHeartbeatRequest, context: RequestContext
) -> Deferred[ConsumerGroupHeartbeatResponse]:
    if not supports_consumer_protocol(context):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    check_group(Operation.READ, request.group_id, context)
    topics = frozenset(request.subscribed_topic_names or ())
    if topics and permitted_topics(Operation.DESCRIBE, topics, context) != topics:
        raise ApiError(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    _check(request, context)

    outcome = context.broker.groups.submit(request.group_id, _command(request, context))
    if request.member_epoch == JOINING:
        outcome = outcome.then(partial(_log_refusal, context))
    return outcome.then(_response)


def _log_refusal(
    context: RequestContext, response: HeartbeatResponse | CommandRefused
) -> HeartbeatResponse | CommandRefused:
    """Log the reason when a new member is rejected because the group is of another type.

    Some clients show only the error code.
    """
    if isinstance(response, CommandRefused) and response.error is ErrorCode.GROUP_ID_NOT_FOUND:
        context.refused_consumers.warning(
            context.clock.now(),
            "A consumer with group.protocol=consumer can't join: %s",
            shortened(response.message or ""),
        )
    return response


def remember(
    frame: memoryview, request: ConsumerGroupHeartbeatRequest, context: RequestContext
) -> RepeatedConsumerHeartbeat[HeartbeatResponse | CommandRefused] | None:
    """Return a cached form of this heartbeat, so that identical ones can take the fast path."""
    if request.member_epoch <= JOINING or len(frame) > REPEATED_BYTES_MAX:
        return None
    return RepeatedConsumerHeartbeat(frame, context, _command(request, context), _response)


def _check(request: ConsumerGroupHeartbeatRequest, context: RequestContext) -> None:
    """Raise ApiError for a request that a well-behaved client would never send."""
    fields = {
        "MemberId": request.member_id if _needs_member_id(request.member_epoch, context.version) else None,
        "GroupId": request.group_id,
        "InstanceId": request.instance_id,
        "RackId": request.rack_id,
    }
    for name, text in fields.items():
        if text is not None and not text.strip():
            raise _invalid(f"{name} can't be empty.")

    _check_epoch(request)
    assignors = context.broker.groups.config.group_consumer.assignors
    if request.server_assignor is not None and request.server_assignor not in assignors:
        raise ApiError(
            ErrorCode.UNSUPPORTED_ASSIGNOR,
            f"ServerAssignor {request.server_assignor} is not supported. Supported assignors: "
            f"{', '.join(assignors)}.",
        )


def _check_epoch(request: ConsumerGroupHeartbeatRequest) -> None:
    epoch = request.member_epoch
    if epoch == JOINING:
        if request.rebalance_timeout_ms == _UNCHANGED_TIMEOUT:
            raise _invalid("RebalanceTimeoutMs must be provided in first request.")
        if request.topic_partitions is None or request.topic_partitions:
            raise _invalid("TopicPartitions must be empty when (re-)joining.")
        if request.subscribed_topic_names is None and request.subscribed_topic_regex is None:
            raise _invalid(
                "Either SubscribedTopicNames or SubscribedTopicRegex must be non-null when (re-)joining."
            )
    elif epoch == LEAVING_FOR_RESTART and request.instance_id is None:
        raise _invalid("InstanceId can't be null.")
    elif epoch < LEAVING_FOR_RESTART:
        raise _invalid("MemberEpoch is invalid.")


def _needs_member_id(epoch: int, version: int) -> bool:
    return version >= _MEMBER_CHOOSES_ID_FROM or epoch > JOINING or epoch == LEAVING


def _command(request: ConsumerGroupHeartbeatRequest, context: RequestContext) -> ConsumerHeartbeat:
    names = request.subscribed_topic_names
    timeout_ms = request.rebalance_timeout_ms
    return ConsumerHeartbeat(
        group_id=request.group_id,
        member_id=request.member_id or format_uuid(context.entropy.uuid()),
        member_epoch=request.member_epoch,
        instance_id=request.instance_id,
        rack_id=request.rack_id,
        rebalance_timeout_ms=None if timeout_ms == _UNCHANGED_TIMEOUT else timeout_ms,
        topics=None if names is None else frozenset(names),
        expression=request.subscribed_topic_regex,
        assignor=request.server_assignor,
        owned=_partitions(request.topic_partitions),
        client_id=context.client_id or "",
        client_host=f"/{context.client_host}",
        authorize=partial(context.authorize, if_denied=TRACE),
    )


def _partitions(
    topics: Iterable[consumer_group_heartbeat_request.TopicPartitions] | None,
) -> Partitions | None:
    if topics is None:
        return None
    return frozenset(
        [TopicIdPartition(topic.topic_id, index) for topic in topics for index in topic.partitions]
    )


def _response(response: HeartbeatResponse | CommandRefused) -> ConsumerGroupHeartbeatResponse:
    if isinstance(response, CommandRefused):
        return ConsumerGroupHeartbeatResponse(error_code=response.error, error_message=response.message)

    assignment = None
    if response.assignment is not None:
        assignment = Assignment(
            topic_partitions=[
                TopicPartitions(topic_id=topic_id, partitions=indexes)
                for topic_id, indexes in by_topic(response.assignment)
            ]
        )
    return ConsumerGroupHeartbeatResponse(
        member_id=response.member_id,
        member_epoch=response.member_epoch,
        heartbeat_interval_ms=response.interval_ms,
        assignment=assignment,
    )


def _invalid(message: str) -> ApiError:
    return ApiError(ErrorCode.INVALID_REQUEST, message)
