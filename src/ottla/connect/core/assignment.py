"""Distributes tasks among the workers while moving as few as possible (KIP-415).

Moving a task takes two rebalances, so that it never runs in two places at once. Suppose worker A has four
tasks when B joins. The first plan leaves A with two tasks and gives B none. A stops the other two and
rejoins, and the second plan assigns them to B.

A crashed worker's tasks are only reassigned after a delay, because the worker often comes back.
"""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from ottla.connect.core.task_spec import TaskId


class Share(NamedTuple):
    """A worker and its assigned tasks."""

    member_id: str
    url: str
    """The URL of the worker's REST API, which identifies the worker across restarts."""
    tasks: tuple[TaskId, ...]


class Plan(NamedTuple):
    """The result of a rebalance. Each worker receives the whole plan."""

    leader_url: str
    shares: tuple[Share, ...]
    waiting: tuple[Share, ...] = ()
    """Crashed workers and their tasks, which don't run until the worker comes back or the delay expires."""
    stopping: tuple[TaskId, ...] = ()
    """Tasks that were revoked, and that their current worker must stop."""

    def owner_of(self, task: TaskId) -> Share | None:
        return next((share for share in self.shares if task in share.tasks), None)

    def has_tasks_of(self, connector: str) -> bool:
        """Return whether any of the connector's tasks may still be running."""
        running = (*self.stopping, *(task for share in self.shares for task in share.tasks))
        return any(task.connector == connector for task in running)


class Assignor:
    """Computes task assignments on behalf of the group's leader."""

    def __init__(self, url: str, delay_ms: int) -> None:
        """Create an assignor. `delay_ms` is the value of `scheduled.rebalance.max.delay.ms`."""
        self._url = url
        self._delay_ms = delay_ms
        self._waits_until_ms: dict[str, int] = {}
        """The time at which each crashed worker's tasks will be reassigned, by member id."""

    @property
    def deadline_ms(self) -> int | None:
        """The time of the next scheduled rebalance, which reassigns a crashed worker's tasks."""
        return min(self._waits_until_ms.values(), default=None)

    def plan(
        self,
        members: Sequence[Share],
        tasks: Sequence[TaskId],
        *,
        previous: Plan | None,
        has_stopped: Callable[[TaskId], bool],
        now_ms: int,
    ) -> Plan:
        """Compute the next assignment.

        Args:
            members: The group's workers, each with the tasks that it currently holds.
            tasks: The tasks to assign, across all connectors.
            has_stopped: Returns whether a task's previous worker has reported that the task has stopped.
        """
        held = Counter(task for member in members for task in member.tasks)
        free = dict.fromkeys(task for task in tasks if task not in held)
        kept = {task for task in tasks if held[task] == 1}
        lists = {member.member_id: [task for task in member.tasks if task in kept] for member in members}
        by_url = {member.url: member.member_id for member in members}

        # If a departed member's worker has rejoined, give the tasks back to that worker. If the worker
        # crashed, hold the tasks for it.
        waiting = []
        for share in () if previous is None else (*previous.shares, *previous.waiting):
            orphans = () if share.member_id in lists else tuple(task for task in share.tasks if task in free)
            if share.url in by_url:
                lists[by_url[share.url]] += orphans
            elif self._should_wait_for(share._replace(tasks=orphans), has_stopped, now_ms):
                waiting.append(share._replace(tasks=orphans))
            else:
                continue
            for task in orphans:
                del free[task]
        self._waits_until_ms = {share.member_id: self._waits_until_ms[share.member_id] for share in waiting}

        _balance(list(lists.values()), free, held)
        shares = tuple(member._replace(tasks=tuple(sorted(lists[member.member_id]))) for member in members)
        assigned = {task for share in shares for task in share.tasks}
        return Plan(self._url, shares, tuple(waiting), tuple(sorted(held.keys() - assigned)))

    def _should_wait_for(self, absent: Share, has_stopped: Callable[[TaskId], bool], now_ms: int) -> bool:
        if absent.member_id not in self._waits_until_ms:
            has_crashed = not all(map(has_stopped, absent.tasks))
            self._waits_until_ms[absent.member_id] = now_ms + self._delay_ms * has_crashed
        return bool(absent.tasks) and now_ms < self._waits_until_ms[absent.member_id]


def _balance(lists: list[list[TaskId]], free: Iterable[TaskId], held: Counter[TaskId]) -> None:
    """Assign the free tasks to the least loaded workers, and balance the lists.

    If a task has to move while a worker still holds it, the task is revoked in this round and assigned in the
    next.
    """
    for task in free:
        min(lists, key=len).append(task)

    moved = set()
    while len(longest := max(lists, key=len)) > len(shortest := min(lists, key=len)) + 1:
        shortest.append(task := longest.pop())
        if task in held:
            moved.add(task)

    for tasks in lists:
        tasks[:] = [task for task in tasks if task not in moved]
