"""ListGroups (key 16): list the groups that this broker coordinates.

Versions: v3 adds the flexible encoding, v4 returns group states and can filter by them (KIP-518), and v5 also
returns group types (KIP-848). Ottla's clients can use tagged fields to ask for each group's last rebalance,
for the earlier rebalances of selected groups, and for the groups and offsets that have been abandoned.

Errors: COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE.

Permission: DESCRIBE on the cluster or on the group. Unauthorized groups are omitted from the list.
"""

from collections.abc import Iterator

from ottla.protocol.authorization import CLUSTER, Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_groups_response import ListedGroup, ListGroupsResponse
from ottla.server.core.groups import list_groups as groups
from ottla.server.core.groups.list_groups import GroupFilter, ListGroups
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permission_log import TRACE
from ottla.server.requests.steps import Steps


def list_groups(
    request: ListGroupsRequest, context: RequestContext
) -> Steps[ListGroupsResponse] | Deferred[ListGroupsResponse]:
    shard_results = context.broker.groups.read_all(ListGroups(finds_abandoned=request.include_abandoned))
    return context.pipeline.steps_after(
        shard_results, lambda results: _response(results, request, context), context
    )


def _response(
    shard_results: list[Iterator[groups.ListedGroup] | CommandRefused],
    request: ListGroupsRequest,
    context: RequestContext,
) -> Steps[ListGroupsResponse]:
    """Build the response, omitting groups that the client isn't allowed to describe."""
    response = ListGroupsResponse()
    sees_all = context.authorize(Operation.DESCRIBE, CLUSTER, if_denied=TRACE)
    wanted = GroupFilter(request.states_filter, request.types_filter)
    with_earlier = frozenset(request.include_earlier_rebalances_of)

    for listed in shard_results:
        if not isinstance(listed, CommandRefused):
            for group in listed:
                if wanted.matches(group) and (
                    sees_all or context.authorize_group(Operation.DESCRIBE, group.id, if_denied=TRACE)
                ):
                    response.groups.append(_group(group, request, group.id in with_earlier))
                yield
        elif listed.error is not ErrorCode.NOT_COORDINATOR:
            return ListGroupsResponse(error_code=listed.error)
    return response


def _group(group: groups.ListedGroup, request: ListGroupsRequest, with_earlier: bool) -> ListedGroup:
    last = group.last_rebalance if request.include_last_rebalance else None
    earlier = last.earlier if last is not None and with_earlier else ()
    return ListedGroup(
        group_id=group.id,
        protocol_type=group.protocol_type,
        group_state=group.state,
        group_type=group.type,
        last_rebalance_ms=-1 if last is None else last.since_ms,
        last_rebalance_reason="" if last is None else last.reason,
        earlier_rebalances_ms=[since_ms for since_ms, _ in earlier],
        earlier_rebalance_reasons=[reason for _, reason in earlier],
        is_abandoned=group.abandoned.is_group,
        abandoned_topics=list(group.abandoned.topics),
    )
