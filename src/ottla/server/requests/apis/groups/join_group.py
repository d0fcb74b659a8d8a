"""JoinGroup (key 11): join a classic group, or ask for a rebalance.

Versions: v1 adds the rebalance timeout. From v4, a new member rejoins with the id that it is given in the
response (KIP-394). Version 5 adds instance ids (KIP-345), v6 the flexible encoding, v7 the protocol type in
the response, and v8 a reason for joining (KIP-800). Version 9 lets the leader skip the assignment (KIP-814).

Errors: INVALID_GROUP_ID, INVALID_SESSION_TIMEOUT, INCONSISTENT_GROUP_PROTOCOL, UNKNOWN_MEMBER_ID,
MEMBER_ID_REQUIRED, FENCED_INSTANCE_ID, GROUP_MAX_SIZE_REACHED, REBALANCE_IN_PROGRESS, UNKNOWN_SERVER_ERROR,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: READ on the group.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest
from ottla.protocol.wire.messages.join_group_response import JoinGroupResponse, JoinGroupResponseMember
from ottla.server.core.groups.classic.join import JoinGroup
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext

_REBALANCE_TIMEOUT_FROM = 1
_KNOWN_MEMBER_ID_FROM = 4
_NULLABLE_PROTOCOL_FROM = 7
_SKIPPED_ASSIGNMENT_FROM = 9
_PREFIX_CHARACTERS_MAX = 8_000
"""The maximum length of a member id's prefix. An id that is too long to encode would block its whole
group."""


def join_group(
    request: JoinGroupRequest, context: RequestContext
) -> JoinGroupResponse | Deferred[JoinGroupResponse]:
    version = context.version
    config = context.broker.groups.config

    if not context.authorize_group(Operation.READ, request.group_id):
        return _response(Joined(ErrorCode.GROUP_AUTHORIZATION_FAILED), version)
    if not request.group_id:
        return _response(Joined(ErrorCode.INVALID_GROUP_ID, request.member_id), version)
    timeouts = config.group_min_session_timeout_ms, config.group_max_session_timeout_ms
    if not timeouts[0] <= request.session_timeout_ms <= timeouts[1]:
        return _response(Joined(ErrorCode.INVALID_SESSION_TIMEOUT, request.member_id), version)

    response = context.broker.groups.submit(request.group_id, _command(request, context))
    return response.then(lambda joined: _response(joined, version))


def _command(request: JoinGroupRequest, context: RequestContext) -> JoinGroup:
    client_id = context.client_id or ""
    version = context.version
    session_ms = request.session_timeout_ms
    return JoinGroup(
        group_id=request.group_id,
        member_id=request.member_id,
        instance_id=request.group_instance_id,
        new_member_id="" if request.member_id else _new_member_id(request, context),
        client_id=client_id,
        client_host=f"/{context.client_host}",
        session_timeout_ms=session_ms,
        rebalance_timeout_ms=(
            request.rebalance_timeout_ms if version >= _REBALANCE_TIMEOUT_FROM else session_ms
        ),
        protocol_type=request.protocol_type,
        protocols=tuple(Protocol(protocol.name, bytes(protocol.metadata)) for protocol in request.protocols),
        requires_known_member_id=version >= _KNOWN_MEMBER_ID_FROM,
        supports_skipping_assignment=version >= _SKIPPED_ASSIGNMENT_FROM,
        reason=request.reason or "",
    )


def _new_member_id(request: JoinGroupRequest, context: RequestContext) -> str:
    """Generate a member id: the instance id or client id, followed by a random UUID in Java's format."""
    digits = context.entropy.uuid().hex()
    prefix = (request.group_instance_id or context.client_id or "")[:_PREFIX_CHARACTERS_MAX]
    return f"{prefix}-{digits[:8]}-{digits[8:12]}-{digits[12:16]}-{digits[16:20]}-{digits[20:]}"


def _response(joined: Joined, version: int) -> JoinGroupResponse:
    protocol = joined.protocol or None
    return JoinGroupResponse(
        error_code=joined.error,
        generation_id=joined.generation,
        protocol_type=joined.protocol_type,
        protocol_name=protocol if version >= _NULLABLE_PROTOCOL_FROM else protocol or "",
        leader=joined.leader,
        skip_assignment=joined.skip_assignment,
        member_id=joined.member_id,
        members=[
            JoinGroupResponseMember(
                member_id=member.id, group_instance_id=member.instance_id, metadata=member.metadata
            )
            for member in joined.members
        ],
    )
