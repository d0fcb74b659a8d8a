"""Manages consumer group members: their sessions, removal and replacement."""

from collections.abc import Sequence

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.consumer_group_current_member_assignment_key import (
    ConsumerGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.consumer_group_member_metadata_key import ConsumerGroupMemberMetadataKey
from ottla.protocol.wire.messages.consumer_group_regular_expression_key import (
    ConsumerGroupRegularExpressionKey,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_member_key import (
    ConsumerGroupTargetAssignmentMemberKey,
)
from ottla.server.core.groups.classic.rebalance import session_timer
from ottla.server.core.groups.consumer.downgrade import can_downgrade, downgrade
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.editor import GroupEditor
from ottla.server.core.groups.member_timeouts import RevocationTimedOut, SessionExpired
from ottla.server.core.groups.modern.member_assignment import MemberState
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.records import tombstone
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.groups.types.consumer_records import (
    apply_record,
    assignment_record,
    epoch_record,
    member_record,
    target_epoch_record,
    target_record,
)

Editor = GroupEditor[ConsumerGroup]


def edit(context: GroupsContext, group_id: str, group: ConsumerGroup) -> Editor:
    return GroupEditor(context, group_id, group, apply_record)


def find_consumer_group(context: GroupsContext, group_id: str) -> ConsumerGroup:
    """Look up a consumer group. Raises ApiError if it doesn't exist or is of another type."""
    group = context.find_group(group_id)
    if group is None:
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
    if not isinstance(group, ConsumerGroup):
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a consumer group.")
    return group


def revocation_timer(group_id: str, member_id: str) -> tuple[str, str, str]:
    return "revocation", group_id, member_id


def start_session(context: GroupsContext, group_id: str, member_id: str, group: ConsumerGroup) -> None:
    """Start the timer that removes a member unless it sends a heartbeat within the session timeout."""
    classic = group.members[member_id].classic
    if classic is None:
        timeout_ms = context.setting(group_id, context.config.group_consumer.session_timeout_ms)
    else:
        timeout_ms = classic.session_timeout_ms

    context.set_timer(
        session_timer(group_id, member_id), timeout_ms, SessionExpired(group_id, member_id, fence_member)
    )


def start_revocation_timer(
    context: GroupsContext, group_id: str, member_id: str, group: ConsumerGroup
) -> None:
    """Start the timer that removes a member unless it revokes partitions within its rebalance timeout."""
    timeout_ms = group.members[member_id].rebalance_timeout_ms
    epoch = group.assignment(member_id).epoch
    context.set_timer(
        revocation_timer(group_id, member_id),
        timeout_ms,
        RevocationTimedOut(group_id, member_id, epoch, timeout_ms, fence_member),
    )


def start_timers(context: GroupsContext, group_id: str, group: ConsumerGroup) -> None:
    """Start every member's timers after the group has been loaded."""
    for member_id, _ in group.members.sorted_items():
        start_session(context, group_id, member_id, group)
        if group.assignment(member_id).state is MemberState.UNREVOKED_PARTITIONS:
            start_revocation_timer(context, group_id, member_id, group)


def fence_member(
    context: GroupsContext, group_id: str, member_id: str, reason: str, epoch: int | None = None
) -> None:
    """Remove a member that has timed out. See `FenceMember`."""
    group = context.find_group(group_id)
    if not isinstance(group, ConsumerGroup) or member_id not in group.members:
        return

    if epoch in (None, group.assignment(member_id).epoch):
        editor = edit(context, group_id, group)
        editor.log(f"Member {member_id} fenced from the group because {reason}.")
        remove_members(editor, [member_id])


def remove_members(editor: Editor, member_ids: Sequence[str]) -> None:
    """Remove members. The next target assignment redistributes their partitions."""
    if can_downgrade(editor.context, editor.group, member_ids):
        for member_id in member_ids:
            _cancel_timers(editor, member_id)
        reason = f"Downgrade group {editor.id} from consumer to classic for member leaving."
        downgrade(editor, member_ids, reason)
        return

    expressions = {editor.group.members[member_id].expression for member_id in member_ids}
    for member_id in member_ids:
        _delete_records(editor, member_id)
        _cancel_timers(editor, member_id)
    delete_unused_expressions(editor, expressions)

    increment_epoch(editor)
    if editor.group.is_empty:
        editor.write(target_epoch_record(editor.id, editor.group.epoch, 0))


def replace_member(editor: Editor, old_id: str, new_id: str) -> None:
    """Move a restarted static member to its new id, keeping its partitions."""
    consumer = editor.group.members[old_id]
    target = editor.group.target(old_id)
    assignment = editor.group.assignment(old_id)

    _delete_records(editor, old_id)
    editor.write(
        member_record(editor.id, new_id, consumer),
        target_record(editor.id, new_id, target),
        assignment_record(editor.id, new_id, assignment._replace(epoch=0, previous_epoch=0)),
    )
    _cancel_timers(editor, old_id)


def delete_unused_expressions(editor: Editor, expressions: set[str]) -> None:
    """Delete the resolved matches of regular expressions that no member uses any more."""
    for expression in sorted(filter(None, expressions)):
        if expression not in editor.group.expression_users and expression in editor.group.expressions:
            editor.write(tombstone(editor.id, ConsumerGroupRegularExpressionKey.KEY, expression))


def increment_epoch(editor: Editor, topic_hash: int | None = None) -> None:
    """Increment the group epoch, so that a new target assignment is computed."""
    if topic_hash is None:
        topic_hash = hash_of_topics(editor.group.subscribed_topics(), editor.context.image)

    epoch = editor.group.epoch + 1
    editor.write(epoch_record(editor.id, epoch, topic_hash))
    editor.remember_rebalance()
    editor.log(f"Bumped group epoch to {epoch} with metadata hash {topic_hash}.")


def _cancel_timers(editor: Editor, member_id: str) -> None:
    editor.context.cancel_timer(session_timer(editor.id, member_id))
    editor.context.cancel_timer(revocation_timer(editor.id, member_id))


def _delete_records(editor: Editor, member_id: str) -> None:
    for type_ in (
        ConsumerGroupCurrentMemberAssignmentKey.KEY,
        ConsumerGroupTargetAssignmentMemberKey.KEY,
        ConsumerGroupMemberMetadataKey.KEY,
    ):
        editor.write(tombstone(editor.id, type_, member_id))
