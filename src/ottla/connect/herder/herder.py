"""The herder, which starts and stops a worker's components and handles operators' requests.

Requests only append to the configuration log. The other components reconcile the actual state with that log:
`leader.py` handles task configurations, `rebalancing.py` task assignment, `supervisor.py` task processes, and
`status_writer.py` statuses.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import partial
from typing import Final

from ottla.client import Admin
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.restored_cluster import ClusterRestored
from ottla.client.runtime.background import Background
from ottla.connect.api.confirmation import ConfirmedOffset
from ottla.connect.api.snapshot_source import SnapshotRequest
from ottla.connect.config.worker_config import DistributedConfig, WorkerConfig
from ottla.connect.core import config_state
from ottla.connect.core.assignment import Plan
from ottla.connect.core.config_state import LoggerLevel, Properties, Restart, TargetState
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.core.status_state import ReportedStatus, State, Subject, topic_removal_entry
from ottla.connect.core.task_spec import TaskId
from ottla.connect.herder import restored_offsets
from ottla.connect.herder.changes import now_ms
from ottla.connect.herder.connector_offsets import ConnectorOffsets
from ottla.connect.herder.errors import AlreadyExists, BadRequest, NotFound, OtherWorker, Unavailable
from ottla.connect.herder.group_member import GroupMember
from ottla.connect.herder.leader import Leader
from ottla.connect.herder.loggers import LEVELS, Loggers
from ottla.connect.herder.rebalancing import Rebalancing, StandaloneGroup
from ottla.connect.herder.source_offsets import SourceOffsets, TaskOffsets
from ottla.connect.herder.status_writer import StatusWriter
from ottla.connect.herder.supervisor import Supervisor
from ottla.connect.herder.worker_state import WorkerState
from ottla.connect.hosts.host import Host
from ottla.connect.storage.file_log import FileLog
from ottla.connect.storage.logs import create_logs
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.uuid import is_restored

_REBALANCE_S: Final = 15
"""How long a request waits for the worker to join its group."""
_LEAVE_TIMEOUT_S: Final = 5
_CONNECT_TIMEOUT_MS = 60_000
_RETRY_S = 1
_CLUSTER_CHECK_S: Final = 5
_log = logging.getLogger("ottla.connect")


class Herder:
    """Coordinates one worker, and handles the requests from its REST API.

    Requests raise the exceptions in `errors.py`, or KafkaError during a broker outage. `state` reflects the
    connectors and statuses that this worker has read so far; call `refresh` to catch up.
    """

    def __init__(self, config: WorkerConfig, host: Host) -> None:
        """Create a herder without starting it. Raises ConfigException."""
        self.state = state = WorkerState(config=config, host=host, logs=create_logs(config))
        self.loggers = Loggers(host)
        self.cluster_id: str | None = None
        self.is_started = False
        """Whether the worker has finished its initial read of the logs."""
        self.failure: asyncio.Future[Exception] = asyncio.get_running_loop().create_future()
        """Resolves to the fatal error that forces the worker to exit."""
        self._background = Background(self._on_error)
        self._writing = asyncio.Lock()
        self._sources = SourceOffsets(state)
        self._offsets = ConnectorOffsets(state, self._sources)
        self.supervisor = Supervisor(state, partial(TaskOffsets, self._sources, state), self._background)
        self._leader = Leader(state, self._background)

    @asynccontextmanager
    async def running(self, url: str) -> AsyncIterator[None]:
        """Read the logs, join the group and run tasks. On exit, stop the tasks and leave the group.

        `url` is the REST API address that is advertised to other workers. Raises ConnectError or KafkaError.
        """
        state = self.state
        state.url = url
        async with AsyncExitStack() as stack:
            admin = await self._connect(stack)
            self.cluster_id = cluster_of(admin).view.cluster_id

            await stack.enter_async_context(self._sources.reading())
            if isinstance(state.logs.offsets, FileLog):
                state.logs.offsets.bind_to_cluster(self.cluster_id or "")
            await stack.enter_async_context(state.logs.statuses.reading(self._apply_status))
            await stack.enter_async_context(state.logs.configs.reading(self._apply_config))

            stack.push_async_callback(state.plugins.close)
            stack.push_async_callback(self._background.stop)
            await stack.enter_async_context(self._member(admin))
            self.is_started = True
            yield

    async def _connect(self, stack: AsyncExitStack) -> Admin:
        """Connect to the cluster, retrying in case the brokers are still starting."""
        deadline_ms = now_ms() + _CONNECT_TIMEOUT_MS
        while True:
            try:
                return await stack.enter_async_context(Admin(**self.state.config.client))
            except ApiError as error:
                if error.code is not ErrorCode.NETWORK_EXCEPTION or now_ms() >= deadline_ms:
                    raise
                _log.warning("%s Trying again.", error)
            await asyncio.sleep(_RETRY_S)

    @asynccontextmanager
    async def _member(self, admin: Admin) -> AsyncIterator[None]:
        state = self.state
        config = self.state.config
        delay_ms = config.scheduled_rebalance_max_delay_ms if isinstance(config, DistributedConfig) else 0
        rebalancing = Rebalancing(state, self.supervisor, delay_ms)
        group: GroupMember | StandaloneGroup = StandaloneGroup(state, rebalancing)
        if isinstance(config, DistributedConfig):
            group = GroupMember(config, cluster_of(admin), state, rebalancing)

        writer = StatusWriter(state, self.supervisor, self._leader)
        membership = self._background.start(group.run())
        for reconciler in (self.supervisor, self._leader, writer, self._sources):
            self._background.start(reconciler.run())
        self._background.start(_fail_after_restore(admin))

        try:
            yield
        finally:
            tasks = state.assigned
            connectors = tuple(self._leader.connectors)
            membership.cancel()
            state.is_shutting_down = True
            rebalancing.give_up()
            await state.changes.until(lambda: not self.supervisor.tasks)

            with suppress(TimeoutError, KafkaError):  # on failure, the group session simply expires
                async with asyncio.timeout(_LEAVE_TIMEOUT_S):
                    await writer.write_stopped(tasks, connectors)
                    await group.leave()

    # --- requests that any worker can handle -----------------------------------------------------

    async def refresh(self) -> None:
        """Catch up with all configuration changes that any worker has acknowledged so far."""
        await self.state.logs.configs.read_to_end()

    def properties_of(self, name: str) -> Properties:
        if name not in self.state.configs.connectors:
            raise NotFound(f"Connector {name} not found")
        return self.state.configs.connectors[name].properties

    async def set_target(self, name: str, target: TargetState) -> None:
        """Pause, stop or resume a connector. Its tasks change state asynchronously."""
        async with self._writing:
            await self.refresh()
            if name not in self.state.configs.connectors:
                raise NotFound(f"Unknown connector {name}")
            await self.state.logs.configs.append([config_state.target_entry(name, target)])

    async def restart(self, request: Restart) -> list[Subject]:
        """Restart a connector, and its tasks if requested.

        Returns the connector and tasks that will be restarted.
        """
        await self.refresh()
        if request.connector not in self.state.configs.connectors:
            raise NotFound(f"Unknown connector: {request.connector}")

        statuses = self.state.statuses.statuses
        restarting = [
            subject for subject in self._subjects(request) if _should_restart(request, statuses.get(subject))
        ]
        await self.state.logs.configs.append([config_state.request_entry(request)])
        return restarting

    async def read_offsets(self, name: str) -> list[SourceOffset]:
        await self.refresh()
        return await self._offsets.read(name, self.properties_of(name))

    async def committed_lag(self, name: str) -> int | None:
        return await self._offsets.lag(self.properties_of(name))

    async def request_snapshot(self, name: str, request: SnapshotRequest) -> None:
        """Store a snapshot request, and restart the source's task to apply it.

        Can raise ConnectError in addition to the usual errors.
        """
        await self.refresh()
        await self._offsets.store_request(name, self.properties_of(name), request)
        await self.restart(Restart(name, include_tasks=True))

    async def confirm_offsets(self, name: str) -> list[ConfirmedOffset]:
        """Confirm the offsets in a sink's target, and restart the sink's tasks.

        Can raise ConnectError in addition to the usual errors.
        """
        await self.refresh()
        properties = self.properties_of(name)
        if not is_restored(self.cluster_id):
            raise BadRequest(f"The cluster {self.cluster_id} was not restored from a backup.")
        if confirmed := await self.state.host.call(restored_offsets.confirm_offsets, properties):
            await self.restart(Restart(name, include_tasks=True))
        return confirmed

    async def reset_topics(self, name: str) -> None:
        """Forget which topics a connector has used."""
        await self.state.logs.statuses.read_to_end()
        topics = sorted(self.state.statuses.topics.get(name, ()))
        await self.state.logs.statuses.append([topic_removal_entry(topic, name) for topic in topics])

    async def set_cluster_log_level(self, request: LoggerLevel) -> None:
        await self.state.logs.configs.append([config_state.request_entry(request)])

    # --- requests that raise OtherWorker ---------------------------------------------------------

    async def check_leader(self) -> None:
        """Raise OtherWorker unless this worker is the leader."""
        plan = await self._plan()
        if not self.state.is_leader:
            raise OtherWorker(plan.leader_url)

    async def put_connector(
        self, name: str, properties: Properties, *, may_replace: bool, target: TargetState | None = None
    ) -> bool:
        """Store an already validated configuration, and return whether the connector is new."""
        async with self._leading():
            is_new = name not in self.state.configs.connectors
            if not (is_new or may_replace):
                raise AlreadyExists(f"Connector {name} already exists")
            if is_new and target is None and self.state.configs.target(name) is not TargetState.STARTED:
                target = TargetState.STARTED  # overwrite the target state left by a failed creation

            # Write the target state before the configuration, so that a connector created in the paused state
            # never runs.
            entries = [config_state.target_entry(name, target)] if target is not None else []
            if is_new or self.properties_of(name) != properties:
                entries.append(config_state.connector_entry(name, properties))
            else:  # as in Kafka, restart the connector but leave its tasks running
                entries.append(config_state.request_entry(Restart(name)))
            await self.state.logs.configs.append(entries)
            return is_new

    async def delete_connector(self, name: str) -> None:
        """Delete a connector. As in Kafka, its offsets are kept."""
        async with self._leading():
            self.properties_of(name)
            await self.state.logs.configs.append(config_state.removal_entries(name))

    async def change_offsets(self, name: str, offsets: Sequence[SourceOffset] | None) -> None:
        """Set a stopped connector's offsets.

        If `offsets` is None, delete all offsets. Can raise ConnectError in addition to the usual errors.
        """
        await self.check_leader()
        await self.refresh()
        await self._offsets.change(name, self.properties_of(name), offsets)

    async def restart_task(self, task: TaskId) -> None:
        await self.refresh()
        if task.connector not in self.state.configs.connectors:
            raise NotFound(f"Unknown connector: {task.connector}")
        if task not in self.state.configs.task_ids(task.connector):
            raise NotFound(f"Unknown task: {task}")

        owner = (await self._plan()).owner_of(task)
        if task in self.state.assigned and task in self.supervisor.tasks:
            self.supervisor.tasks[task].restart()
        elif owner is None or task in self.state.assigned:
            raise Unavailable(f"Task {task} has no worker, because a rebalance is expected. Try again.")
        else:
            raise OtherWorker(owner.url)

    @asynccontextmanager
    async def _leading(self) -> AsyncIterator[None]:
        await self.check_leader()
        async with self._writing:
            await self.refresh()
            yield

    async def _plan(self) -> Plan:
        await self.state.changes.until(lambda: self.state.plan, _REBALANCE_S)
        if self.state.plan is None:
            raise Unavailable("The worker is not a member of its group. Check its connection to the brokers.")
        return self.state.plan

    # --- records ---------------------------------------------------------------------------------

    def _apply_status(self, _: int, key: bytes, value: bytes | None) -> None:
        self.state.statuses.apply(key, value)
        self.state.changes.notify()

    def _apply_config(self, offset: int, key: bytes, value: bytes | None) -> None:
        match self.state.configs.apply(offset, key, value):
            case Restart() as request if self.is_started:
                self._restart_here(request)
            case LoggerLevel(logger, level) if self.is_started and level in LEVELS:
                self.loggers.set(logger, level)
        self.state.changes.notify()

    def _restart_here(self, request: Restart) -> None:
        for subject in self._subjects(request):
            tasks = self.supervisor.tasks
            connectors = self._leader.connectors
            here = tasks.get(subject) if isinstance(subject, TaskId) else connectors.get(subject)
            if here is not None and _should_restart(request, here.status):
                here.restart()

    def _subjects(self, request: Restart) -> list[Subject]:
        tasks = self.state.configs.task_ids(request.connector) if request.include_tasks else []
        return [request.connector, *tasks]

    def _on_error(self, error: Exception) -> None:
        if not self.failure.done():
            self.failure.set_result(error)
        self.state.changes.notify()


async def _fail_after_restore(admin: Admin) -> None:
    """Raise ClusterRestored after a restore, since the worker's state may be newer than the cluster's."""
    while True:
        await asyncio.sleep(_CLUSTER_CHECK_S)
        try:
            await cluster_of(admin).refresh([])
        except ClusterRestored:
            raise
        except KafkaError:
            continue  # outages are already reported by the logs and the tasks


def _should_restart(request: Restart, status: ReportedStatus | None) -> bool:
    return not request.only_failed or (status is not None and status.state is State.FAILED)
