"""Updates a streams group member's current task assignment."""

from ottla.server.core.groups.consumer.members import revocation_timer
from ottla.server.core.groups.streams.members import Editor, start_revocation_timer
from ottla.server.core.groups.streams.warmup import refine_target
from ottla.server.core.groups.tasks.reconcile import reconcile
from ottla.server.core.groups.tasks.task import MemberState, TaskAssignment, TaskId, Tasks
from ottla.server.core.groups.types.streams_records import (
    assignment_record,
    epoch_record,
    target_epoch_record,
)


def update_assignment(editor: Editor, member_id: str, owned: Tasks | None) -> TaskAssignment:
    """Store and return a member's next assignment.

    `owned` is the set of tasks that the member reports as running.
    """
    group = editor.group
    before = group.assignment(member_id)
    after = _next_assignment(editor, member_id, owned)
    if after == before:
        return before

    if _needs_new_epoch(before, after, group.target_epoch):
        if group.epoch > group.target_epoch:
            return before  # wait for the next target, which may leave the tasks where they are
        _increment_target_epoch(editor, member_id)
        after = _next_assignment(editor, member_id, owned)

    editor.write(assignment_record(editor.id, member_id, after))
    if after.state is MemberState.UNREVOKED_TASKS:
        start_revocation_timer(editor.context, editor.id, member_id, editor.group)
    else:
        editor.context.cancel_timer(revocation_timer(editor.id, member_id))
    return after


def _next_assignment(editor: Editor, member_id: str, owned: Tasks | None) -> TaskAssignment:
    group = editor.group

    def is_taken(task: TaskId, is_active: bool) -> bool:
        return any(
            (is_active and task in group.assignment(other).epochs)
            or group.are_in_same_process(member_id, other)
            for other in group.holders.get(task, frozenset())
            if other != member_id
        )

    target = refine_target(editor, member_id)
    after = reconcile(group.assignment(member_id), group.target_epoch, target, owned, is_taken)
    if after.state is MemberState.STABLE and target != group.target(member_id):
        # Use this state so that an Apache Kafka coordinator would also continue towards the final target.
        return after._replace(state=MemberState.UNRELEASED_TASKS)
    return after


def _needs_new_epoch(before: TaskAssignment, after: TaskAssignment, target_epoch: int) -> bool:
    """Return whether a member is losing tasks although it is already at the target epoch.

    Such a member needs a higher epoch, so that the coordinator can fence its late commits.
    """
    if after.state is MemberState.UNREVOKED_TASKS:
        return after.epoch >= target_epoch
    return before.epoch >= target_epoch and any(task not in after.epochs for task in before.epochs)


def _increment_target_epoch(editor: Editor, member_id: str) -> None:
    """Start a new epoch without changing the target assignments."""
    group = editor.group
    epoch = editor.group.epoch + 1
    editor.write(
        epoch_record(editor.id, epoch, group.epochs),
        target_epoch_record(editor.id, epoch, group.target_since_ms),
    )
    editor.log(f"Member {member_id} releases tasks after a warm-up. Bumped streams group epoch to {epoch}.")
    editor.remember_rebalance()
