"""Reconciles the stored statuses with the state of this worker.

Each worker writes the statuses of its own tasks. The leader writes the statuses of connectors and of
unassigned tasks, and deletes obsolete statuses. If a late write overwrites a status, the responsible worker
writes the correct status again.
"""

import asyncio
import logging

from ottla.client.runtime.ports import wall_ms
from ottla.connect.core.entries import Entry
from ottla.connect.core.status_state import (
    ReportedStatus,
    State,
    Subject,
    status_entry,
    topic_entry,
    topic_removal_entry,
)
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder.leader import Leader
from ottla.connect.herder.supervisor import Supervisor
from ottla.connect.herder.worker_state import WorkerState
from ottla.protocol.errors import KafkaError

_PAUSE_S = 0.02
"""The delay between writes, which limits the traffic while two workers briefly disagree."""
_RETRY_S = 1.0
_REPEATS_MAX = 50
"""After rewriting one status this many times, assume that another group is writing to the same topic."""
_log = logging.getLogger("ottla.connect")


class StatusWriter:
    """Writes the statuses that differ from the stored ones.

    Because only differences are written, nothing queues up during an outage.
    """

    def __init__(self, worker: WorkerState, supervisor: Supervisor, leader: Leader) -> None:
        self._worker = worker
        self._supervisor = supervisor
        self._leader = leader
        self._repeats: dict[bytes, tuple[bytes, int]] = {}
        """For each key, the last value that this worker wrote, and how many times in a row it wrote that
        value."""

    async def run(self) -> None:
        while True:
            await self._worker.changes.until(self._entries)
            try:
                await self._write()
            except KafkaError as error:
                _log.warning("Failed to write status update: %s", error)
                await asyncio.sleep(_RETRY_S)
            await asyncio.sleep(_PAUSE_S)

    async def write_stopped(self, tasks: tuple[TaskId, ...], connectors: tuple[str, ...]) -> None:
        """Mark tasks and connectors as unassigned, so that other workers take them over without delay."""
        stored = self._worker.statuses.statuses
        subjects = list[Subject]((*tasks, *connectors))
        entries = [
            self._entry(subject, _unassigned(stored[subject])) for subject in subjects if subject in stored
        ]
        await self._worker.logs.statuses.append(entries)

    async def _write(self) -> None:
        entries = self._entries()
        await self._worker.logs.statuses.append(entries)

        for task, supervised in self._supervisor.tasks.items():
            supervised.new_topics -= self._worker.statuses.topics.get(task.connector, set())

        if (repeats := max(map(self._count, entries), default=0)) >= _REPEATS_MAX:
            if repeats % _REPEATS_MAX == 0:
                _log.error(
                    "Workers with another group.id seem to use the same topics, so connectors run twice. "
                    "Give each group its own three topics."
                )
            await asyncio.sleep(_RETRY_S)

    def _count(self, entry: Entry) -> int:
        key, value = entry
        last, count = self._repeats.pop(key, (None, 0))
        if value is None:
            return 0
        self._repeats[key] = value, count + 1 if value == last else 1
        return self._repeats[key][1]

    def _entries(self) -> list[Entry]:
        worker = self._worker
        stored = self._worker.statuses
        own = {task: self._supervisor.tasks.get(task) for task in worker.assigned}
        running = {
            task: status for task, status in own.items() if status and task in self._known(task.connector)
        }

        wanted = self._leader_statuses() if worker.is_leader else {}
        wanted.update(
            (task, supervised.status) for task, supervised in running.items() if supervised.status is not None
        )
        entries = [self._entry(*item) for item in wanted.items() if stored.statuses.get(item[0]) != item[1]]

        for task, supervised in running.items():
            new = supervised.new_topics - stored.topics.get(task.connector, set())
            entries += [topic_entry(topic, task, wall_ms()) for topic in sorted(new)]

        for name in (
            sorted(stored.topics.keys() - worker.configs.connectors.keys()) if worker.is_leader else ()
        ):
            entries += [topic_removal_entry(topic, name) for topic in sorted(stored.topics[name])]
        return entries

    def _known(self, connector: str) -> list[TaskId]:
        return self._worker.configs.task_ids(connector)

    def _leader_statuses(self) -> dict[Subject, ReportedStatus | None]:
        configs = self._worker.configs
        plan = self._worker.plan
        assert plan is not None, "a leader is a member"
        existing = {*configs.connectors, *configs.task_ids()}
        held = {*plan.stopping, *(task for share in plan.shares for task in share.tasks)}

        wanted: dict[Subject, ReportedStatus | None] = {}
        for subject, status in self._worker.statuses.statuses.items():
            if subject not in existing:
                wanted[subject] = None
            elif isinstance(subject, TaskId) and subject not in held:
                wanted[subject] = _unassigned(status)

        led = self._leader.connectors.items()
        wanted.update(
            (name, connector.status) for name, connector in led if connector.status and name in existing
        )
        return wanted

    def _entry(self, subject: Subject, status: ReportedStatus | None) -> Entry:
        return status_entry(subject, status, self._worker.generation)


def _unassigned(status: ReportedStatus) -> ReportedStatus:
    return status._replace(state=State.UNASSIGNED, trace=None)
