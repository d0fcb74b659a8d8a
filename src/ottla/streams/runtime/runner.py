"""The main loop, which runs this process's tasks.

A runner passes through four phases:

1. Connect (`_connect`): check the topology against the last commits, and restore the global tables.
2. Join (`run`): start the heartbeats, the restorer and the other background work.
3. Process (`_try_process`): alternate between applying the assignment and running a transaction. After an
   abort, this phase restarts with a new producer and a new `TaskExecutor`.
4. Shut down (`has_ended`): close the stores, and only then stop the heartbeats, so that a task's next owner
   can open its state.

An assigned task is in one of these states:

    State        Kept in                   Next state
    standby      `Restorer.copies`         restoring, when the coordinator makes the task active
    restoring    `Restorer.copies`         running, when its stores have caught up with their changelogs
    running      `TaskManager.tasks`       restoring, when its work is discarded or aborted; or standby

A task changes state only between transactions. After a step fails, the task also backs off (`Retries.held`).
During the backoff, the task is restored if necessary, but doesn't process anything. `task_executor.py`
describes the states that a running task passes through within a transaction.
"""

import asyncio
import logging
from collections.abc import Callable, Coroutine
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial
from math import inf
from threading import get_ident
from typing import Any, Final, TypeVar

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.admin.committed_offsets import CommittedOffset, fetch_offsets
from ottla.client.core.dead_letter import reader_name
from ottla.client.core.health import Health
from ottla.client.dead_letters.creation import create_dead_letter_topic
from ottla.client.dead_letters.replays import follow_requests
from ottla.client.diagnostics.telemetry import Telemetry
from ottla.client.producer import Producer
from ottla.client.runtime.background import Background
from ottla.client.runtime.ports import current_ports
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import format_uuid
from ottla.streams.group.background_thread import run_in_background_thread
from ottla.streams.group.member import MemberDescription
from ottla.streams.group.membership import Membership
from ottla.streams.group.tasks import HostInfo
from ottla.streams.group.topology_description import describe_steps
from ottla.streams.group.topology_message import topology_message
from ottla.streams.queries.locator import Locator
from ottla.streams.queries.replicas import Replica
from ottla.streams.queries.router import Router
from ottla.streams.queries.server import QueryServer
from ottla.streams.runtime.async_calls import CallsAbandoned, Supervision
from ottla.streams.runtime.global_tables import GlobalTables
from ottla.streams.runtime.limit_fetching import fetch_limits, mark_unusable_topics, refresh_limits
from ottla.streams.runtime.metrics import StreamsMetrics
from ottla.streams.runtime.progress import Progress
from ottla.streams.runtime.purging import purge_repartition_topics
from ottla.streams.runtime.replay_queue import DeadLetterReplays
from ottla.streams.runtime.restoring import Restorer
from ottla.streams.runtime.retries import RegistryWait, Retries, retry_during_outages
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.runtime.state_directory import StateDirectory
from ottla.streams.runtime.task_executor import MustAbort, TaskExecutor
from ottla.streams.runtime.task_manager import StateFactory, TaskManager, open_state
from ottla.streams.runtime.topic_limits import REFUSED_RECORD
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.backends.cleaning import clean_periodically, delete_unused_state
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.joined_keys import JoinedKeyCheck
from ottla.streams.topics.moved_keys import MovedKeyCheck
from ottla.streams.topics.offset_ranges import POSITION_LOST
from ottla.streams.topics.output_topics import OutputTopics
from ottla.streams.topics.partition_counts import exists, refresh_periodically
from ottla.streams.topics.start_offsets import StartOffsets
from ottla.streams.topics.table_aggregations import check_table_aggregations
from ottla.streams.topics.takeover import check_takeover, check_tasks
from ottla.streams.topics.upgrades import (
    check_is_processed,
    check_tables_are_complete,
    extend_changelogs,
    removed_repartitions,
)
from ottla.streams.topology.graph import Topology, TopologyError
from ottla.streams.topology.offset_metadata import decode_metadata
from ottla.streams.topology.stored_formats import check_formats
from ottla.streams.topology.subjects import register_schemas

