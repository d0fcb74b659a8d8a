"""StreamsGroupTopologyDescriptionUpdate (key 93): store a topology description (KIP-1331).

A member sends this request when a StreamsGroupHeartbeat response asks it to.

Errors: INVALID_REQUEST, GROUP_ID_NOT_FOUND, UNKNOWN_MEMBER_ID, STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED (if
the description exceeds 1 MiB), UNSUPPORTED_VERSION (without `streams.version` 1 or
`group.streams.topology.description.plugin.class`), COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
NOT_COORDINATOR.

Permission: READ on the group.
"""

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.streams_group_topology_description_update_request import (
    StreamsGroupTopologyDescriptionUpdateRequest,
)
from ottla.protocol.wire.messages.streams_group_topology_description_update_response import (
    StreamsGroupTopologyDescriptionUpdateResponse,
)
from ottla.server.core.groups.streams.topology_description import UpdateTopologyDescription
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.group_protocols import supports_streams_protocol
from ottla.server.requests.permissions import check_group


def streams_group_topology_description_update(
    request: StreamsGroupTopologyDescriptionUpdateRequest, context: RequestContext
) -> Deferred[StreamsGroupTopologyDescriptionUpdateResponse]:
    if not supports_streams_protocol(context):
        raise ApiError(ErrorCode.UNSUPPORTED_VERSION)
    check_group(Operation.READ, request.group_id, context)
    if not context.broker.groups.config.group_streams.stores_topology_descriptions:
        raise ApiError(
            ErrorCode.UNSUPPORTED_VERSION,
            "The broker has no streams group topology description plugin configured.",
        )
    for name, text in (("MemberId", request.member_id), ("GroupId", request.group_id)):
        if not text.strip():
            raise ApiError(ErrorCode.INVALID_REQUEST, f"{name} can't be empty.")

    update = UpdateTopologyDescription(
        request.group_id, request.member_id, request.topology_epoch, request.topology_description
    )
    return context.broker.groups.submit(request.group_id, update).then(_response)


def _response(response: ErrorCode | CommandRefused) -> StreamsGroupTopologyDescriptionUpdateResponse:
    if isinstance(response, CommandRefused):
        return StreamsGroupTopologyDescriptionUpdateResponse(
            error_code=response.error, error_message=response.message
        )
    return StreamsGroupTopologyDescriptionUpdateResponse()
