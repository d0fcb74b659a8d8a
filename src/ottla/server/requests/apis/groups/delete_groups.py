"""DeleteGroups (key 42): delete empty groups and their offsets (KIP-229).

Versions: v2 adds the flexible encoding.

Errors, per group: GROUP_ID_NOT_FOUND, NON_EMPTY_GROUP, COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permission: DELETE on the group.
"""

from collections.abc import Mapping

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.delete_groups_response import DeletableGroupResult, DeleteGroupsResponse
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.share.offsets import ForgetTopics
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.share_group_states import Errors, delete_states


def delete_groups(request: DeleteGroupsRequest, context: RequestContext) -> Deferred[DeleteGroupsResponse]:
    results = [_delete(group_id, context) for group_id in dict.fromkeys(request.groups_names)]
    return gather_deferreds(results).then(lambda deleted: DeleteGroupsResponse(results=deleted))


def _delete(group_id: str, context: RequestContext) -> Deferred[DeletableGroupResult]:
    if not context.authorize_group(Operation.DELETE, group_id):
        error = ErrorCode.GROUP_AUTHORIZATION_FAILED
        return settled_deferred(DeletableGroupResult(group_id=group_id, error_code=error))

    deleted = context.broker.groups.submit(group_id, ForgetTopics(group_id)).and_then(
        lambda forgotten: _delete_group(group_id, forgotten, context)
    )
    return deleted.then(lambda error: DeletableGroupResult(group_id=group_id, error_code=error))


def _delete_group(
    group_id: str, topics: Mapping[bytes, frozenset[int]] | CommandRefused, context: RequestContext
) -> Deferred[ErrorCode]:
    """Delete a group. For a share group, the share coordinator must delete its state first."""
    command = DeleteGroup(group_id)
    if isinstance(topics, CommandRefused) and topics.error is not ErrorCode.GROUP_ID_NOT_FOUND:
        return settled_deferred(topics.error)
    if isinstance(topics, CommandRefused) or not topics:
        return context.broker.groups.submit(group_id, command)

    def delete(errors: Errors) -> Deferred[ErrorCode]:
        if set(errors.values()) <= {ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION}:
            return context.broker.groups.submit(group_id, command)
        return settled_deferred(ErrorCode.COORDINATOR_NOT_AVAILABLE)

    return delete_states(group_id, topics, context).and_then(delete)
