"""LeaveGroup: members leave, or an administrator removes them."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.classic.rebalance import (
    complete_join_if_all_joined,
    end_session,
    rebalance_or_complete_join,
)
from ottla.server.core.groups.classic.responses import remove_member
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState
from ottla.server.core.state_machine.decision import CommandRefused

_S = ClassicGroupState


class LeavingMember(NamedTuple):
    """A member to remove. Administrators specify only the instance id, and leave the member id empty."""

    member_id: str
    instance_id: str | None
    reason: str | None = None


class LeaveGroup(NamedTuple):
    """Remove members from a group. The response lists an error code per member, in request order."""

    group_id: str
    members: tuple[LeavingMember, ...]

    def decide(self, context: GroupsContext) -> tuple[ErrorCode, ...] | CommandRefused:
        group = context.find_classic_group(self.group_id)
        if group is None:
            return (ErrorCode.UNKNOWN_MEMBER_ID,) * len(self.members)

        errors: list[ErrorCode] = []
        departed: list[LeavingMember] = []
        for leaving in self.members:
            member_id, error = _find_member(group, leaving)
            errors.append(error)
            if error is ErrorCode.NONE:
                context.log(
                    f"[Group {group.id}] Member {member_id} has left group through explicit `LeaveGroup` "
                    f"request; client reason: {leaving.reason or 'not provided'}"
                )
                end_session(context, group.id, member_id)
                group = remove_member(context, group, member_id)
                departed.append(leaving)

        context.keep(_rebalance(context, group, departed))
        return tuple(errors)

    def refused(self, error: ApiError) -> tuple[ErrorCode, ...] | CommandRefused:
        return CommandRefused.with_error(error)


def _find_member(group: ClassicGroup, leaving: LeavingMember) -> tuple[str, ErrorCode]:
    """Return the id of the member to remove, and the error code for the response."""
    if not leaving.member_id:
        static_id = group.static_members.get(leaving.instance_id) if leaving.instance_id is not None else None
        return (static_id, ErrorCode.NONE) if static_id is not None else ("", ErrorCode.UNKNOWN_MEMBER_ID)

    if leaving.member_id in group.pending_join:
        return leaving.member_id, ErrorCode.NONE
    error = group.member_error(leaving.member_id, leaving.instance_id)
    return leaving.member_id, error or ErrorCode.NONE


def _rebalance(context: GroupsContext, group: ClassicGroup, left: list[LeavingMember]) -> ClassicGroup:
    if not left:
        return group
    if group.is_in(_S.STABLE, _S.COMPLETING_REBALANCE):
        reason = (
            f"explicit `LeaveGroup` request for ({', '.join(member.member_id for member in left)}) members."
        )
        detail = f" Client reason: {left[0].reason}" if left[0].reason else ""
        return rebalance_or_complete_join(context, group, reason, detail)
    return complete_join_if_all_joined(context, group)
