"""JoinGroup and SyncGroup responses, which are often deferred until a later command."""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup


class JoinedMember(NamedTuple):
    """A member's entry in the group leader's JoinGroup response."""

    id: str
    instance_id: str | None
    metadata: bytes


class Joined(NamedTuple):
    """The response to JoinGroup: the generation that the member has joined, or an error."""

    error: ErrorCode = ErrorCode.NONE
    member_id: str = ""
    generation: int = -1
    protocol_type: str | None = None
    protocol: str | None = None
    leader: str = ""
    members: tuple[JoinedMember, ...] = ()
    """The full member list, which is sent only to the leader."""
    skip_assignment: bool = False


class Synced(NamedTuple):
    """The response to SyncGroup: the member's assignment in its generation, or an error."""

    error: ErrorCode = ErrorCode.NONE
    protocol_type: str | None = None
    protocol: str | None = None
    assignment: bytes = b""


def wait_for_join(
    context: GroupsContext, group: ClassicGroup, member_id: str, ticket: Ticket
) -> ClassicGroup:
    """Defer a JoinGroup until the next generation starts, and reject the member's previous JoinGroup."""
    response = Joined(ErrorCode.REBALANCE_IN_PROGRESS, member_id=member_id)
    group = respond_to_join(context, group, member_id, response)
    return group._replace(joining=group.joining.set(member_id, ticket))


def wait_for_sync(
    context: GroupsContext, group: ClassicGroup, member_id: str, ticket: Ticket
) -> ClassicGroup:
    """Defer a SyncGroup until the assignments arrive, and reject the member's previous SyncGroup."""
    group = respond_to_sync(context, group, member_id, Synced(ErrorCode.REBALANCE_IN_PROGRESS))
    return group._replace(syncing=group.syncing.set(member_id, ticket))


def respond_to_join(
    context: GroupsContext, group: ClassicGroup, member_id: str, response: Joined
) -> ClassicGroup:
    """Complete the member's pending JoinGroup request, if there is one."""
    ticket = group.joining.get(member_id)
    if ticket is None:
        return group
    context.respond(ticket, response)
    return group._replace(joining=group.joining.remove(member_id))


def respond_to_sync(
    context: GroupsContext, group: ClassicGroup, member_id: str, response: Synced
) -> ClassicGroup:
    """Complete the member's pending SyncGroup request, if there is one."""
    ticket = group.syncing.get(member_id)
    if ticket is None:
        return group
    context.respond(ticket, response)
    return group._replace(syncing=group.syncing.remove(member_id))


def remove_member(context: GroupsContext, group: ClassicGroup, member_id: str) -> ClassicGroup:
    """Remove the member, and fail its pending JoinGroup and SyncGroup requests."""
    unknown = ErrorCode.UNKNOWN_MEMBER_ID
    group = respond_to_join(context, group, member_id, Joined(unknown))
    group = respond_to_sync(context, group, member_id, Synced(unknown))
    return group.without(member_id)
