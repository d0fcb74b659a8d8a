"""A worker's role in a rebalance, in both standalone and distributed mode."""

import logging
from collections.abc import Sequence

from ottla.connect.core.assignment import Assignor, Plan, Share
from ottla.connect.core.status_state import State
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder.changes import now_ms
from ottla.connect.herder.supervisor import Supervisor
from ottla.connect.herder.worker_state import WorkerState

_log = logging.getLogger("ottla.connect")


class Rebalancing:
    """Reports this worker's tasks, computes the plan when it is the leader, and applies the plan."""

    def __init__(self, worker: WorkerState, supervisor: Supervisor, delay_ms: int) -> None:
        self._worker = worker
        self._supervisor = supervisor
        self._assignor = Assignor(worker.url, delay_ms)
        self._reported: tuple[TaskId, ...] = ()
        self._known_tasks: list[TaskId] = []
        """The tasks that existed at the last rebalance."""
        self._previous: Plan | None = None

    def report(self, member_id: str) -> Share:
        """Return this worker's share: the tasks that it is running, may start, or has yet to stop."""
        self._reported = tuple(sorted({*self._worker.assigned, *self._supervisor.tasks}))
        self._known_tasks = self._worker.configs.task_ids()
        return Share(member_id, self._worker.url, self._reported)

    async def make_plan(self, members: Sequence[Share]) -> Plan:
        """Compute the assignment, as the leader. Raises KafkaError."""
        await self._worker.logs.configs.read_to_end()
        await self._worker.logs.statuses.read_to_end()
        self._known_tasks = self._worker.configs.task_ids()
        return self._assignor.plan(
            members,
            self._known_tasks,
            previous=self._previous,
            has_stopped=self._has_stopped,
            now_ms=now_ms(),
        )

    def follow(self, plan: Plan, member_id: str, *, generation: int, is_leader: bool) -> None:
        worker = self._worker
        worker.assigned = next(share.tasks for share in plan.shares if share.member_id == member_id)
        worker.plan = self._previous = plan
        worker.generation = generation
        worker.is_leader = is_leader
        names = ", ".join(map(str, worker.assigned))
        _log.info("Joined group at generation %d and got assignment: [%s]", generation, names)
        worker.changes.notify()

    def give_up(self) -> None:
        """Unassign all tasks and resign as leader, because other workers may take over."""
        self._worker.plan = None
        self._worker.assigned = ()
        self._worker.is_leader = False
        self._worker.changes.notify()

    def is_due(self) -> bool:
        """Return whether this worker needs a rebalance."""
        worker = self._worker
        deadline_ms = self.deadline_ms
        staying = {task for task, supervised in self._supervisor.tasks.items() if supervised.must_stay}
        stopping = set(self._reported) - set(worker.assigned) - staying
        return (
            worker.plan is None
            or (bool(stopping) and stopping.isdisjoint(self._supervisor.tasks))
            or worker.configs.task_ids() != self._known_tasks
            or (deadline_ms is not None and deadline_ms <= now_ms())
        )

    @property
    def deadline_ms(self) -> int | None:
        """When a crashed worker's tasks are due to be reassigned."""
        return self._assignor.deadline_ms if self._worker.is_leader else None

    def _has_stopped(self, task: TaskId) -> bool:
        status = self._worker.statuses.statuses.get(task)
        return status is None or status.state is State.UNASSIGNED


class StandaloneGroup:
    """Stands in for the group in standalone mode, where the only worker is always the leader."""

    def __init__(self, worker: WorkerState, rebalancing: Rebalancing) -> None:
        self._worker = worker
        self._rebalancing = rebalancing

    async def run(self) -> None:
        while True:
            plan = await self._rebalancing.make_plan([self._rebalancing.report("")])
            self._rebalancing.follow(plan, "", generation=self._worker.generation + 1, is_leader=True)
            await self._worker.changes.until(self._rebalancing.is_due)

    async def leave(self) -> None:
        pass
