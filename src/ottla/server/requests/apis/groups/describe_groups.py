"""DescribeGroups (key 15): describe classic groups and their members.

Versions: v3 adds authorized operations (KIP-430), v4 instance ids, and v5 the flexible encoding. For an
unknown group, v6 returns GROUP_ID_NOT_FOUND (KIP-1043), whereas older versions report the state Dead.

Errors, per group: GROUP_ID_NOT_FOUND (from v6), COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE,
NOT_COORDINATOR.

Permission: DESCRIBE on the group.
"""

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.describe_groups_response import (
    DescribedGroup,
    DescribedGroupMember,
    DescribeGroupsResponse,
)
from ottla.server.core.groups import describe_group
from ottla.server.core.groups.describe_group import DescribeGroup
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import authorized_operations
from ottla.server.requests.steps import Steps, map_in_steps

_NOT_FOUND_FROM = 6
_DEAD = "Dead"


def describe_groups(
    request: DescribeGroupsRequest, context: RequestContext
) -> Steps[Deferred[DescribeGroupsResponse]]:
    described = yield from map_in_steps(
        lambda group_id: _describe(group_id, request, context), request.groups
    )
    return gather_deferreds(described).then(lambda groups: DescribeGroupsResponse(groups=groups))


def _describe(
    group_id: str, request: DescribeGroupsRequest, context: RequestContext
) -> Deferred[DescribedGroup]:
    def translate(response: describe_group.DescribedGroup | CommandRefused) -> DescribedGroup:
        group = _group(group_id, response, context.version)
        if request.include_authorized_operations and group.error_code == ErrorCode.NONE:
            resource = Resource(ResourceType.GROUP, group_id)
            group.authorized_operations = authorized_operations(resource, context)
        return group

    if not context.authorize_group(Operation.DESCRIBE, group_id):
        return settled_deferred(
            DescribedGroup(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED)
        )
    return context.broker.groups.read(group_id, DescribeGroup(group_id)).then(translate)


def _group(
    group_id: str, response: describe_group.DescribedGroup | CommandRefused, version: int
) -> DescribedGroup:
    if isinstance(response, CommandRefused):
        return _missing_group(group_id, response, version)
    return DescribedGroup(
        group_id=group_id,
        group_state=response.state,
        protocol_type=response.protocol_type,
        protocol_data=response.protocol,
        members=[
            DescribedGroupMember(
                member_id=member.id,
                group_instance_id=member.instance_id,
                client_id=member.client_id,
                client_host=member.client_host,
                member_metadata=member.metadata,
                member_assignment=member.assignment,
            )
            for member in response.members
        ],
    )


def _missing_group(group_id: str, refused: CommandRefused, version: int) -> DescribedGroup:
    if refused.error is not ErrorCode.GROUP_ID_NOT_FOUND:
        return DescribedGroup(group_id=group_id, error_code=refused.error)
    if version < _NOT_FOUND_FROM:
        return DescribedGroup(group_id=group_id, group_state=_DEAD)
    return DescribedGroup(
        group_id=group_id, group_state=_DEAD, error_code=refused.error, error_message=refused.message
    )
