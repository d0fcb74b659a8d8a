"""The base class for source and sink runners, which opens and closes the connector and clients."""

import asyncio
import logging
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping
from contextlib import asynccontextmanager, suppress
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.dead_letters.replays import ReplayTarget, follow_requests
from ottla.client.producer import Producer
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import TaskStopped, explain
from ottla.connect.config.connector_config import Configured
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskProgress, TaskSpec
from ottla.connect.tasks.connector_calls import ConnectorCalls
from ottla.connect.tasks.dead_letters import DeadLetters
from ottla.connect.tasks.failed_records import FailedRecords
from ottla.connect.tasks.former_dead_letters import FormerDeadLetters, HasFormerDeadLetters
from ottla.connect.tasks.pipeline import Pipeline
from ottla.connect.tasks.steps import PendingOperations
from ottla.connect.tasks.topic_creation import TopicCreation
from ottla.protocol.errors import KafkaError

_SHARE_OF_LAST_COMMIT: Final = 0.8
_SHARE_OF_CLIENT: Final = 0.1
"""The fractions of `task.shutdown.graceful.timeout.ms` that the steps of a shutdown may take.

These limits leave time to close the connector, even during a broker outage.
"""
_log = logging.getLogger("ottla.connect")


class BaseRunner(ABC):
    """Runs a task from startup to shutdown. Each restart uses a new runner."""

    def __init__(self, spec: TaskSpec, configured: Configured, worker: WorkerConfig) -> None:
        """Create a runner without starting it. Raises ConfigException."""
        self.progress = TaskProgress()
        self._configured = configured
        self._worker = worker
        self._pipeline = Pipeline(configured, worker)
        self._steps = PendingOperations(spec.id, configured.config, self.progress)
        self._failed_records = FailedRecords(spec.id, configured, self.progress)
        self._dead_letters = DeadLetters(spec, configured.config, worker, self._pipeline)
        self._topics = TopicCreation(configured, worker, self._steps)
        self._grace_s = worker.task_shutdown_graceful_timeout_ms / 1000
        self._calls = ConnectorCalls(
            "source" if isinstance(configured.connector, Source) else "sink", self._steps
        )
        self._tasks: list[asyncio.Task[None]] = []
        self._closers: list[Callable[[], Awaitable[None]]] = []
        self._ended = asyncio.Event()
        self._error: BaseException | None = None
        """The first error, which is the one that ended the task."""

    def stop(self) -> None:
        self._ended.set()

    async def run(self) -> None:
        try:
            if not self._ended.is_set():
                self._start()
                await self._ended.wait()
                await self._finish_in_time()
        finally:
            await self._close()
        if self._error is not None:
            raise self._error

    @abstractmethod
    def _start(self) -> None:
        """Start the task's background work by calling `_spawn`."""

    @abstractmethod
    async def _finish(self) -> None:
        """Commit the offsets for all completed records. Called after `stop` or an error."""

    def _spawn(self, work: Coroutine[Any, Any, None]) -> "asyncio.Task[None]":
        """Run `work` in the background until the task stops. An error in `work` fails the task."""
        task = asyncio.create_task(work)
        task.add_done_callback(self._on_done)
        self._tasks.append(task)
        return task

    def _on_done(self, task: "asyncio.Task[None]") -> None:
        if not task.cancelled() and not isinstance(error := task.exception(), TaskStopped | None):
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        if self._error is None:
            self._error = error
        elif error is not self._error:
            _log.warning("Task %s hit another error while stopping: %s", self._steps.task, explain(error))
        self._ended.set()

    async def _open(self) -> None:
        await self._calls.call("open", self._configured.connector.open)
        self._calls.is_open = True

    # --- clients ---------------------------------------------------------------------------------

    async def _start_producer(
        self, settings: Mapping[str, Any], topics: TopicCreation | None = None
    ) -> Producer:
        creation = topics or self._topics

        async def attempt() -> Producer:
            producer = Producer(**settings)
            cluster_of(producer).never_created = creation
            self._closers.append(producer.close)
            try:
                await producer.start()
            except Exception:
                self._closers.pop()
                await producer.close()
                raise
            return producer

        started = await self._steps.call_kafka("a connection to Kafka", attempt)
        self._spawn(creation.watch(cluster_of(started)))
        return started

    def _follow_replays(self, producer: Producer, target: ReplayTarget) -> None:
        """Handle replay requests in the background, using the dead letter producer's credentials."""
        letters = self._dead_letters
        settings = cluster_of(producer).settings
        self._spawn(follow_requests(settings, letters.topic, letters.reader, target))

        source = self._configured.connector
        if (
            letters.is_default
            and isinstance(source, HasFormerDeadLetters)
            and source.former_dead_letter_topic != letters.topic
        ):
            self._spawn(FormerDeadLetters(source, target).follow(settings, letters.reader))

    # --- shutdown --------------------------------------------------------------------------------

    async def _finish_in_time(self) -> None:
        async with self._at_most(self._grace_s * _SHARE_OF_LAST_COMMIT, "The last commit"):
            await self._finish()

    async def _close(self) -> None:
        try:
            for task in self._tasks:
                task.cancel()
            if self._tasks:  # a connector may ignore the cancellation
                await asyncio.wait(self._tasks, timeout=self._grace_s * _SHARE_OF_CLIENT)

            for close in reversed(self._closers):
                # Unsent records are not lost, because their offsets were not stored.
                with suppress(TimeoutError, KafkaError):
                    async with asyncio.timeout(self._grace_s * _SHARE_OF_CLIENT):
                        await close()

            if self._calls.is_open:
                async with self._at_most(self._grace_s, f"The {self._calls.kind}'s close"):
                    with self._steps.step(f"the {self._calls.kind}'s close"):
                        await self._calls.attempt("close", self._configured.connector.close)
        finally:
            self._calls.caller.close()

    @asynccontextmanager
    async def _at_most(self, timeout_s: float, what: str) -> AsyncIterator[None]:
        """Run the block with a timeout.

        An error raised in the block does not replace an error that the task has already recorded.
        """
        try:
            async with asyncio.timeout(timeout_s) as timeout:
                yield
        except Exception as error:  # noqa: BLE001  # `run` re-raises it later
            if timeout.expired():
                self._steps.report_nonfatal_error(
                    f"{what} took longer than task.shutdown.graceful.timeout.ms allows."
                )
            else:
                self._fail(error)
