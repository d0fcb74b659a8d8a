"""The last heartbeat of a member, which leaves its streams group."""

from ottla.server.core.groups.modern.checks import check_instance
from ottla.server.core.groups.modern.member_assignment import LEAVING_FOR_RESTART
from ottla.server.core.groups.streams.members import Editor, remove_member
from ottla.server.core.groups.tasks.task import Tasks
from ottla.server.core.groups.types.streams_records import assignment_record


def leave(editor: Editor, member_id: str, instance_id: str | None, member_epoch: int) -> None:
    """Remove the member. A static member that will return keeps its tasks until its session expires."""
    if instance_id is None:
        editor.group.member(editor.id, member_id)
        editor.log(f"Member {member_id} left the streams group.")
        remove_member(editor, member_id)
        return
    check_instance(editor.group.static_members, member_id, instance_id)
    member = f"Static member {member_id} with instance id {instance_id}"
    if member_epoch != LEAVING_FOR_RESTART:
        editor.log(f"{member} left the streams group.")
        remove_member(editor, member_id)
        return
    editor.log(f"{member} temporarily left the streams group.")
    assignment = editor.group.assignment(member_id)
    epochs = dict.fromkeys(assignment.assigned.active, 0)
    assignment = assignment._replace(epoch=LEAVING_FOR_RESTART, revoking=Tasks(), epochs=epochs)
    editor.write(assignment_record(editor.id, member_id, assignment))
