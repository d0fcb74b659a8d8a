"""Runs classic rebalances: waits for the members to rejoin, then starts the next generation.

Any membership change triggers a rebalance, including a session timeout. The functions here return the updated
group, and add their responses, timers and records to the context.
"""

from typing import NamedTuple

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import (
    Joined,
    JoinedMember,
    Synced,
    remove_member,
    respond_to_join,
    respond_to_sync,
)
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, Member
from ottla.server.core.groups.types.classic_records import group_metadata

_S = ClassicGroupState
_NO_MEMBERS = ClassicGroup("").pending_sync


def session_timer(group_id: str, member_id: str) -> tuple[str, str, str]:
    return "session", group_id, member_id


def join_timer(group_id: str) -> tuple[str, str]:
    return "join", group_id


def sync_timer(group_id: str) -> tuple[str, str]:
    return "sync", group_id


def renew_session(context: GroupsContext, group_id: str, member: Member) -> None:
    """Restart a member's session timer after the member has sent a request."""
    start_session(context, group_id, member.id, member.session_timeout_ms)


def start_session(context: GroupsContext, group_id: str, member_id: str, timeout_ms: int) -> None:
    """Start the timer that removes a member unless it sends a request within `timeout_ms`."""
    context.set_timer(session_timer(group_id, member_id), timeout_ms, SessionExpired(group_id, member_id))


def end_session(context: GroupsContext, group_id: str, member_id: str) -> None:
    context.cancel_timer(session_timer(group_id, member_id))


