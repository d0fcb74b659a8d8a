"""Moves stateful tasks between members without pausing them (KIP-1071).

A task's successor is the member whose target assignment lists the task as active. The current owner keeps
running the task while the successor restores the task's state as a warm-up task.

Only the final targets are stored in the log. Each heartbeat derives the next step from them, so any
coordinator can continue a move, with or without a warm-up.
"""

from ottla.server.core.groups.streams.members import Editor
from ottla.server.core.groups.tasks.progress import NO_REPORT
from ottla.server.core.groups.tasks.task import TaskId, TaskIds, Tasks


def refine_target(editor: Editor, member_id: str) -> Tasks:
    """Return a member's target, adjusted for the tasks that it must keep or warm up for now."""
    group = editor.group
    assigned = group.assignment(member_id).assigned
    target = group.target(member_id)
    if assigned == target:
        return target

    limit = editor.context.setting(editor.id, editor.context.config.group_streams.warmup_replicas)
    if not limit:
        return target

    def delayed(tasks: TaskIds) -> TaskIds:
        return frozenset([task for task in tasks if _needs_warmup(editor, task)])

    kept_active = delayed(assigned.active - target.active)
    # Keep standby tasks too, in case the owner fails before the move.
    kept_standby = {
        task
        for task in delayed(assigned.standby - target.warmup)
        if not group.are_in_same_process(member_id, group.target_owners[task])
    }

    without_copy = sorted(delayed(target.active - assigned.active - assigned.copied))
    return Tasks(
        target.active | kept_active,
        (target.standby - kept_active) | kept_standby,
        (target.warmup - kept_active).union(without_copy[: max(0, limit - group.warmup_count)]),
    )


def _needs_warmup(editor: Editor, task: TaskId) -> bool:
    """Return whether a task must stay with its owner because its successor is too far behind."""
    group = editor.group
    context = editor.context
    reports = editor.progress.offsets
    assert group.topology is not None, "there are no tasks without a topology"
    owner = group.owner(task)
    successor = group.target_owners.get(task)
    if owner is None or successor is None or group.are_in_same_process(owner, successor):
        return False

    acceptable_lag = context.setting(editor.id, context.config.group_streams.acceptable_recovery_lag)
    size = reports.get(owner, NO_REPORT).end(task)
    # The topology doesn't show state that is restored from an input topic. If the owner has reported a size,
    # treat the task as stateful anyway.
    if size is None and task.subtopology not in group.topology.stateful:
        return False
    if size is not None and size <= acceptable_lag:
        return False

    lag = reports.get(successor, NO_REPORT).lag(task)
    return _expects_lag(editor, successor) if lag is None else lag > acceptable_lag


def _expects_lag(editor: Editor, member_id: str) -> bool:
    """Return whether it is worth waiting for a member to report its lag."""
    context = editor.context
    config = editor.context.config.group_streams
    report = editor.progress.offsets.get(member_id)
    if report is None:
        return True  # the member hasn't sent this coordinator a heartbeat yet
    if report.restored is None or report.ends is None:
        return False  # Kafka Streams before 4.4 doesn't report offsets
    if report.unknown_since_ms is None:
        return True

    due_ms = report.unknown_since_ms + context.setting(editor.id, config.task_offset_interval_ms)
    return context.now.mono_ms < due_ms + context.setting(editor.id, config.session_timeout_ms)
