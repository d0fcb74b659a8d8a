"""The `sticky` assignor, which spreads tasks evenly but favours members that hold a task's state."""

import heapq
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

from ottla.server.core.groups.tasks.task import NO_TASKS, TaskId, Tasks


class StreamsClient(NamedTuple):
    """A member, as the assignor sees it."""

    member_id: str
    process_id: str
    """The id of the process that the member runs in.

    Members in the same process share a state directory, so they are never assigned the same task.
    """
    tasks: Tasks = NO_TASKS
    """The member's current tasks."""


class Demand(NamedTuple):
    """The tasks that a topology needs to have assigned."""

    task_counts: Mapping[str, int]
    """Number of tasks by subtopology id."""
    stateful: frozenset[str]
    """The ids of the stateful subtopologies."""
    standby_replicas: int
    """Number of standby replicas per task."""

    def tasks(self, subtopologies: Iterable[str]) -> list[TaskId]:
        return [
            TaskId(subtopology, number)
            for subtopology in sorted(subtopologies)
            for number in range(self.task_counts[subtopology])
        ]


def assign(clients: Sequence[StreamsClient], demand: Demand) -> dict[str, Tasks]:
    """Compute the target assignments, keyed by member id."""
    assignment = _Assignment(clients)
    active = demand.tasks(demand.task_counts)
    assignment.add_active(active)
    if demand.standby_replicas:
        stateful = demand.tasks(demand.stateful & demand.task_counts.keys())
        assignment.add_standby(stateful, demand.standby_replicas)
    return {client.member_id: assignment.tasks_of(client.member_id) for client in clients}


class _Quota:
    """Caps each member's task count, so that no two members differ by more than one task."""

    def __init__(self, tasks: int, members: int) -> None:
        self._per_member, self._with_one_more = divmod(tasks, max(1, members))

    def allows_one_more(self, load: int) -> bool:
        return load < self._per_member or (load == self._per_member and self._with_one_more > 0)

    def count_task(self, load: int) -> None:
        """Record that a member has been given one more task. `load` is its previous task count."""
        self._with_one_more -= load == self._per_member


class _Assignment:
    """A target assignment under construction."""

    def __init__(self, clients: Sequence[StreamsClient]) -> None:
        self._process_of = {client.member_id: client.process_id for client in clients}
        self._members_of: dict[str, list[str]] = defaultdict(list)
        self._last_active: dict[TaskId, str] = {}
        self._last_standby: dict[TaskId, list[str]] = defaultdict(list)
        self._active: dict[str, set[TaskId]] = {client.member_id: set() for client in clients}
        self._standby: dict[str, set[TaskId]] = {client.member_id: set() for client in clients}
        self._tasks_of_process: dict[str, set[TaskId]] = defaultdict(set)

        for member_id, process_id, tasks in clients:
            self._members_of[process_id].append(member_id)
            self._last_active |= dict.fromkeys(tasks.active, member_id)
            for task in tasks.copied:
                self._last_standby[task].append(member_id)

    def tasks_of(self, member_id: str) -> Tasks:
        return Tasks(frozenset(self._active[member_id]), frozenset(self._standby[member_id]))

    def add_active(self, tasks: Sequence[TaskId]) -> None:
        """Assign the active tasks.

        Each task preferably goes to its current owner, then to a member that holds its state, and otherwise
        to the least loaded process.
        """
        quota = _Quota(len(tasks), len(self._active))
        unassigned = [
            task for task in tasks if not self._give([self._last_active.get(task)], task, self._active, quota)
        ]
        unassigned = [
            task for task in unassigned if not self._give(self._last_standby[task], task, self._active, quota)
        ]
        self._give_to_least_loaded(unassigned, self._active)

    def add_standby(self, tasks: Sequence[TaskId], replicas: int) -> None:
        """Assign standby tasks to processes that don't hold the task yet, while such processes remain."""
        unassigned = []
        total = sum(map(len, self._active.values())) + len(tasks) * replicas
        quota = _Quota(total, len(self._active))

        for task in tasks:
            for _ in range(replicas):
                previous_holders = [self._last_active.get(task), *self._last_standby[task]]
                if not self._give(previous_holders, task, self._standby, quota):
                    unassigned.append(task)

        self._give_to_least_loaded(unassigned, self._standby)

    def _give(
        self, candidates: Iterable[str | None], task: TaskId, role: Mapping[str, set[TaskId]], quota: _Quota
    ) -> bool:
        """Assign a task to the least loaded candidate, and return False if none qualifies.

        A candidate is skipped if its quota is full, or if its process already holds the task.
        """
        free = [
            (self._load(member_id), member_id)
            for member_id in candidates
            if member_id is not None
            and quota.allows_one_more(self._load(member_id))
            and task not in self._tasks_of_process[self._process_of[member_id]]
        ]

        if free:
            load, member_id = min(free)
            quota.count_task(load)
            self._add(member_id, task, role)
        return bool(free)

    def _give_to_least_loaded(self, tasks: Iterable[TaskId], role: Mapping[str, set[TaskId]]) -> None:
        """Assign each task to the process with the fewest tasks per member.

        Processes that already hold the task are skipped.
        """
        processes = [(self._process_load(process_id), process_id) for process_id in self._members_of]
        heapq.heapify(processes)

        for task in tasks:
            skipped = []
            while processes and task in self._tasks_of_process[processes[0][1]]:
                skipped.append(heapq.heappop(processes))

            if processes:
                _, process_id = processes[0]
                self._add(min(self._members_of[process_id], key=self._load), task, role)
                heapq.heapreplace(processes, (self._process_load(process_id), process_id))

            for skipped_process in skipped:
                heapq.heappush(processes, skipped_process)

    def _add(self, member_id: str, task: TaskId, role: Mapping[str, set[TaskId]]) -> None:
        role[member_id].add(task)
        self._tasks_of_process[self._process_of[member_id]].add(task)

    def _load(self, member_id: str) -> int:
        return len(self._active[member_id]) + len(self._standby[member_id])

    def _process_load(self, process_id: str) -> float:
        return len(self._tasks_of_process[process_id]) / len(self._members_of[process_id])
