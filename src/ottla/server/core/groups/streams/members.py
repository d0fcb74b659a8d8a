"""Manages streams group members: their sessions, removal and replacement."""

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.streams_group_current_member_assignment_key import (
    StreamsGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.streams_group_member_metadata_key import StreamsGroupMemberMetadataKey
from ottla.protocol.wire.messages.streams_group_target_assignment_member_key import (
    StreamsGroupTargetAssignmentMemberKey,
)
from ottla.server.core.groups.classic.rebalance import session_timer
from ottla.server.core.groups.consumer.members import revocation_timer
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.editor import GroupEditor
from ottla.server.core.groups.member_timeouts import RevocationTimedOut, SessionExpired
from ottla.server.core.groups.records import tombstone
from ottla.server.core.groups.tasks.progress import StreamsProgress
from ottla.server.core.groups.tasks.task import MemberState
from ottla.server.core.groups.types.streams import Epochs, StreamsGroup
from ottla.server.core.groups.types.streams_records import (
    apply_record,
    assignment_record,
    epoch_record,
    member_record,
    target_epoch_record,
    target_record,
)


class Editor(GroupEditor[StreamsGroup]):
    """A group editor that also exposes the streams group's in-memory progress."""

    __slots__ = ()

    @property
    def progress(self) -> StreamsProgress:
        return self.context.soft.streams.get(self.id, StreamsProgress())

    @progress.setter
    def progress(self, progress: StreamsProgress) -> None:
        soft = self.context.soft
        self.context.soft = soft._replace(streams=soft.streams.set(self.id, progress))


def edit(context: GroupsContext, group_id: str, group: StreamsGroup) -> Editor:
    return Editor(context, group_id, group, apply_record)


def find_streams_group(context: GroupsContext, group_id: str) -> StreamsGroup:
    """Look up a streams group. Raises ApiError if it doesn't exist or is of another type."""
    group = context.find_group(group_id)
    if group is None:
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} not found.")
    if not isinstance(group, StreamsGroup):
        raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a streams group.")
    return group


def start_session(context: GroupsContext, group_id: str, member_id: str) -> None:
    """Start the timer that removes a member unless it sends a heartbeat within the session timeout."""
    timeout_ms = context.setting(group_id, context.config.group_streams.session_timeout_ms)
    context.set_timer(
        session_timer(group_id, member_id), timeout_ms, SessionExpired(group_id, member_id, fence_member)
    )


def start_revocation_timer(
    context: GroupsContext, group_id: str, member_id: str, group: StreamsGroup
) -> None:
    """Start the timer that removes a member unless it stops revoked tasks within its rebalance timeout."""
    timeout_ms = group.members[member_id].rebalance_timeout_ms
    epoch = group.assignment(member_id).epoch
    context.set_timer(
        revocation_timer(group_id, member_id),
        timeout_ms,
        RevocationTimedOut(group_id, member_id, epoch, timeout_ms, fence_member),
    )


def start_timers(context: GroupsContext, group_id: str, group: StreamsGroup) -> None:
    """Start every member's timers after the group has been loaded."""
    for member_id, _ in group.members.sorted_items():
        start_session(context, group_id, member_id)
        if group.assignment(member_id).state is MemberState.UNREVOKED_TASKS:
            start_revocation_timer(context, group_id, member_id, group)


def fence_member(
    context: GroupsContext, group_id: str, member_id: str, reason: str, epoch: int | None = None
) -> None:
    """Remove a member that has timed out. See `FenceMember`."""
    group = context.find_group(group_id)
    if not isinstance(group, StreamsGroup) or member_id not in group.members:
        return

    if epoch in (None, group.assignment(member_id).epoch):
        editor = edit(context, group_id, group)
        editor.log(f"Member {member_id} fenced from the group because {reason}.")
        remove_member(editor, member_id)


def remove_member(editor: Editor, member_id: str) -> None:
    """Remove a member. The next target assignment redistributes its tasks."""
    _delete_records(editor, member_id)
    increment_epoch(editor, editor.group.epochs)
    if editor.group.is_empty:
        editor.write(target_epoch_record(editor.id, editor.group.epoch, 0))
        editor.progress = editor.progress._replace(stopped_by=None)


def replace_member(editor: Editor, old_id: str, new_id: str) -> None:
    """Move a restarted static member to its new id, keeping its tasks."""
    member = editor.group.members[old_id]
    target = editor.group.target(old_id)
    assignment = editor.group.assignment(old_id)

    _delete_records(editor, old_id)
    editor.write(
        member_record(editor.id, new_id, member),
        target_record(editor.id, new_id, target),
        assignment_record(editor.id, new_id, assignment._replace(epoch=0, previous_epoch=0)),
    )


def increment_epoch(editor: Editor, epochs: Epochs) -> None:
    """Increment the group epoch, so that a new target assignment is computed."""
    epoch = editor.group.epoch + 1
    editor.write(epoch_record(editor.id, epoch, epochs))
    editor.remember_rebalance()
    editor.log(
        f"Bumped streams group epoch to {epoch} with metadata hash {epochs.topic_hash} and validated topic "
        f"epoch {epochs.validated_topology}."
    )


def _delete_records(editor: Editor, member_id: str) -> None:
    for type_ in (
        StreamsGroupCurrentMemberAssignmentKey.KEY,
        StreamsGroupTargetAssignmentMemberKey.KEY,
        StreamsGroupMemberMetadataKey.KEY,
    ):
        editor.write(tombstone(editor.id, type_, member_id))

    editor.context.cancel_timer(session_timer(editor.id, member_id))
    editor.context.cancel_timer(revocation_timer(editor.id, member_id))
    editor.progress = editor.progress._replace(offsets=editor.progress.offsets.remove(member_id))
