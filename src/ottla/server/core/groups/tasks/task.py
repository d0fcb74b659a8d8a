"""Types that describe a member's tasks. There is one task for each partition of a subtopology."""

from collections.abc import Iterable, Mapping
from enum import IntEnum
from itertools import groupby
from operator import itemgetter
from typing import Final, NamedTuple


class TaskId(NamedTuple):
    """Identifies a task by its subtopology and partition."""

    subtopology: str
    partition: int


TaskIds = frozenset[TaskId]


class Tasks(NamedTuple):
    """A member's tasks, grouped by role."""

    active: TaskIds = frozenset()
    """Tasks that process records."""
    standby: TaskIds = frozenset()
    """Tasks that keep a copy of the state, so that the member can take over quickly."""
    warmup: TaskIds = frozenset()
    """Tasks whose state is being restored because the member is due to take them over."""

    def contains_any(self, other: "Tasks") -> bool:
        """Return whether any task appears in the same role in both `self` and `other`."""
        return any(own & others for own, others in zip(self, other, strict=True))

    @property
    def copied(self) -> TaskIds:
        """The standby and warm-up tasks, whose state the member replicates without running them."""
        return self.standby | self.warmup

    @property
    def is_empty(self) -> bool:
        return not any(self)


NO_TASKS: Final = Tasks()


class MemberState(IntEnum):
    """A member's reconciliation state. The values match those stored in Kafka's records."""

    STABLE = 1
    """The member owns all the tasks assigned to it in its current epoch."""
    UNREVOKED_TASKS = 2
    """The member must stop tasks before it moves to the next epoch."""
    UNRELEASED_TASKS = 3
    """The member is waiting for other members to release tasks, or for a warm-up to finish."""
    UNKNOWN = 127
    """An unrecognized state, from a record that was written by a newer version."""

    @classmethod
    def _missing_(cls, value: object) -> "MemberState":
        return cls.UNKNOWN


class TaskAssignment(NamedTuple):
    """A member's current tasks and its progress towards the target."""

    epoch: int = 0
    previous_epoch: int = 0
    state: MemberState = MemberState.STABLE
    assigned: Tasks = NO_TASKS
    revoking: Tasks = NO_TASKS
    """Tasks that the member has been asked to stop, but may still be running."""
    epochs: Mapping[TaskId, int] = {}  # never mutated
    """The member epoch in which each active task was assigned. Includes the tasks in `revoking`."""

    def is_reconciled(self, target_epoch: int) -> bool:
        """Return whether the member has fully converged on its target assignment."""
        return self.state is MemberState.STABLE and self.epoch == target_epoch


NOT_ASSIGNED: Final = TaskAssignment()


def by_subtopology(tasks: Iterable[TaskId]) -> list[tuple[str, list[int]]]:
    """Group the partitions by subtopology id. Both the ids and the partitions are sorted."""
    subtopologies = groupby(sorted(tasks), key=itemgetter(0))
    return [(name, [partition for _, partition in its_tasks]) for name, its_tasks in subtopologies]
