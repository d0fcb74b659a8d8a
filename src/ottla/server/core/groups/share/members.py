"""Manages share group members: their sessions and removal."""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.share_group_current_member_assignment_key import (
    ShareGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.share_group_member_metadata_key import ShareGroupMemberMetadataKey
from ottla.protocol.wire.messages.share_group_target_assignment_member_key import (
    ShareGroupTargetAssignmentMemberKey,
)
from ottla.server.core.groups.classic.rebalance import session_timer
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.editor import GroupEditor
from ottla.server.core.groups.member_timeouts import SessionExpired
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.records import tombstone
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.groups.types.share_records import apply_record, epoch_record, target_epoch_record

ShareEditor = GroupEditor[ShareGroup]


def edit(context: GroupsContext, group_id: str, group: ShareGroup) -> ShareEditor:
    return GroupEditor(context, group_id, group, apply_record)


def find_share_group(context: GroupsContext, group_id: str) -> ShareGroup:
    """Look up a share group. Raises ApiError if it doesn't exist or is of another type."""
    group = context.find_group(group_id)
    if group is None:
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
    if not isinstance(group, ShareGroup):
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a share group.")
    return group


def start_session(context: GroupsContext, group_id: str, member_id: str) -> None:
    """Start the timer that removes a member unless it sends a heartbeat within the session timeout."""
    timeout_ms = context.setting(group_id, context.config.group_share.session_timeout_ms)
    context.set_timer(
        session_timer(group_id, member_id), timeout_ms, SessionExpired(group_id, member_id, fence_member)
    )


def start_sessions(context: GroupsContext, group_id: str, group: ShareGroup) -> None:
    """Start every member's session after the group has been loaded."""
    for member_id, _ in group.members.sorted_items():
        start_session(context, group_id, member_id)


def fence_member(
    context: GroupsContext, group_id: str, member_id: str, reason: str, epoch: int | None = None
) -> None:
    """Remove a member that has timed out. See `FenceMember`."""
    group = context.find_group(group_id)
    if not isinstance(group, ShareGroup) or member_id not in group.members:
        return

    if epoch in (None, group.assignment(member_id).epoch):
        editor = edit(context, group_id, group)
        editor.log(f"Member {member_id} fenced from the group because {reason}.")
        remove_member(editor, member_id)


def remove_member(editor: ShareEditor, member_id: str) -> None:
    """Remove a member. The next target assignment redistributes its partitions."""
    for type_ in (
        ShareGroupCurrentMemberAssignmentKey.KEY,
        ShareGroupTargetAssignmentMemberKey.KEY,
        ShareGroupMemberMetadataKey.KEY,
    ):
        editor.write(tombstone(editor.id, type_, member_id))
    editor.context.cancel_timer(session_timer(editor.id, member_id))

    increment_epoch(editor)
    if editor.group.is_empty:
        editor.write(target_epoch_record(editor.id, editor.group.epoch, 0))


def increment_epoch(editor: ShareEditor, topic_hash: int | None = None) -> None:
    """Increment the group epoch, so that a new target assignment is computed."""
    if topic_hash is None:
        topic_hash = hash_of_topics(editor.group.subscribed_topics(), editor.context.image)

    epoch = editor.group.epoch + 1
    editor.write(epoch_record(editor.id, epoch, topic_hash))
    editor.remember_rebalance()
    editor.log(f"Bumped group epoch to {epoch} with metadata hash {topic_hash}.")