_POLL_MS: Final = 100
"""The poll timeout, which bounds how long the runner takes to notice `stopped` or a new assignment."""
_RESTORING_POLL_MS: Final = 10
"""The poll timeout while a task is waiting for its state."""
_FENCED: Final = (ErrorCode.INVALID_PRODUCER_EPOCH, ErrorCode.PRODUCER_FENCED)
_ABORTED: Final = frozenset(
    {
        ErrorCode.ILLEGAL_GENERATION,
        ErrorCode.UNKNOWN_MEMBER_ID,
        ErrorCode.STALE_MEMBER_EPOCH,
        ErrorCode.FENCED_MEMBER_EPOCH,
        *_FENCED,
        ErrorCode.INVALID_PRODUCER_ID_MAPPING,
        ErrorCode.UNKNOWN_PRODUCER_ID,
        ErrorCode.INVALID_TXN_STATE,
        ErrorCode.TRANSACTION_ABORTABLE,
        ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,  # a recreated topic has lost its sequence numbers
        ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,  # the coordinator reports a topic that stays missing
        ErrorCode.NETWORK_EXCEPTION,  # the new producer couldn't reach any broker
    }
)
"""Errors after which the same records can be processed again, by this process or another one."""
_UNUSABLE_TOPIC: Final = (
    ErrorCode.REQUEST_TIMED_OUT,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    ErrorCode.INVALID_TOPIC_EXCEPTION,
)
_SAME_ID: Final = (
    "Another process of %s has the same id as this one, for example on a clone of this machine. This "
    "process will continue with a new id."
)
_NOT_WAITING: Final = (
    "With max_task_idle_ms=-1, tasks don't wait for older records. Whenever the application falls behind, "
    "windows will drop records as late, and joins will miss matches."
)
_OLD_VERSION: Final = (
    "Processes running another version own the tasks. This process will take over once they stop."
)
_CHECKING: Final = "The process is checking whether it can take over from another version."
_log = logging.getLogger("ottla.streams")

RawConsumer = Consumer[bytes | None, bytes | None]
Result = TypeVar("Result")
Work = Coroutine[Any, Any, None]


