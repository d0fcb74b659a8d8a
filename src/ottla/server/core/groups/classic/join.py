"""JoinGroup: join a group's next generation, or request a rebalance."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.classic.rebalance import (
    end_session,
    joined,
    rebalance_or_complete_join,
    start_session,
)
from ottla.server.core.groups.classic.responses import Joined, remove_member, wait_for_join
from ottla.server.core.groups.classic.static_members import replace_static_member
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import (
    ClassicGroup,
    ClassicGroupState,
    GroupMetadata,
    Member,
    Protocol,
)
from ottla.server.core.groups.types.classic_records import group_metadata

_S = ClassicGroupState


class JoinGroup(NamedTuple):
    """Join a group. The response is deferred until the next generation has formed."""

    group_id: str
    member_id: str
    """The member's id, or an empty string for a new member."""
    instance_id: str | None
    new_member_id: str
    """The id to assign to a new member, or an empty string for an existing member.

    The caller generates the id, because decisions must be deterministic.
    """
    client_id: str
    client_host: str
    session_timeout_ms: int
    rebalance_timeout_ms: int
    protocol_type: str
    protocols: tuple[Protocol, ...]
    """The protocols that the member supports, in order of preference."""
    requires_known_member_id: bool
    """Whether a new member must first obtain an id, and then rejoin with it (KIP-394)."""
    supports_skipping_assignment: bool
    """Whether the client supports `skip_assignment` in the response (KIP-814)."""
    reason: str = ""

    def decide(self, context: GroupsContext) -> Joined | None:
        group = context.find_classic_group(self.group_id)
        if group is None:
            replaced = context.find_group(self.group_id)
            if replaced is not None and not replaced.can_become_classic:
                return Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
            if self.member_id:
                return self._refusal(ErrorCode.UNKNOWN_MEMBER_ID)
            if replaced is not None:
                context.delete_group(self.group_id, replaced)
                context.log(
                    f"[GroupId {self.group_id}] Converted the empty {replaced.type} group to a classic group."
                )

            group = ClassicGroup(self.group_id, state_since_ms=context.now.wall_ms)
            # Write the group record even if this member ends up being rejected.
            context.write(group_metadata(group.id, GroupMetadata(state_since_ms=group.state_since_ms)))
        return self._join(context, group)

    def refused(self, error: ApiError) -> Joined:
        return Joined(error.code)

    @property
    def client_reason(self) -> str:
        """The client's stated reason for joining, for use in log lines."""
        return self.reason or "not provided"

    def updated(self, member: Member) -> Member:
        """Return `member` updated with this request's protocols and timeouts."""
        return member._replace(
            protocols=self.protocols,
            rebalance_timeout_ms=self.rebalance_timeout_ms,
            session_timeout_ms=self.session_timeout_ms,
        )

    def _refusal(self, error: ErrorCode) -> Joined:
        return Joined(error, member_id=self.member_id)

    def _join(self, context: GroupsContext, group: ClassicGroup) -> Joined | None:
        if not _has_room(group, self.member_id, context.config.group_max_size):
            return self._reject_from_full_group(context, group)
        if not group.supports(self.protocol_type, self.protocols):
            return self._refusal(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)

        if not self.member_id:
            return self._join_new(context, group)
        if self.member_id in group.pending_join:
            if self.instance_id is not None:
                # Only dynamic members can be pending, so real clients never get here. Kafka returns the same
                # error.
                return self._refusal(ErrorCode.UNKNOWN_SERVER_ERROR)
            return self._add_member(context, group, self.member_id)

        error = group.member_error(self.member_id, self.instance_id)
        if error is not None:
            return self._refusal(error)
        return self._join_again(context, group, group.members[self.member_id])

    def _reject_from_full_group(self, context: GroupsContext, group: ClassicGroup) -> Joined:
        if self.member_id in group.members or self.member_id in group.pending_join:
            end_session(context, group.id, self.member_id)
            context.keep(remove_member(context, group, self.member_id))
        return Joined(ErrorCode.GROUP_MAX_SIZE_REACHED)

    def _join_new(self, context: GroupsContext, group: ClassicGroup) -> Joined | None:
        if self.instance_id is not None:
            existing_id = group.static_members.get(self.instance_id)
            if existing_id is not None:
                context.keep(replace_static_member(context, group, self, group.members[existing_id]))
                return None
        elif self.requires_known_member_id:
            return self._assign_member_id(context, group)
        return self._add_member(context, group, self.new_member_id)

    def _assign_member_id(self, context: GroupsContext, group: ClassicGroup) -> Joined:
        """Issue a member id, and require the client to rejoin with it (KIP-394).

        This way, a lost response doesn't leave an orphaned member in the group.
        """
        member_id = self.new_member_id
        context.log(
            f"Dynamic member with unknown member id joins group {group.id} in {group.state.value} state. "
            f"Created a new member id {member_id} and requesting the member to rejoin with this id."
        )

        start_session(context, group.id, member_id, self.session_timeout_ms)
        context.keep(group._replace(pending_join=group.pending_join.set(member_id, None)))
        return Joined(ErrorCode.MEMBER_ID_REQUIRED, member_id=member_id)

    def _add_member(self, context: GroupsContext, group: ClassicGroup, member_id: str) -> None:
        member = Member(
            id=member_id,
            instance_id=self.instance_id,
            client_id=self.client_id,
            client_host=self.client_host,
            rebalance_timeout_ms=self.rebalance_timeout_ms,
            session_timeout_ms=self.session_timeout_ms,
            protocols=self.protocols,
            is_new=True,
        )

        if group.is_initial_rebalance:
            group = group._replace(new_member_added=True)
        if not len(group.members):
            group = group._replace(protocol_type=self.protocol_type)

        group = wait_for_join(context, group.with_member(member), member_id, context.ticket)
        # A new member doesn't send heartbeats until it has its JoinGroup response, so it needs a separate
        # timeout. If the client is still alive when the timeout expires, it will simply rejoin.
        start_session(context, group.id, member_id, context.config.new_member_join_timeout_ms)

        reason = (
            f"Adding new member {member_id} with group instance id {self.instance_id or 'null'}; "
            f"client reason: {self.client_reason}"
        )
        context.keep(rebalance_or_complete_join(context, group, reason))

    def _join_again(self, context: GroupsContext, group: ClassicGroup, member: Member) -> Joined | None:
        in_state = f"during {group.state.value}"
        has_changed = member.protocols != self.protocols

        if group.is_in(_S.EMPTY):
            return self._refusal(ErrorCode.UNKNOWN_MEMBER_ID)
        if group.is_in(_S.PREPARING_REBALANCE):
            return self._rejoin(context, group, member, f"Member {member.id} is joining group {in_state}")
        if group.is_in(_S.STABLE) and group.leader == member.id:
            # The leader may have noticed a change that its metadata doesn't reflect, such as new partitions.
            return self._rejoin(context, group, member, f"Leader {member.id} re-joining group {in_state}")
        if has_changed:
            reason = f"Updating metadata for member {member.id} {in_state}"
            return self._rejoin(context, group, member, reason)
        # The member is already in this generation, and is probably retrying after a lost response.
        return joined(group, member)

    def _rejoin(self, context: GroupsContext, group: ClassicGroup, member: Member, reason: str) -> None:
        group = group.with_updated_member(self.updated(member))
        group = wait_for_join(context, group, member.id, context.ticket)
        reason = f"{reason}; client reason: {self.client_reason}"
        context.keep(rebalance_or_complete_join(context, group, reason))


def _has_room(group: ClassicGroup, member_id: str, size_max: int) -> bool:
    """Return whether group.max.size allows the member to join. Current members stay until a rebalance."""
    match group.state:
        case _S.EMPTY:
            return True
        case _S.PREPARING_REBALANCE:
            # Count only the members that have rejoined, so that an oversized group sheds the ones that join
            # last.
            return member_id in group.joining or len(group.joining) < size_max
        case _S.COMPLETING_REBALANCE | _S.STABLE:
            return member_id in group.members or len(group.members) < size_max
