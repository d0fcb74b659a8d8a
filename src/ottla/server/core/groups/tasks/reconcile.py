"""Moves a member towards its target tasks, like `CurrentAssignmentBuilder` for streams groups.

A member starts a task only after the previous owner has stopped it. Two members in the same process never
hold the same task, in any role, because they would share its state directory.
"""

from collections.abc import Callable

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.groups.tasks.task import MemberState, TaskAssignment, TaskId, Tasks


def reconcile(
    current: TaskAssignment,
    target_epoch: int,
    target: Tasks,
    owned: Tasks | None,
    is_taken: Callable[[TaskId, bool], bool],
) -> TaskAssignment:
    """Compute a member's next assignment.

    `owned` is the set of tasks that the member is running, or None if it didn't report them.
    `is_taken(task, is_active)` must return whether the member has to wait for another member before starting
    the task.

    Raises:
        ApiError: If the member has to rejoin.
    """
    epoch = current.epoch
    match current.state:
        case MemberState.STABLE if epoch == target_epoch and current.assigned == target:
            return current
        case MemberState.UNREVOKED_TASKS:
            if _may_run(current.revoking, owned):
                return current
            epoch += 1
        case MemberState.UNKNOWN:
            if owned is None or not owned.is_empty:
                raise ApiError(
                    ErrorCode.FENCED_MEMBER_EPOCH,
                    "The streams group member is in a unknown state. The member must abandon all its tasks "
                    "and rejoin.",
                )
            epoch = target_epoch

    return _next_assignment(current, epoch, target_epoch, target, owned, is_taken)


def _may_run(tasks: Tasks, owned: Tasks | None) -> bool:
    """Return whether the member might still be running any of `tasks`."""
    return not tasks.is_empty and (owned is None or owned.contains_any(tasks))


def _next_assignment(
    current: TaskAssignment,
    epoch: int,
    target_epoch: int,
    target: Tasks,
    owned: Tasks | None,
    is_taken: Callable[[TaskId, bool], bool],
) -> TaskAssignment:
    """Revoke the tasks outside `target`, and assign new tasks once the revoked ones have stopped."""
    before = current.assigned
    missing = Tasks(*(wanted - has for wanted, has in zip(target, before, strict=True)))
    free = Tasks(
        *(
            frozenset([task for task in tasks if not is_taken(task, is_active)])
            for tasks, is_active in zip(missing, (True, False, False), strict=True)
        )
    )

    # A member that already holds a task's state can switch the task's role immediately.
    standby = (before.standby & target.standby) | (free.standby & (before.active | before.warmup))
    warmup = (before.warmup & target.warmup) | (free.warmup & before.standby)
    revoking = Tasks(
        before.active - target.active,
        before.standby - target.standby - target.active - warmup,
        before.warmup - target.warmup - target.active - standby,
    )

    has_to_revoke = _may_run(revoking, owned)
    starting = frozenset[TaskId]() if has_to_revoke else free.active
    kept = Tasks(
        before.active & target.active,
        standby | ((before.standby & target.active) - starting),
        warmup | ((before.warmup & target.active) - starting),
    )

    if has_to_revoke:
        epochs = {task: current.epochs[task] for task in kept.active | revoking.active}
        return TaskAssignment(epoch, current.epoch, MemberState.UNREVOKED_TASKS, kept, revoking, epochs)

    assigned = Tasks(*(has | new for has, new in zip(kept, free, strict=True)))
    state = MemberState.STABLE if free == missing else MemberState.UNRELEASED_TASKS
    epochs = {task: current.epochs[task] if task in kept.active else target_epoch for task in assigned.active}
    return TaskAssignment(target_epoch, current.epoch, state, assigned, epochs=epochs)
