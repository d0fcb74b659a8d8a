"""Supports classic protocol members in a consumer group during a rolling upgrade (KIP-848).

The coordinator assigns partitions to classic members just as it does to the others, but delivers the
assignment through JoinGroup and SyncGroup.
"""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.member_epochs import JOINING
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.groups.classic.heartbeat import Heartbeat
from ottla.server.core.groups.classic.join import JoinGroup
from ottla.server.core.groups.classic.leave import LeaveGroup, LeavingMember
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.groups.consumer.downgrade import can_downgrade, downgrade, partitions_by_name
from ottla.server.core.groups.consumer.heartbeat import ConsumerHeartbeat
from ottla.server.core.groups.consumer.members import (
    edit,
    remove_members,
    start_session,
)
from ottla.server.core.groups.consumer.rejoin import (
    cancel_join_timer,
    cancel_sync_timer,
    start_join_timer,
    start_sync_timer,
)
from ottla.server.core.groups.consumer.upgrade import partitions_by_id
from ottla.server.core.groups.consumer_protocol import (
    decode_subscription,
    encode_assignment,
    member_elements_max,
)
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.modern.checks import check_instance
from ottla.server.core.groups.modern.member_assignment import MemberState
from ottla.server.core.groups.types.classic import CONSUMER_PROTOCOL_TYPE
from ottla.server.core.groups.types.consumer import ClassicMetadata, ConsumerGroup


def join(context: GroupsContext, group: ConsumerGroup, command: JoinGroup) -> Joined:
    """Handle a JoinGroup from a new or existing member. Raises ApiError if the request is rejected."""
    _check_protocols(context, group, command)
    if not command.member_id and command.instance_id is None and command.requires_known_member_id:
        return Joined(ErrorCode.MEMBER_ID_REQUIRED, member_id=command.new_member_id)
    if command.member_id and command.instance_id is not None:
        check_instance(group.static_members, command.member_id, command.instance_id)

    try:
        subscription = decode_subscription(
            command.protocols[0].metadata, member_elements_max(context.image.topics)
        )
    except ProtocolError as error:
        raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL) from error

    editor = edit(context, command.group_id, group)
    response = ConsumerHeartbeat(
        group_id=command.group_id,
        member_id=command.member_id or command.new_member_id,
        member_epoch=JOINING,
        instance_id=command.instance_id,
        rack_id=subscription.rack_id,
        rebalance_timeout_ms=command.rebalance_timeout_ms,
        topics=subscription.topics,
        expression="",
        assignor=None,
        owned=partitions_by_id(subscription.owned, context.image.topics),
        client_id=command.client_id,
        client_host=command.client_host,
        classic=ClassicMetadata(command.session_timeout_ms, command.protocols),
    ).run(editor)

    if can_downgrade(context, editor.group, ()):
        # The last member on the new protocol was static, and has just rejoined using the classic protocol.
        is_stale = editor.group.state_name != "Stable"
        reason = f"Downgrade group {editor.id} from consumer to classic with stale assignment."
        downgrade(editor, (), reason if is_stale else None)
    else:
        cancel_join_timer(context, editor.id, response.member_id)
        start_sync_timer(context, editor.id, response.member_id, command.rebalance_timeout_ms)

    return Joined(
        member_id=response.member_id,
        generation=response.member_epoch,
        protocol_type=CONSUMER_PROTOCOL_TYPE,
        protocol=command.protocols[0].name,
    )


def _check_protocols(context: GroupsContext, group: ConsumerGroup, command: JoinGroup) -> None:
    is_supported = command.protocol_type == CONSUMER_PROTOCOL_TYPE and any(
        group.classic_protocols.get(name, 0) == group.classic_members for name, _ in command.protocols
    )
    if context.config.group_consumer_migration_policy == "disabled" or not is_supported:
        raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)


