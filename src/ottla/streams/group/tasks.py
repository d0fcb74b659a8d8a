"""The tasks that the coordinator assigns to a member."""

from collections.abc import Iterable
from itertools import groupby
from operator import itemgetter
from typing import Any, Final, NamedTuple

from ottla.protocol.wire.messages.streams_group_heartbeat_request import TaskIds


class TaskId(NamedTuple):
    """Identifies a task by its sub-topology and partition."""

    subtopology: int
    partition: int

    def __str__(self) -> str:
        return f"{self.subtopology}_{self.partition}"


class Tasks(NamedTuple):
    """A member's tasks, grouped by role."""

    active: frozenset[TaskId] = frozenset()
    """Tasks that process records."""
    standby: frozenset[TaskId] = frozenset()
    """Tasks that other members own. This member keeps a copy of their state so that it can take over
    quickly."""
    warmup: frozenset[TaskId] = frozenset()
    """Tasks that are about to move to this member, which is copying their state in preparation."""

    @property
    def copied(self) -> frozenset[TaskId]:
        """The standby and warm-up tasks, whose state this member copies from other members."""
        return self.standby | self.warmup


class HostInfo(NamedTuple):
    """Where a process serves interactive queries."""

    host: str
    port: int


class ChangelogProgress(NamedTuple):
    """How far a task has read its changelogs. Both fields are sums of offsets."""

    offset: int | None
    """The sum of the restored changelog offsets, or None for a task that is already running."""
    end: int

    def is_within(self, lag: int) -> bool:
        """Return whether the task is at most `lag` offsets behind the end of its changelogs.

        A running task has no `offset`, and is treated as if it had restored nothing.
        """
        return self.end - (self.offset or 0) <= lag


NO_TASKS: Final = Tasks()


def read_tasks(tasks: Iterable[Any]) -> frozenset[TaskId]:
    """Parse the task ids in a heartbeat response."""
    return frozenset(
        TaskId(int(ids.subtopology_id), partition) for ids in tasks for partition in ids.partitions
    )


def write_tasks(tasks: Iterable[TaskId]) -> list[TaskIds]:
    """Convert tasks to the format used in a heartbeat request."""
    by_subtopology = groupby(sorted(tasks), key=itemgetter(0))
    return [
        TaskIds(subtopology_id=str(id_), partitions=[task.partition for task in group])
        for id_, group in by_subtopology
    ]
