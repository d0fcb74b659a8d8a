"""Reports what a task is waiting for, and retries transient failures."""

import asyncio
import logging
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from itertools import count
from math import inf
from typing import Final, TypeVar

from ottla.client.runtime.error_details import log_failure
from ottla.client.runtime.ports import current_ports
from ottla.connect.api.errors import RetriableDataError, Retry, explain
from ottla.connect.config.connector_config import ConnectorConfig
from ottla.connect.core.task_spec import TaskId, TaskProgress
from ottla.connect.tasks.pipeline import StageError
from ottla.net.backoff import Backoff
from ottla.net.channel import Disconnected
from ottla.protocol.errors import ConnectionFailed

Result = TypeVar("Result")
FIRST_DELAY_MS: Final = 300
_KAFKA_UNAVAILABLE: Final = (ConnectionFailed, Disconnected, TimeoutError)
_KAFKA_BACKOFF: Final = Backoff(100, 1_000)
_log = logging.getLogger("ottla.connect")


class Interrupted(Exception):
    """A retry was abandoned because the task is stopping or its partitions are being reassigned."""


class PendingOperations:
    """Tracks the operations (steps) that a task is waiting for, and reports the oldest as its progress."""

    def __init__(self, task: TaskId, config: ConnectorConfig, progress: TaskProgress) -> None:
        self.task = task
        self.progress = progress
        self._timeout_ms = config.errors_retry_timeout
        self._backoff = Backoff(FIRST_DELAY_MS, max(config.errors_retry_delay_max_ms, 1))
        self._running: dict[object, tuple[str, float]] = {}
        self.interrupt = asyncio.Event()
        """While this is set, a failed attempt raises Interrupted instead of being retried."""

    @contextmanager
    def step(self, name: str) -> Iterator[None]:
        """Report that the task is waiting for `name` for the duration of the block."""
        token = object()
        self._running[token] = name, _now_s()
        self._show()
        try:
            yield
        finally:
            del self._running[token]
            if self.progress.outage == name:
                self.progress.outage = None
            self._show()

    def report_nonfatal_error(self, text: str, error: BaseException | None = None) -> None:
        """Report a non-fatal error. Pass `error` if it comes from a plugin, so its details can be logged."""
        self.progress.last_error = text
        if error is None:
            _log.warning("Task %s: %s", self.task, text)
        else:
            log_failure(_log, error, "Task %s: %s", self.task, text)

    def report_outage(self, name: str, cause: BaseException | None = None) -> None:
        """Report that the step `name` is being retried because a system is unavailable."""
        self.progress.outage = name
        self.progress.outage_cause = None if cause is None else sentence(explain(cause))

    async def call_connector(self, name: str, attempt: Callable[[], Awaitable[Result]]) -> Result:
        """Call a connector method, retrying for as long as it raises Retry."""
        with self.step(name):
            return await self._repeat(name, attempt, (Retry,), self._backoff)

    async def call_kafka(self, name: str, attempt: Callable[[], Awaitable[Result]]) -> Result:
        """Call Kafka, retrying for as long as no broker responds."""
        with self.step(name):
            return await self._repeat(name, attempt, _KAFKA_UNAVAILABLE, _KAFKA_BACKOFF)

    async def retry_stage(self, error: StageError, location: str, convert: Callable[[], Result]) -> Result:
        """Retry a source record's conversion according to the failure policy, and return the result.

        Outages are retried indefinitely, and RetriableDataError is retried until its back-offs add up to
        `errors.retry.timeout`. Raises the last StageError after giving up, or Interrupted.
        """
        remaining_s = self._timeout_ms / 1000 if self._timeout_ms >= 0 else inf
        name = f"the stage {error.stage}"
        failures = count(1)
        attempts = 1

        with self.step(name):
            while error.is_outage or (isinstance(error.cause, RetriableDataError) and remaining_s > 0):
                delay_s = self._backoff.delay_s(next(failures), current_ports().entropy)
                if error.is_outage:
                    await self._report_and_pause(name, error, delay_s)
                else:
                    self.report_nonfatal_error(f"{location} will be retried after {error}", error.cause)
                    await self._pause(min(remaining_s, delay_s))
                    remaining_s -= delay_s
                    attempts += 1
                try:
                    return convert()
                except StageError as again:
                    error = again

        error.attempts = attempts
        raise error

    async def back_off(self, name: str, error: BaseException, failures: int) -> None:
        """Report that a connector method raised Retry, and wait before the next attempt."""
        with self.step(name):
            await self._report_and_pause(
                name, error, self._backoff.delay_s(failures, current_ports().entropy)
            )

    async def _repeat(
        self,
        name: str,
        attempt: Callable[[], Awaitable[Result]],
        temporary: tuple[type[Exception], ...],
        backoff: Backoff,
    ) -> Result:
        failures = count(1)
        while True:
            try:
                return await attempt()
            except temporary as error:
                delay_s = backoff.delay_s(next(failures), current_ports().entropy)
                await self._report_and_pause(name, error, delay_s)

    async def _report_and_pause(self, name: str, error: BaseException, delay_s: float) -> None:
        self.report_outage(name, error)
        self.report_nonfatal_error(f"Waiting for {name}, which will be retried: {explain(error)}", error)
        await self._pause(delay_s)

    async def _pause(self, delay_s: float) -> None:
        with suppress(TimeoutError):
            async with asyncio.timeout(delay_s):
                await self.interrupt.wait()
            raise Interrupted

    def _show(self) -> None:
        self.progress.step, self.progress.step_since_s = next(iter(self._running.values()), (None, 0.0))


def sentence(text: str) -> str:
    """Add a full stop to a string, unless it already ends in punctuation."""
    return text if text.endswith((".", "!", "?")) else f"{text}."


def _now_s() -> float:
    return asyncio.get_running_loop().time()
