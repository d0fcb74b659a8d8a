"""LeaveGroup (key 13): leave a classic group, or remove members from it.

Versions: v3 can remove several members at once, by member id or instance id (KIP-345). Version 4 adds the
flexible encoding, and v5 a reason for leaving (KIP-800).

Errors: INVALID_GROUP_ID, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR. Per
member: UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID.

Permission: READ on the group.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest
from ottla.protocol.wire.messages.leave_group_response import LeaveGroupResponse, MemberResponse
from ottla.server.core.groups.classic.leave import LeaveGroup, LeavingMember
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_group

_MANY_FROM = 3


def leave_group(
    request: LeaveGroupRequest, context: RequestContext
) -> LeaveGroupResponse | Deferred[LeaveGroupResponse]:
    check_group(Operation.READ, request.group_id, context)
    if not request.group_id:
        return LeaveGroupResponse(error_code=ErrorCode.INVALID_GROUP_ID)

    is_batched = context.version >= _MANY_FROM
    members = _members(request) if is_batched else (LeavingMember(request.member_id, None),)
    response = context.broker.groups.submit(request.group_id, LeaveGroup(request.group_id, members))
    return response.then(lambda errors: _response(members, errors, is_batched))


def _members(request: LeaveGroupRequest) -> tuple[LeavingMember, ...]:
    return tuple(
        LeavingMember(member.member_id, member.group_instance_id, member.reason) for member in request.members
    )


def _response(
    members: tuple[LeavingMember, ...], errors: tuple[ErrorCode, ...] | CommandRefused, is_batched: bool
) -> LeaveGroupResponse:
    if isinstance(errors, CommandRefused):
        return LeaveGroupResponse(error_code=errors.error)
    if not is_batched:
        return LeaveGroupResponse(error_code=errors[0])
    return LeaveGroupResponse(
        members=[
            MemberResponse(member_id=member.member_id, group_instance_id=member.instance_id, error_code=error)
            for member, error in zip(members, errors, strict=True)
        ]
    )
