"""The group leader's duties: writing task configurations, and fencing earlier tasks."""

import asyncio
import logging

from ottla.client import Admin
from ottla.client.runtime.background import Background
from ottla.connect.api.errors import ConnectError, as_connect_error, explain
from ottla.connect.config.worker_config import DistributedConfig
from ottla.connect.core.config_state import Fencing, Properties, TargetState, fencing_entry, task_entries
from ottla.connect.core.status_state import ReportedStatus, State
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder import jobs
from ottla.connect.herder.worker_state import WorkerState
from ottla.connect.tasks.clients import transactional_id
from ottla.protocol.errors import KafkaError

_STATES = {
    TargetState.STARTED: State.RUNNING,
    TargetState.PAUSED: State.PAUSED,
    TargetState.STOPPED: State.STOPPED,
}
_KAFKA_RETRY_S = 1.0
_RELOAD_TIMEOUT_S = 10.0
_log = logging.getLogger("ottla.connect")


class ConnectorReconciler:
    """Keeps one connector's tasks in sync with its configuration."""

    def __init__(self, name: str, worker: WorkerState) -> None:
        self._name = name
        self._worker = worker
        self.status: ReportedStatus | None = None
        self._restarts = 0
        self._tasks_revision: int | None = None
        """The revision of the task set that this leader last checked or wrote."""
        self._digest = b""
        """The digest of the `Split` that the running tasks were started with."""
        self._reloads = False

    def restart(self) -> None:
        self._restarts += 1
        self._set(State.RESTARTING)

    async def lead(self) -> None:
        """Manage the connector until it is deleted, or until this worker is no longer the leader."""
        failures = 0
        while (inputs := self._inputs()) is not None:
            work = asyncio.create_task(self._update())
            work.add_done_callback(lambda _: self._worker.changes.notify())
            try:
                await self._worker.changes.until(lambda: work.done() or self._inputs() != inputs)  # noqa: B023
                if not work.done():
                    continue
                with as_connect_error():
                    pause_s = work.result()
                    failures = 0
                self._set(_STATES[self._worker.configs.target(self._name)])
            except (ConnectError, KafkaError) as error:
                failures += 1
                pause_s = self._worker.backoff_s(failures)
                if pause_s is None and isinstance(error, KafkaError):
                    pause_s = _KAFKA_RETRY_S
                _log.error("Connector %s has failed: %s", self._name, error)
                self._set(State.FAILED, str(error))
                self._tasks_revision = self._stored_revision()
            finally:
                work.cancel()
                await asyncio.wait([work])

            await self._wait(inputs, pause_s)

    async def _wait(self, inputs: object, pause_s: float | None) -> None:
        """Wait until the delay expires, or until the connector, its tasks or its variables change."""

        def is_outdated() -> bool:
            return self._inputs() != inputs or self._stored_revision() != self._tasks_revision

        interval_s = self._worker.config.config_reload_interval_ms / 1000
        while self._reloads and (pause_s is None or pause_s > interval_s):
            await self._worker.changes.until(is_outdated, interval_s)
            if is_outdated() or await self._has_new_values():
                return
            pause_s = pause_s and pause_s - interval_s
        await self._worker.changes.until(is_outdated, pause_s)

    async def _has_new_values(self) -> bool:
        properties, _ = self._worker.configs.connectors[self._name]
        try:
            async with asyncio.timeout(_RELOAD_TIMEOUT_S):
                return await self._worker.host.call(jobs.has_new_values, properties, self._digest)
        except (ConnectError, TimeoutError) as error:
            _log.warning("Connector %s can't reload its variables: %s", self._name, explain(error))
            return False

    def _inputs(self) -> object | None:
        configs = self._worker.configs
        if not self._worker.is_leader or self._name not in configs.connectors:
            return None
        return configs.connectors[self._name], configs.target(self._name), self._restarts

    def _stored_revision(self) -> int | None:
        stored = self._worker.configs.task_sets.get(self._name)
        return None if stored is None else stored.revision

    async def _update(self) -> float | None:
        """Store the connector's task configurations, and return the seconds until the next update."""
        configs = self._worker.configs
        name = self._name
        (properties, revision) = configs.connectors[name]
        target = configs.target(name)

        split = await self._split(properties) if target is TargetState.STARTED else jobs.Split((), None)
        if target is not TargetState.STARTED:
            await self._worker.changes.until(lambda: self._worker.has_searched([name]))
        elif self._worker.connector_class(name) is None:
            await self._worker.plugins.learn(self._worker.class_name(name))

        self._reloads = split.reloads
        self._digest = self._digest or split.digest
        is_restarting = self.status is not None and self.status.state is State.RESTARTING
        needs_new_values = (split.reloads or is_restarting) and split.digest not in (b"", self._digest)
        if target is not TargetState.PAUSED and (
            needs_new_values or not configs.has_tasks(name, split.tasks)
        ):
            _log.info("Connector %s has %d tasks", name, len(split.tasks))
            *tasks, commit = task_entries(name, split.tasks, revision)
            await self._worker.logs.configs.append(tasks)
            await self._worker.logs.configs.append([commit])
            if (stored := configs.task_sets.get(name)) is None or stored.tasks != split.tasks:
                return 0  # a former leader's writes interfered, so retry immediately
            self._digest = split.digest

        self._tasks_revision = self._stored_revision()
        if self._worker.needs_fencing(name):
            await self._fence(properties)
        return None if split.again_ms is None else split.again_ms / 1000

    async def _split(self, properties: Properties) -> jobs.Split:
        timeout_s = self._worker.config.task_stuck_timeout_ms / 1000
        try:
            async with asyncio.timeout(timeout_s):
                return await self._worker.host.call(jobs.split, properties)
        except TimeoutError:
            raise ConnectError(f"The connector did not generate its tasks within {timeout_s:g} s.") from None

    async def _fence(self, properties: Properties) -> None:
        """Abort earlier tasks' transactions, then allow the current tasks to start (KIP-618)."""
        worker = self._worker
        name = self._name
        assert isinstance(worker.config, DistributedConfig), "exactly-once needs a distributed worker"
        tasks = worker.configs.task_sets[name]
        earlier = worker.configs.fencings.get(name, Fencing())

        if earlier.task_count:
            clients = await worker.host.call(jobs.find_clients, properties)
            async with Admin(**clients.settings) as admin:
                for task in range(earlier.task_count):
                    await admin.fence_producer(transactional_id(worker.config.group_id, TaskId(name, task)))
        await worker.logs.configs.append([fencing_entry(name, tasks)])

    def _set(self, state: State, trace: str | None = None) -> None:
        self.status = self._worker.status(self._name, state, trace)
        self._worker.changes.notify()


class Leader:
    """Manages all connectors while this worker is the leader."""

    def __init__(self, worker: WorkerState, background: Background) -> None:
        self._worker = worker
        self._background = background
        self.connectors: dict[str, ConnectorReconciler] = {}

    async def run(self) -> None:
        while True:
            await self._worker.changes.until(self._new_connectors)
            for name in self._new_connectors():
                self.connectors[name] = ConnectorReconciler(name, self._worker)
                self._background.start(self._lead(name))

    def _new_connectors(self) -> list[str]:
        names = self._worker.configs.connectors if self._worker.is_leader else ()
        return [name for name in names if name not in self.connectors]

    async def _lead(self, name: str) -> None:
        await self.connectors[name].lead()
        del self.connectors[name]
        self._worker.changes.notify()