class Runner:
    """Runs the tasks that the group assigns to this process."""

    def __init__(
        self,
        topology: Topology,
        settings: StreamsSettings,
        directory: StateDirectory,
        worker: int = 1,
        create_state: StateFactory | None = None,
        run_heartbeats: Callable[[Work], Work] = run_in_background_thread,
    ) -> None:
        """`worker` is a number that distinguishes processes that share a state directory and id.

        `run_heartbeats` runs a coroutine in such a way that it continues while a step blocks the event loop.
        """
        self._run_heartbeats = run_heartbeats
        self._create_state = create_state or open_state(settings, topology, directory.path)
        self._topology = topology
        self._settings = settings
        self._path = directory.path
        self._process_id = directory.process_id
        self._worker = worker

        self.endpoint: HostInfo | None = None
        """Where this process serves interactive queries."""
        if settings.endpoint is not None:
            host, port = settings.endpoint
            self.endpoint = HostInfo(host, port + worker - 1)

        self.router: Router | None = None
        """The router for queries. None until this process is a member of the group."""

        self._retries = Retries(settings.failure_policy, can_skip=settings.can_skip_records)
        """Like `_progress`, this object outlives tasks and executors, so that an abort doesn't reset attempt
        counts."""
        self._registry = RegistryWait()
        self._outputs = OutputTopics(topology, settings.dead_letter_topic)
        self._progress = Progress(settings)
        self.replays = DeadLetterReplays(self._progress, self._retries)
        """Receives operators' replay and skip requests."""

        self._consumer: RawConsumer | None = None
        self._membership: Membership | None = None
        """Set once in phase 2, after `_consumer`, `_restorer` and `_manager` have been set. All four objects
        outlive aborts."""
        self._skipper = Skipper(topology, settings, self._retries) if settings.can_skip_records else None
        self.global_tables = GlobalTables(topology, self._skipper, self._create_state, worker)
        self.metrics = StreamsMetrics(topology, self._progress.waiting_records)
        self._manager: TaskManager | None = None
        """Owns the running tasks. Whenever they change, call the executor's `set_tasks` before its next
        poll."""
        self._restorer: Restorer | None = None
        self._executor: TaskExecutor | None = None
        """The executor for the current producer, or None before phase 3."""

        self.failure: Exception | None = None
        """The error that stopped the application. Background work sets it, and phase 3 raises it."""
        self.has_ended = False
        """Whether the stores are closed or about to be closed."""
        self.thread_id = get_ident()
        """The only thread that may use the stores, because an LMDB transaction belongs to one thread."""
        self.is_paused: Callable[[], bool] = lambda: False
        """While this returns True, tasks don't process records or fire timers (KIP-834)."""

        self._transaction_began_s = -inf
        """When the last transaction started. This is used to tell whether the transaction timed out, or
        another process fenced the producer."""
        self._removed_repartitions: set[str] = set()
        """Removed repartition topics, to be checked for unprocessed records.

        The first check fails early, while the previous application version is still running. The decisive one
        runs just before the first task starts, because that version has stopped by then.
        """
        self._moved_keys = MovedKeyCheck(topology, self._create_consumer)
        """Runs early and again before the first task starts, for the same reason."""
        self._joined_keys = JoinedKeyCheck(topology)
        self._can_take_over = False
        """Whether `check_takeover` has passed. The check runs only while another version owns the tasks."""
        self._leaves_group: bool | None = None
        """The `leave_group` argument that was passed to `stop`."""

        self.running = asyncio.Event()
        """Set once the first tasks have restored their state and are running. It is also set if an older
        version is still running the tasks."""
        self.stopped = asyncio.Event()
        """Set this to make `run` finish the current transaction and return."""

    @property
    def _member_id(self) -> str:
        return f"{self._process_id}-{self._worker}"

    @property
    def tasks(self) -> list[StreamTask]:
        """The tasks that are processing records in this process."""
        return [] if self._manager is None else list(self._manager.tasks.values())

    @property
    def is_idle(self) -> bool:
        """Whether this process has started, has committed all its results, and is waiting for records."""
        return self.running.is_set() and self._executor is not None and self._executor.is_idle

    @property
    def health(self) -> Health:
        """See `App.health`."""
        if self.failure is not None:
            return Health("failed", type(self.failure).__name__)
        if self.has_ended:
            return Health("stopped")
        if self._membership is None or self._consumer is None or self._manager is None:
            return Health("starting", self._registry.reason or self.global_tables.registry.reason)

        health = self._progress.health()
        if not health.is_alive:
            return health
        if outage := self._outage(self._membership, self._manager):
            return Health("waiting", outage, health.waiting_records)

        if self._membership.awaits_old_version:
            obstacle = self._outputs.obstacle if self._can_take_over else _CHECKING
            return Health("starting", obstacle) if obstacle else Health("running", _OLD_VERSION)
        if not health:
            return health

        obstacle = self._obstacle(self._membership, self._manager)
        if obstacle or not self.running.is_set():
            return Health(
                "waiting" if self.running.is_set() else "starting", obstacle, health.waiting_records
            )
        return replace(self._consumer.health, waiting_records=health.waiting_records)

    def _obstacle(self, membership: Membership, manager: TaskManager) -> str:
        is_restoring = manager.is_restoring or any(task.backfills.is_under_way for task in self.tasks)
        restoring = "A task is restoring its state." if is_restoring else ""
        held = ""
        if (executor := self._executor) is not None:
            held = (
                executor.order_checks.obstacle(self._settings.stall_timeout_ms)
                or executor.idle_checks.obstacle()
            )
        return membership.obstacle or self._outputs.obstacle or restoring or held

    def _outage(self, membership: Membership, manager: TaskManager) -> str:
        if not membership.is_connected:
            return "The group coordinator is unavailable."
        if manager.waits_for_registry:
            return "A task is waiting for the schema registry."
        return self.global_tables.registry.reason

    def replicas(self, store: str, allow_stale: bool = False) -> list[Replica]:
        """Return this process's partitions of a store. With `allow_stale`, include standby replicas."""
        tasks = self.global_tables.tasks if store in self.global_tables.stores else self.tasks
        replicas = [Replica.of_task(task, store) for task in tasks if store in task.stores]
        if allow_stale and self._restorer is not None and not self.has_ended:
            replicas += filter(None, (copy.replica(store) for copy in self._restorer.copies.values()))
        return replicas

    def stop(self, *, leave_group: bool | None) -> None:
        """Set `stopped`, and choose whether to leave the group, as in `App.stop`."""
        self._leaves_group = leave_group
        self.stopped.set()

    async def run(self) -> None:
        """Process records until `stopped` is set. Raises TopologyError if the topology can't run."""
        if not self._topology.nodes:
            raise TopologyError(
                f"{self._topology.application_id} does not read any topics. Start with `app.stream(topic)`."
            )
        if not self._topology.waits_for_inputs:
            _log.warning(_NOT_WAITING)

        description = self._describe_member()
        async with AsyncExitStack() as stack:
            stack.push(self._on_end)
            connected = await self._unless_stopped(self._connect(stack))
            if connected is None:
                return
            (consumer, changelog_consumer, global_consumer), committed = connected

            self._consumer = consumer
            offsets_cluster = Cluster(self._settings.addresses, self._settings)
            stack.push_async_callback(offsets_cluster.close)
            self._restorer = restorer = self._create_restorer(changelog_consumer, offsets_cluster, committed)
            self._manager = manager = self._create_manager(consumer, restorer)
            cluster = Cluster(self._settings.addresses, self._settings)
            self._membership = membership = Membership(cluster, description, manager.progress)
            await self._serve_queries(stack, Locator(self._topology, cluster_of(consumer), membership))

            heartbeats = Background(self._on_error)
            background = Background(self._on_error)
            stack.push_async_callback(heartbeats.stop)  # runs last, so that others can then open the state
            stack.callback(manager.close)
            stack.push_async_callback(background.stop)

            heartbeats.start(self._run_heartbeats(membership.run(lambda: self._leaves_group)))
            background.start(restorer.run())
            background.start(self._outputs.find(offsets_cluster))
            background.start(self.global_tables.run(global_consumer, offsets_cluster.view))
            background.start(refresh_periodically(offsets_cluster, self._topics_that_can_grow))
            self._start_maintenance(background, cluster_of(consumer), manager)

            if topic := self._settings.dead_letter_topic:
                reader = reader_name("streams", self._topology.application_id)
                background.start(follow_requests(self._settings, topic, reader, self.replays))
                events = (self.replays.requests.first_reads[topic], self.stopped)
                waits = [background.start(_until_set(event)) for event in events]
                await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)

            stack.push(self._on_end)  # pushed again so that it also runs before the stores close
            while not self.stopped.is_set():
                await self._try_process(consumer, membership, offsets_cluster)
                if self.failure is not None:  # a background task died, which retrying can't fix
                    raise self.failure

    def _describe_member(self) -> MemberDescription:
        process_id = self._process_id
        instance_id = self._settings.group_instance_id
        if instance_id is not None:
            instance_id = f"{instance_id}-{self._worker}"
            if self._settings.state_store == "memory":
                process_id = instance_id  # a new id would trigger a rebalance
        return MemberDescription(
            self._topology.application_id,
            self._member_id,
            process_id,
            topology_message(self._topology, self._settings),
            describe_steps(self._topology),
            self._settings.max_poll_interval_ms,
            self.endpoint,
            instance_id,
        )

    def _create_restorer(
        self, consumer: RawConsumer, cluster: Cluster, committed: dict[TopicPartition, CommittedOffset]
    ) -> Restorer:
        offsets = StartOffsets(cluster, self._topology, self._settings.auto_offset_reset, committed)
        listener = self._settings.restore_listener
        return Restorer(
            consumer, cluster, offsets, self.metrics, listener, is_exactly_once=self._settings.is_exactly_once
        )

    def _create_manager(self, consumer: RawConsumer, restorer: Restorer) -> TaskManager:
        ports = current_ports()
        return TaskManager(
            self._topology,
            self._skipper,
            self._create_state,
            consumer,
            restorer,
            self.global_tables.stores,
            lambda: int(ports.wall_s() * 1000),
            self._retries.successes,
        )

    async def _serve_queries(self, stack: AsyncExitStack, locator: Locator) -> None:
        self.router = Router(self._topology, self._settings, locator, self.endpoint, self.replicas)
        if self.endpoint is not None:
            server = QueryServer(
                self._topology,
                self._settings,
                self.endpoint,
                self.router,
                self.metrics.values,
                lambda: self.health,
            )
            await stack.enter_async_context(server.running())

    def _start_maintenance(self, background: Background, cluster: Cluster, manager: TaskManager) -> None:
        """Start the periodic jobs that refresh topic limits, purge repartitions and delete unused state."""
        if self._skipper is not None:
            background.start(refresh_limits(cluster, self._skipper, self._settings.metadata_max_age_ms))
        background.start(self._purge(cluster, manager))
        if self._path is not None:
            background.start(clean_periodically(self._path, self._settings.state_cleanup_delay_ms))

    async def _connect(
        self, stack: AsyncExitStack
    ) -> tuple[list[RawConsumer], dict[TopicPartition, CommittedOffset]]:
        """Register the schemas, and restore the global tables.

        Returns the consumers for sources, changelogs and global tables, and all committed offsets.
        """
        await self._registry.retry_until_available(
            partial(register_schemas, self._topology), "The application"
        )
        consumers = [await stack.enter_async_context(self._create_consumer()) for _ in range(3)]
        telemetry = Telemetry(cluster_of(consumers[0]), "stream", metrics=self.metrics.pushed)
        telemetry.start()
        stack.push_async_callback(telemetry.close)

        committed = await cluster_of(consumers[0]).call(fetch_offsets(self._topology.application_id, None))
        metadata = decode_metadata(commit.metadata for commit in committed.values())
        check_formats(self._topology, metadata)
        # Check aggregations first: the next check may advise rewinding a table, which would count rows twice.
        check_table_aggregations(self._topology, committed)
        check_tables_are_complete(self._topology, committed, cluster_of(consumers[0]).address)
        await retry_during_outages(
            partial(check_tasks, cluster_of(consumers[0]), self._topology, self._settings, committed)
        )
        await retry_during_outages(partial(self._moved_keys.check, committed))
        await self._joined_keys.check_inputs(self._create_consumer)
        await extend_changelogs(cluster_of(consumers[0]), self._topology, metadata)
        self._removed_repartitions = removed_repartitions(self._topology, committed)

        if self._path is not None and self._settings.state_cleanup_dir_max_age_ms is not None:
            await delete_unused_state(self._path, self._settings.state_cleanup_dir_max_age_ms)
        if topic := self._settings.dead_letter_topic:
            await create_dead_letter_topic(cluster_of(consumers[0]), topic)

        stack.callback(self.global_tables.close)
        await self.global_tables.restore(consumers[-1])
        return consumers, committed

    def _topics_that_can_grow(self) -> set[str]:
        """Return the topics whose new partitions the coordinator would not report."""
        assert self._manager is not None, "set before"
        return {*self.global_tables.topics, *(partition.topic for partition in self._manager.absent_inputs)}

    async def _check_takeover(self, cluster: Cluster) -> None:
        await retry_during_outages(partial(check_takeover, cluster, self._topology, self._settings))
        await self._check_removed_repartitions()
        self._can_take_over = True

    async def _check_removed_repartitions(self) -> None:
        for topic in sorted(self._removed_repartitions):
            await check_is_processed(self._topology, topic, self._create_consumer)

    async def _purge(self, cluster: Cluster, manager: TaskManager) -> None:
        await self.running.wait()
        await purge_repartition_topics(cluster, self._topology, manager.tasks.values)

    async def _unless_stopped(self, work: Coroutine[Any, Any, Result]) -> Result | None:
        """Return the result of `work`, or cancel it and return None if `stopped` is set first."""
        working = asyncio.create_task(work)
        stopping = asyncio.create_task(self.stopped.wait())
        try:
            await asyncio.wait((working, stopping), return_when=asyncio.FIRST_COMPLETED)
            return working.result() if working.done() else None
        finally:
            working.cancel()
            stopping.cancel()
            await asyncio.gather(working, stopping, return_exceptions=True)

    async def _try_process(
        self, consumer: RawConsumer, membership: Membership, offsets_cluster: Cluster
    ) -> None:
        """Process records until `stopped` is set, restoring the state if a transaction aborts.

        New input partitions are discovered through the view of `offsets_cluster`.
        """
        assert self._manager is not None, "set before"

        transactional_id = f"{self._topology.application_id}-{self._member_id}"
        producer = Producer(
            **self._settings.producer_settings,
            transactional_id=transactional_id if self._settings.is_exactly_once else None,
        )
        cluster_of(producer).never_created = self._topology.internal_topics()

        background = Background(self._on_error)
        try:
            async with producer:
                self._executor = TaskExecutor(
                    self._topology,
                    self._settings,
                    consumer=consumer,
                    producer=producer,
                    offsets_cluster=offsets_cluster,
                    metrics=self.metrics,
                    retries=self._retries,
                    replays=self.replays,
                    joined_keys=self._joined_keys,
                    supervision=Supervision(
                        self._settings.call_timeout_ms, self._progress, membership.keep, self.stopped
                    ),
                    background=background,
                    follows_abort=self._executor is not None,
                )
                await self._process(membership, self._executor, offsets_cluster)
        except asyncio.CancelledError as error:
            if _is_cancelled():
                raise
            raise RuntimeError("A step function raised CancelledError.") from error
        except MustAbort:
            self._manager.restart()
        except CallsAbandoned as error:
            _log.warning("Shutting down. The last records will be processed on the next start. %s", error)
            self._manager.restart()
        except POSITION_LOST as error:
            _log.warning("An input has changed, so the tasks will restart from their last commit: %s", error)
            self._manager.restart()
        except (ApiError, CallTimedOut) as error:
            if isinstance(error, ApiError) and not await self._can_repeat(error, consumer, producer):
                raise
            _log.warning("A transaction was aborted. Its records will be processed again: %s", error)
            self._progress.abort(error)
            if isinstance(error, ApiError) and error.code in _FENCED:
                self._change_id_unless_timed_out(membership)
            self._manager.restart()
        finally:
            self.replays.set_tasks(())
            await background.stop()

    async def _can_repeat(self, error: ApiError, consumer: RawConsumer, producer: Producer) -> bool:
        """Return whether to reprocess the records after this error, possibly skipping one of them."""
        view = cluster_of(producer).view
        skipper = self._skipper
        if error.code in REFUSED_RECORD:
            return skipper is not None and await fetch_limits(cluster_of(consumer), skipper, view.topics)
        if (
            skipper is not None
            and error.code in _UNUSABLE_TOPIC
            and await mark_unusable_topics(cluster_of(consumer), view, self._topology, skipper, error.code)
        ):
            return True
        if error.code is ErrorCode.REQUEST_TIMED_OUT:  # brokers are unavailable, or a topic does not exist
            return all(map(view.partitions_of, view.topics))
        return error.code in _ABORTED

    def _change_id_unless_timed_out(self, membership: Membership) -> None:
        """Change this process's id after its producer was fenced, unless the transaction had timed out.

        If there was no timeout, the fencing means that another process is using the same id.
        """
        open_s = asyncio.get_running_loop().time() - self._transaction_began_s
        if open_s < self._settings.transaction_timeout_ms / 1000:
            _log.warning(_SAME_ID, self._topology.application_id)
            self._process_id = format_uuid(current_ports().entropy.uuid())
            membership.change_ids(self._process_id, self._member_id)

    async def _process(self, membership: Membership, executor: TaskExecutor, cluster: Cluster) -> None:
        manager = self._manager
        assert manager is not None, "set before"
        executor.set_tasks(manager.tasks.values())
        while not self.stopped.is_set():
            if self.failure is not None:
                raise self.failure
            if membership.awaits_old_version and not self._can_take_over:
                await self._unless_stopped(self._check_takeover(cluster))

            assigned = membership.assigned or manager.assigned
            if assigned.active and self._removed_repartitions:
                await self._unless_stopped(self._check_removed_repartitions())
                self._removed_repartitions.clear()
                continue
            if assigned.active and self._moved_keys.is_needed:
                await self._unless_stopped(self._moved_keys.check_again())
                continue

            if any(exists(cluster.view, partition) for partition in manager.absent_inputs):
                manager.restart()
            if assigned != manager.assigned:
                manager.assign(assigned)
                executor.set_tasks(manager.tasks.values())

            assert manager.tasks.keys() <= assigned.active, "a task stops before its revocation is confirmed"
            membership.confirm(assigned)
            if manager.start_restored():
                executor.set_tasks(manager.tasks.values())

            self.metrics.update(assigned, is_paused=self.is_paused())
            self._set_state(membership, manager)
            self._forget_finished({str(id_) for id_ in assigned.active})
            await self._run_tasks(membership, manager, executor)

    async def _run_tasks(self, membership: Membership, manager: TaskManager, executor: TaskExecutor) -> None:
        """Run one transaction, or wait briefly. Offsets are renewed even while the process is paused."""
        wait_ms = _RESTORING_POLL_MS if manager.is_restoring else _POLL_MS
        is_stable = membership.is_connected and not (membership.obstacle or manager.is_restoring)
        executor.idle_checks.can_move = is_stable

        if is_stable and executor.is_renewal_due:
            self._transaction_began_s = asyncio.get_running_loop().time()
            await executor.renew_offsets(membership)
        elif self.is_paused() or self.global_tables.registry.reason:
            await asyncio.sleep(wait_ms / 1000)
        elif await executor.poll(wait_ms) and not self.is_paused():
            self._transaction_began_s = asyncio.get_running_loop().time()
            if failed := await executor.run_transaction(membership, self.is_paused):
                manager.restart(failed)
                executor.set_tasks(manager.tasks.values())

    def _set_state(self, membership: Membership, manager: TaskManager) -> None:
        is_rebalancing = membership.is_waiting or manager.is_restoring
        self.metrics.set_state(is_rebalancing=is_rebalancing)
        # In a rolling upgrade, the old version isn't stopped until this process reports that it is ready.
        if not is_rebalancing or (membership.awaits_old_version and self._can_take_over):
            self.running.set()

    def _forget_finished(self, assigned: set[str]) -> None:
        self._progress.update(self.tasks, assigned, self._retries.held)
        self._retries.keep_only(self._progress.is_unfinished, assigned)

    def _on_end(self, _type: object, error: BaseException | None, _traceback: object) -> None:
        self.has_ended = True
        self.metrics.set_state(has_ended=True)
        if isinstance(error, Exception):
            self.failure = error

    def _on_error(self, error: Exception) -> None:
        self.failure = error

    def _create_consumer(self) -> RawConsumer:
        return Consumer(
            (),
            **self._settings.consumer_settings,
            auto_offset_reset="none",  # see `offset_ranges.py`
            isolation_level="read_committed",
            allow_auto_create_topics=False,
            stall_timeout_ms=self._settings.stall_timeout_ms,
        )


def _is_cancelled() -> bool:
    running = asyncio.current_task()
    return running is not None and running.cancelling() > 0


async def _until_set(event: asyncio.Event) -> None:
    await event.wait()
