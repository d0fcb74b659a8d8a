"""Heartbeat: keep a member's session alive."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.classic.rebalance import renew_session
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroupState


class Heartbeat(NamedTuple):
    """Renew a member's session, responding with REBALANCE_IN_PROGRESS if it needs to rejoin."""

    group_id: str
    generation: int
    member_id: str
    instance_id: str | None

    def decide(self, context: GroupsContext) -> ErrorCode:
        group = context.find_classic_group(self.group_id)
        if group is None:
            return ErrorCode.UNKNOWN_MEMBER_ID
        error = group.member_error(self.member_id, self.instance_id)
        if error is not None:
            return error
        if self.generation != group.generation:
            return ErrorCode.ILLEGAL_GENERATION

        renew_session(context, group.id, group.members[self.member_id])
        is_rebalancing = group.state is ClassicGroupState.PREPARING_REBALANCE
        return ErrorCode.REBALANCE_IN_PROGRESS if is_rebalancing else ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code
