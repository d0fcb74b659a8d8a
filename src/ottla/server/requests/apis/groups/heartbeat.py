"""Heartbeat (key 12): keep a group member's session alive.

Versions: v3 adds instance ids (KIP-345), and v4 the flexible encoding.

Errors: INVALID_GROUP_ID, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID, ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: READ on the group.
"""

from functools import partial

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.heartbeat_request import HeartbeatRequest
from ottla.protocol.wire.messages.heartbeat_response import HeartbeatResponse
from ottla.server.core.groups.classic.heartbeat import Heartbeat
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.fast.repeated_heartbeat import REPEATED_BYTES_MAX, RepeatedHeartbeat
from ottla.server.requests.permissions import check_group


def heartbeat(
    request: HeartbeatRequest, context: RequestContext
) -> HeartbeatResponse | Deferred[HeartbeatResponse]:
    check_group(Operation.READ, request.group_id, context)
    if not request.group_id:
        return HeartbeatResponse(error_code=ErrorCode.INVALID_GROUP_ID)
    return context.broker.groups.submit(request.group_id, _command(request)).then(_response)


def remember(
    frame: memoryview, request: HeartbeatRequest, context: RequestContext
) -> RepeatedHeartbeat[ErrorCode] | None:
    """Return a cached form of this heartbeat, so that identical ones can take the fast path."""
    if not request.group_id or len(frame) > REPEATED_BYTES_MAX:
        return None
    submit = partial(context.broker.groups.submit, request.group_id, _command(request))
    return RepeatedHeartbeat(frame, context, submit, _response)


def _command(request: HeartbeatRequest) -> Heartbeat:
    return Heartbeat(request.group_id, request.generation_id, request.member_id, request.group_instance_id)


def _response(error: ErrorCode) -> HeartbeatResponse:
    if error is ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
        error = ErrorCode.NONE  # members keep their sessions while the group is loading
    return HeartbeatResponse(error_code=error)
