"""SyncGroup: the leader submits the group's assignments, and each member receives its assignment."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.classic.rebalance import renew_session, sync_timer
from ottla.server.core.groups.classic.responses import Synced, respond_to_sync, wait_for_sync
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState
from ottla.server.core.groups.types.classic_records import group_metadata

_S = ClassicGroupState


class SyncGroup(NamedTuple):
    """Return the member's assignment, first waiting for the leader to submit the assignments if necessary."""

    group_id: str
    generation: int
    member_id: str
    instance_id: str | None
    protocol_type: str | None
    protocol: str | None
    assignments: tuple[tuple[str, bytes], ...]
    """Pairs of member id and assignment. Only the group leader sends assignments."""

    def decide(self, context: GroupsContext) -> Synced | None:
        group = context.find_classic_group(self.group_id)
        if group is None:
            return Synced(ErrorCode.UNKNOWN_MEMBER_ID)
        error = self._error(group)
        if error is not None:
            return Synced(error)

        group = group._replace(pending_sync=group.pending_sync.remove(self.member_id))
        if not len(group.pending_sync):
            context.cancel_timer(sync_timer(group.id))

        if group.is_in(_S.STABLE):
            context.keep(group)
            return _sync_response(group, self.member_id)

        group = wait_for_sync(context, group, self.member_id, context.ticket)
        if group.leader == self.member_id:
            group = _assign(context, group, dict(self.assignments))
        context.keep(group)
        return None

    def refused(self, error: ApiError) -> Synced:
        return Synced(error.code)

    def _error(self, group: ClassicGroup) -> ErrorCode | None:
        if group.is_in(_S.EMPTY):
            return ErrorCode.UNKNOWN_MEMBER_ID
        error = group.member_error(self.member_id, self.instance_id)
        if error is not None:
            return error

        if self.generation != group.generation:
            return ErrorCode.ILLEGAL_GENERATION
        if _differ(self.protocol_type, group.protocol_type) or _differ(self.protocol, group.protocol):
            return ErrorCode.INCONSISTENT_GROUP_PROTOCOL
        return ErrorCode.REBALANCE_IN_PROGRESS if group.is_in(_S.PREPARING_REBALANCE) else None


def _differ(sent: str | None, known: str | None) -> bool:
    """Return whether two protocol names or types differ. Requests before version 5 omit these fields."""
    return sent is not None and known is not None and sent != known


def _assign(context: GroupsContext, group: ClassicGroup, assignments: dict[str, bytes]) -> ClassicGroup:
    """Persist the generation with its assignments, and respond to every waiting member.

    Members that the leader omitted receive an empty assignment, and assignments for unknown members are
    ignored.
    """
    context.log(
        f"Assignment received from leader {group.leader} for group {group.id} for generation "
        f"{group.generation}. The group has {len(group.members)} members, {len(group.static_members)} of "
        "which are static."
    )

    for member in group.all_members():
        assignment = assignments.get(member.id, b"")
        if assignment != member.assignment:
            group = group.with_updated_member(member._replace(assignment=assignment))
    context.write(group_metadata(group.id, group.metadata()))

    for member in group.all_members():
        if member.id in group.syncing:
            group = respond_to_sync(context, group, member.id, _sync_response(group, member.id))
            renew_session(context, group.id, member)
    return group.with_state(_S.STABLE, context.now.wall_ms)


def _sync_response(group: ClassicGroup, member_id: str) -> Synced:
    return Synced(
        protocol_type=group.protocol_type,
        protocol=group.protocol,
        assignment=group.members[member_id].assignment,
    )
