"""Gives a restarted static member its new member id (KIP-345)."""

from typing import TYPE_CHECKING

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.rebalance import (
    complete_join_if_all_joined,
    end_session,
    members_for_leader,
    prepare_rebalance,
    rebalance_or_complete_join,
    renew_session,
)
from ottla.server.core.groups.classic.responses import (
    Joined,
    Synced,
    respond_to_join,
    respond_to_sync,
    wait_for_join,
)
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, Member
from ottla.server.core.groups.types.classic_records import group_metadata

if TYPE_CHECKING:
    from ottla.server.core.groups.classic.join import JoinGroup

_S = ClassicGroupState


def replace_static_member(
    context: GroupsContext, group: ClassicGroup, command: "JoinGroup", old: Member
) -> ClassicGroup:
    """Replace and fence the old member id. A stable group rebalances only if its protocol changes."""
    assert not group.is_in(_S.EMPTY), "an empty group has no static members"
    context.log(
        f"Static member with groupInstanceId={old.instance_id} and unknown member id joins group {group.id} "
        f"in {group.state.value} state. Replacing previously mapped member {old.id} with this "
        "groupInstanceId."
    )

    old_leader = group.leader
    group = _fence(context, group, old).with_id_replaced(old, command.new_member_id)
    end_session(context, group.id, old.id)
    # As in Kafka, the first session still uses the old timeout.
    renew_session(context, group.id, group.members[command.new_member_id])

    member = command.updated(group.members[command.new_member_id])
    group = wait_for_join(context, group.with_updated_member(member), member.id, context.ticket)

    if group.is_in(_S.STABLE):
        if group.select_protocol() == group.protocol:
            return _keep_generation(context, group, command, member, old_leader)
        return rebalance_or_complete_join(
            context,
            group,
            f"Group's selectedProtocol will change because static member {member.id} with instance id "
            f"{member.instance_id} joined with change of protocol; client reason: {command.client_reason}",
        )
    if group.is_in(_S.COMPLETING_REBALANCE):
        # The leader may already be computing assignments for the old id, so everyone has to rejoin.
        return prepare_rebalance(
            context,
            group,
            f"Updating metadata for static member {member.id} with instance id {member.instance_id}; "
            f"client reason: {command.client_reason}",
        )
    return complete_join_if_all_joined(context, group)


def _fence(context: GroupsContext, group: ClassicGroup, old: Member) -> ClassicGroup:
    fenced = ErrorCode.FENCED_INSTANCE_ID
    group = respond_to_join(context, group, old.id, Joined(fenced, member_id=old.id))
    return respond_to_sync(context, group, old.id, Synced(fenced))


def _keep_generation(
    context: GroupsContext, group: ClassicGroup, command: "JoinGroup", member: Member, old_leader: str | None
) -> ClassicGroup:
    """Persist the new member id without starting a rebalance.

    The leader must not recompute the assignments, and KIP-814 added a response flag that tells it not to.
    Older clients don't support the flag, so the response gives them the previous member id as the leader id,
    which makes them act as followers.
    """
    context.log(
        "Static member which joins during Stable stage and doesn't affect the selected protocol will not "
        "trigger a rebalance."
    )
    context.write(group_metadata(group.id, group.metadata()))

    can_skip = command.supports_skipping_assignment
    is_leader = can_skip and group.leader == member.id
    return respond_to_join(
        context,
        group,
        member.id,
        Joined(
            member_id=member.id,
            generation=group.generation,
            protocol_type=group.protocol_type,
            protocol=group.protocol,
            leader=(group.leader if can_skip else old_leader) or "",
            members=members_for_leader(group) if is_leader else (),
            skip_assignment=is_leader,
        ),
    )
