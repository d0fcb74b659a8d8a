"""SyncGroup (key 14): get a member's assignment, which the group leader supplies for all members.

Versions: v3 adds instance ids (KIP-345), v4 adds the flexible encoding, and v5 requires the protocol type and
name (KIP-559).

Errors: INVALID_GROUP_ID, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID, FENCED_INSTANCE_ID,
ILLEGAL_GENERATION, REBALANCE_IN_PROGRESS, COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
NOT_COORDINATOR.

Permission: READ on the group.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.sync_group_request import SyncGroupRequest
from ottla.protocol.wire.messages.sync_group_response import SyncGroupResponse
from ottla.server.core.groups.classic.responses import Synced
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import check_group

_PROTOCOL_FROM = 5


def sync_group(
    request: SyncGroupRequest, context: RequestContext
) -> SyncGroupResponse | Deferred[SyncGroupResponse]:
    if context.version >= _PROTOCOL_FROM and None in (request.protocol_type, request.protocol_name):
        return SyncGroupResponse(error_code=ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    check_group(Operation.READ, request.group_id, context)
    if not request.group_id:
        return SyncGroupResponse(error_code=ErrorCode.INVALID_GROUP_ID)
    return context.broker.groups.submit(request.group_id, _command(request)).then(_response)


def _command(request: SyncGroupRequest) -> SyncGroup:
    return SyncGroup(
        group_id=request.group_id,
        generation=request.generation_id,
        member_id=request.member_id,
        instance_id=request.group_instance_id,
        protocol_type=request.protocol_type,
        protocol=request.protocol_name,
        assignments=tuple((member.member_id, bytes(member.assignment)) for member in request.assignments),
    )


def _response(synced: Synced) -> SyncGroupResponse:
    return SyncGroupResponse(
        error_code=synced.error,
        protocol_type=synced.protocol_type,
        protocol_name=synced.protocol,
        assignment=synced.assignment,
    )
