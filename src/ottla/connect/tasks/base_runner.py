"""The base of the source and sink runners, which opens and closes the connector and its clients."""

import asyncio
import logging
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, TypeVar

from ottla.client.connecting.cluster import cluster_of
from ottla.client.dead_letters.replays import ReplayTarget, follow_replays
from ottla.client.producer import Producer
from ottla.connect.api.calling import Caller
from ottla.connect.api.connector import MaybeAsync, Source
from ottla.connect.api.errors import ConnectError, DataError, Retry, TaskStopped, explain
from ottla.connect.config.connector_config import Configured
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskProgress, TaskSpec
from ottla.connect.tasks.dead_letters import DeadLetters
from ottla.connect.tasks.failed_records import FailedRecords
from ottla.connect.tasks.pipeline import Pipeline
from ottla.connect.tasks.steps import Steps
from ottla.connect.tasks.topic_creation import TopicCreation
from ottla.protocol.errors import KafkaError

Result = TypeVar("Result")
_SHARE_OF_LAST_COMMIT: Final = 0.8
_SHARE_OF_CLIENT: Final = 0.1
"""The fractions of `task.shutdown.graceful.timeout.ms` that the steps of a shutdown may take.

These limits leave time to close the connector, even during a broker outage.
"""
_log = logging.getLogger("ottla.connect")


class BaseRunner(ABC):
    """Runs one task once. It is also the `Task` that the connector sees."""

    def __init__(self, spec: TaskSpec, configured: Configured, worker: WorkerConfig) -> None:
        """Create a runner that is not started yet. Raises ConfigException."""
        self.connector, self.id = spec.id
        self.count = spec.count_of_tasks
        self.progress = TaskProgress()
        self._configured = configured
        self._worker = worker
        self._kind = "source" if isinstance(configured.connector, Source) else "sink"
        self._pipeline = Pipeline(configured, worker)
        self._steps = Steps(spec.id, configured.config, self.progress)
        self._failed_records = FailedRecords(spec.id, configured, self.progress)
        self._dead_letters = DeadLetters(spec, configured.config, worker, self._pipeline)
        self._topics = TopicCreation(configured, worker, self._steps)
        self._grace_s = worker.task_shutdown_graceful_timeout_ms / 1000
        self._caller = Caller()
        self._tasks: list[asyncio.Task[None]] = []
        self._closers: list[Callable[[], Awaitable[None]]] = []
        self._is_open = False
        self._ended = asyncio.Event()
        self._error: BaseException | None = None
        """The first error, which has ended the task."""

    def allows(self, path: Path) -> bool:
        return self._worker.allows(path)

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
        """Start the work with `_spawn`."""

    @abstractmethod
    async def _finish(self) -> None:
        """Commit the offsets of the completed records. Called after `stop` or an error."""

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
            _log.warning("Task %s has another error at its end: %s", self._steps.task, explain(error))
        self._ended.set()

    # --- the connector ---------------------------------------------------------------------------

    async def _open(self) -> None:
        await self._call("open", self._configured.connector.open)
        self._is_open = True

    async def _call(self, name: str, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        """Call a method of the connector, and repeat it after Retry. Raises ConnectError and Interrupted."""
        attempt = partial(self._attempt, name, method, *arguments)
        return await self._steps.of_connector(f"the {self._kind}'s {name}", attempt)

    async def _attempt(self, name: str, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        try:
            return await self._caller.call(method, *arguments)
        except Exception as error:
            if isinstance(error, Retry | TaskStopped) or (name == "write" and isinstance(error, DataError)):
                raise
            if isinstance(error, ExceptionGroup) and error.split(TaskStopped)[1] is None:
                raise TaskStopped from error
            if isinstance(error, ExceptionGroup) and error.split((Retry, TaskStopped))[1] is None:
                raise Retry(explain(_first(error))) from error
            advice = ""
            if isinstance(error, ConnectionError | TimeoutError):
                advice = " (a connector can raise Retry to wait for its system)"
            raise ConnectError(
                f"The {self._kind}'s {name} has failed: {explain(_first(error))}{advice}"
            ) from error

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

        started = await self._steps.of_kafka("a connection to Kafka", attempt)
        self._spawn(creation.watch(cluster_of(started)))
        return started

    def _follow_replays(self, producer: Producer, target: ReplayTarget) -> None:
        """Take replays in the background, with the credentials that write the dead letters."""
        letters = self._dead_letters
        if letters.has_replays:
            self._spawn(follow_replays(cluster_of(producer).settings, letters.topic, letters.reader, target))

    # --- the end ---------------------------------------------------------------------------------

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
            if self._is_open:
                async with self._at_most(self._grace_s, f"The {self._kind}'s close"):
                    with self._steps.step(f"the {self._kind}'s close"):
                        await self._attempt("close", self._configured.connector.close)
        finally:
            self._caller.close()

    @asynccontextmanager
    async def _at_most(self, timeout_s: float, what: str) -> AsyncIterator[None]:
        """Run the block with a timeout.

        An error in the block does not replace an earlier error of the task.
        """
        try:
            async with asyncio.timeout(timeout_s) as timeout:
                yield
        except Exception as error:  # noqa: BLE001  # `run` raises it
            if timeout.expired():
                self._steps.survive(f"{what} takes longer than task.shutdown.graceful.timeout.ms allows.")
            else:
                self._fail(error)


def _first(error: BaseException) -> BaseException:
    """Return the first error of a TaskGroup, or else the error itself."""
    return _first(error.exceptions[0]) if isinstance(error, BaseExceptionGroup) else error