class SessionExpired(NamedTuple):
    """Fires when a member goes silent, or when a new member fails to rejoin with its assigned id."""

    group_id: str
    member_id: str

    def decide(self, context: GroupsContext) -> None:
        group = context.find_classic_group(self.group_id)
        if group is not None:
            context.keep(self._remove(context, group))

    def _remove(self, context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
        member_id = self.member_id
        if member_id in group.pending_join:
            context.log(
                f"Pending member {member_id} in group {group.id} has been removed after session timeout "
                "expiration."
            )
            return _complete_join_if_last_missing(context, group.without(member_id))

        member = group.members.get(member_id)
        if member is None:
            return group
        if not member.is_new and (member_id in group.joining or member_id in group.syncing):
            # Members aren't expected to send heartbeats while they are waiting for a response.
            renew_session(context, group.id, member)
            return group

        context.log(f"Member {member_id} in group {group.id} has failed, removing it from the group.")
        group = remove_member(context, group, member_id)
        if group.is_in(_S.STABLE, _S.COMPLETING_REBALANCE):
            reason = f"removing member {member_id} on heartbeat expiration."
            return rebalance_or_complete_join(context, group, reason)
        return _complete_join_if_last_missing(context, group)


class InitialDelayOver(NamedTuple):
    """Fires once an empty group's first rebalance has waited `delay_ms` for more members."""

    group_id: str
    generation: int
    """The generation before the rebalance."""
    delay_ms: int
    remaining_ms: int

    def decide(self, context: GroupsContext) -> None:
        """Extend the delay if more members have joined, but never beyond the rebalance timeout."""
        group = _find_rebalancing(context, self.group_id, self.generation)
        if group is None:
            return
        if not group.new_member_added or self.remaining_ms == 0:
            context.keep(complete_join(context, group))
            return

        delay_ms = min(context.config.group_initial_rebalance_delay_ms, self.remaining_ms)
        _start_initial_delay(context, group, delay_ms, max(self.remaining_ms - self.delay_ms, 0))
        context.keep(group._replace(new_member_added=False))


class JoinTimedOut(NamedTuple):
    """Fires after the rebalance timeout, to start the next generation without the missing members."""

    group_id: str
    generation: int

    def decide(self, context: GroupsContext) -> None:
        group = _find_rebalancing(context, self.group_id, self.generation)
        if group is not None:
            context.keep(complete_join(context, group))


class SyncTimedOut(NamedTuple):
    """Fires after the sync timeout, to remove the members that haven't sent SyncGroup."""

    group_id: str
    generation: int

    def decide(self, context: GroupsContext) -> None:
        group = context.find_classic_group(self.group_id)
        if group is None or group.generation != self.generation:
            return
        late = [member_id for member_id, _ in group.pending_sync.sorted_items()]
        if not late or not group.is_in(_S.COMPLETING_REBALANCE, _S.STABLE):
            return

        for member_id in late:
            group = group.without(member_id)
            end_session(context, group.id, member_id)
        reason = f"Removing {late} on pending sync request expiration"
        context.keep(prepare_rebalance(context, group, reason))


def _find_rebalancing(context: GroupsContext, group_id: str, generation: int) -> ClassicGroup | None:
    """Return the group if it is preparing a rebalance and its generation is still `generation`.

    Timer handlers need this check because a timer that was cancelled during the current event loop iteration
    can still fire.
    """
    group = context.find_classic_group(group_id)
    if group is None or group.generation != generation or not group.is_in(_S.PREPARING_REBALANCE):
        return None
    return group


def rebalance_or_complete_join(
    context: GroupsContext, group: ClassicGroup, reason: str, detail: str = ""
) -> ClassicGroup:
    """Start a rebalance after a membership change, or try to complete the one in progress."""
    if group.is_in(_S.PREPARING_REBALANCE):
        return complete_join_if_all_joined(context, group)
    return prepare_rebalance(context, group, reason, detail)


def prepare_rebalance(
    context: GroupsContext, group: ClassicGroup, reason: str, detail: str = ""
) -> ClassicGroup:
    """Start a rebalance. An empty group first waits for more members (group.initial.rebalance.delay.ms).

    `detail` is appended to the reason that clients can query, but not to Kafka's log line.
    """
    if group.is_in(_S.COMPLETING_REBALANCE):
        group = _without_assignments(context, group)
    group = group._replace(pending_sync=_NO_MEMBERS)
    context.cancel_timer(sync_timer(group.id))

    is_initial = group.is_in(_S.EMPTY)
    group = group.with_state(_S.PREPARING_REBALANCE, context.now.wall_ms)
    context.log(
        f"Preparing to rebalance group {group.id} in state {group.state.value} with old generation "
        f"{group.generation} (reason: {reason})."
    )
    context.remember_rebalance(group.id, reason + detail)

    if is_initial:
        delay_ms = context.config.group_initial_rebalance_delay_ms
        _start_initial_delay(context, group, delay_ms, max(group.rebalance_timeout_ms - delay_ms, 0))
        return group
    if group.has_all_joined:
        return complete_join(context, group)
    _start_join_timer(context, group)
    return group


def _start_join_timer(context: GroupsContext, group: ClassicGroup) -> None:
    event = JoinTimedOut(group.id, group.generation)
    context.set_timer(join_timer(group.id), group.rebalance_timeout_ms, event)


def _start_initial_delay(
    context: GroupsContext, group: ClassicGroup, delay_ms: int, remaining_ms: int
) -> None:
    context.set_timer(
        join_timer(group.id), delay_ms, InitialDelayOver(group.id, group.generation, delay_ms, remaining_ms)
    )


def complete_join_if_all_joined(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    """Start the next generation if all members have joined, but not before the initial delay is over."""
    if not group.is_in(_S.PREPARING_REBALANCE) or group.is_initial_rebalance or not group.has_all_joined:
        return group
    return complete_join(context, group)


def _complete_join_if_last_missing(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    """After removing a member, start the next generation if all the remaining members have joined.

    This also cuts the initial delay short.
    """
    if group.is_in(_S.PREPARING_REBALANCE) and group.has_all_joined:
        return complete_join(context, group)
    return group


def complete_join(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    """Start the next generation, which includes all static members and the members that have joined."""
    assert group.is_in(_S.PREPARING_REBALANCE), "a generation starts after a rebalance"
    context.cancel_timer(join_timer(group.id))
    group = _without_absent(context, group)
    if not len(group.members):
        return _become_empty(context, group)

    group, has_leader = _with_joined_leader(context, group)
    if not has_leader:
        # Only static members remain, and none of them has rejoined. Keep them until their sessions expire.
        context.log(f"Group {group.id} could not complete rebalance because no members rejoined.")
        _start_join_timer(context, group)
        return group
    return _start_generation(context, group)


def _without_absent(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    absent = [
        member.id for member in group.all_members() if not (member.is_static or member.id in group.joining)
    ]
    for member_id in absent:
        group = group.without(member_id)
        end_session(context, group.id, member_id)
    if absent:
        context.log(f"Group {group.id} removed dynamic members who haven't joined: {absent}")
    return group


def _with_joined_leader(context: GroupsContext, group: ClassicGroup) -> tuple[ClassicGroup, bool]:
    """Make sure that the leader is a member that has rejoined. The flag is False if no member has."""
    assert group.leader is not None, "a group with members has a leader"
    if group.leader in group.joining:
        return group, True
    joined = group.joining.sorted_items()
    if not joined:
        return group, False

    leader, _ = joined[0]
    context.log(
        f"Group leader [memberId: {group.leader}, groupInstanceId: "
        f"{group.members[group.leader].instance_id or 'None'}] failed to join before the rebalance timeout. "
        f"Member {leader} was elected as the new leader."
    )
    return group._replace(leader=leader), True


def _become_empty(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    group = group._replace(generation=group.generation + 1, protocol=None, pending_sync=_NO_MEMBERS)
    group = group.with_subscribed_topics().with_state(_S.EMPTY, context.now.wall_ms)
    context.log(f"Group {group.id} with generation {group.generation} is now empty.")
    context.write(group_metadata(group.id, group.metadata()))
    return group


def _start_generation(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    group = group._replace(generation=group.generation + 1, protocol=group.select_protocol())
    group = group.with_subscribed_topics().with_state(_S.COMPLETING_REBALANCE, context.now.wall_ms)
    context.log(
        f"Stabilized group {group.id} generation {group.generation} with {len(group.members)} members."
    )

    pending_sync = _NO_MEMBERS
    for member in group.all_members():
        group = respond_to_join(context, group, member.id, joined(group, member))
        renew_session(context, group.id, member)
        if member.is_new:
            group = group.with_updated_member(member._replace(is_new=False))
        pending_sync = pending_sync.set(member.id, None)

    context.set_timer(
        sync_timer(group.id), group.rebalance_timeout_ms, SyncTimedOut(group.id, group.generation)
    )
    return group._replace(pending_sync=pending_sync)


def joined(group: ClassicGroup, member: Member) -> Joined:
    """Build a member's JoinGroup response. Only the leader's response lists all the members."""
    return Joined(
        member_id=member.id,
        generation=group.generation,
        protocol_type=group.protocol_type,
        protocol=group.protocol,
        leader=group.leader or "",
        members=members_for_leader(group) if group.leader == member.id else (),
    )


def members_for_leader(group: ClassicGroup) -> tuple[JoinedMember, ...]:
    return tuple(
        JoinedMember(member.id, member.instance_id, member.metadata(group.protocol))
        for member in group.all_members()
    )


def _without_assignments(context: GroupsContext, group: ClassicGroup) -> ClassicGroup:
    """Discard this generation's assignments, and tell members that are waiting in SyncGroup to rejoin."""
    for member in group.all_members():
        if member.id in group.syncing:
            group = respond_to_sync(context, group, member.id, Synced(ErrorCode.REBALANCE_IN_PROGRESS))
            renew_session(context, group.id, member)
        if member.assignment:
            group = group.with_updated_member(member._replace(assignment=b""))
    return group