def sync(context: GroupsContext, group: ConsumerGroup, command: SyncGroup) -> Synced:
    """Return the partitions that the coordinator assigned. Raises ApiError if the request is invalid."""
    member_id = command.member_id
    classic = _find_member(group, command.group_id, member_id, command.instance_id)
    assignment = group.assignment(member_id)
    if command.generation != assignment.epoch:
        raise ApiError(ErrorCode.ILLEGAL_GENERATION)

    name, subscription = classic.protocols[0]
    if command.protocol_type not in (None, CONSUMER_PROTOCOL_TYPE) or command.protocol not in (None, name):
        raise ApiError(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    if assignment.epoch < group.target_epoch and assignment.state is not MemberState.UNREVOKED_PARTITIONS:
        start_join_timer(context, command.group_id, member_id, group)
        return Synced(ErrorCode.REBALANCE_IN_PROGRESS)

    cancel_sync_timer(context, command.group_id, member_id)
    start_session(context, command.group_id, member_id, group)

    partitions = partitions_by_name(frozenset(assignment.assigned), context.image.topics)
    encoded = encode_assignment(partitions, subscription)
    return Synced(protocol_type=command.protocol_type, protocol=command.protocol, assignment=encoded)


def heartbeat(context: GroupsContext, group: ConsumerGroup, command: Heartbeat) -> ErrorCode:
    """Renew a member's session, responding with REBALANCE_IN_PROGRESS if it needs to rejoin."""
    group_id = command.group_id
    member_id = command.member_id
    _find_member(group, group_id, member_id, command.instance_id)
    assignment = group.assignment(member_id)
    if command.generation != assignment.epoch:
        raise ApiError(ErrorCode.ILLEGAL_GENERATION)

    start_session(context, group_id, member_id, group)
    if assignment.is_reconciled(group.target_epoch) or _waits_for_others(group, member_id):
        return ErrorCode.NONE
    start_join_timer(context, group_id, member_id, group)
    return ErrorCode.REBALANCE_IN_PROGRESS


def leave(context: GroupsContext, group: ConsumerGroup, command: LeaveGroup) -> tuple[ErrorCode, ...]:
    """Remove members, whichever protocol they use. The response has one error code per member."""
    errors: list[ErrorCode] = []
    departed: list[str] = []
    for leaving in command.members:
        member_id, error = _find_leaving(group, leaving)
        errors.append(error)
        if error is ErrorCode.NONE and member_id not in departed:
            context.log(
                f"[GroupId {command.group_id}] Member {member_id} has left group through explicit "
                f"`LeaveGroup` request; client reason: {leaving.reason or 'not provided'}"
            )
            departed.append(member_id)

    if departed:
        remove_members(edit(context, command.group_id, group), departed)
    return tuple(errors)


def _find_leaving(group: ConsumerGroup, leaving: LeavingMember) -> tuple[str, ErrorCode]:
    """Return the id of the member to remove, and the error code for the response."""
    if leaving.instance_id is None:
        is_known = leaving.member_id in group.members
        return leaving.member_id, ErrorCode.NONE if is_known else ErrorCode.UNKNOWN_MEMBER_ID

    static_id = group.static_members.get(leaving.instance_id)
    if static_id is None:
        return "", ErrorCode.UNKNOWN_MEMBER_ID
    return static_id, ErrorCode.NONE if leaving.member_id in ("", static_id) else ErrorCode.FENCED_INSTANCE_ID


def _find_member(
    group: ConsumerGroup, group_id: str, member_id: str, instance_id: str | None
) -> ClassicMetadata:
    """Return a member's classic protocol metadata. Raises ApiError if there is no such member."""
    if instance_id is not None:
        check_instance(group.static_members, member_id, instance_id)
    classic = group.member(group_id, member_id).classic
    if classic is None:
        raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} does not use the classic protocol.")
    return classic


def _waits_for_others(group: ConsumerGroup, member_id: str) -> bool:
    """Return whether the member must wait for partitions that other members have not released yet."""
    assignment = group.assignment(member_id)
    return (
        assignment.state is MemberState.UNRELEASED_PARTITIONS
        and assignment.epoch == group.target_epoch
        and any(
            group.owners.get(partition, member_id) != member_id
            for partition in group.target(member_id) - assignment.assigned.keys()
        )
    )
