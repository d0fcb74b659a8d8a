"""The state of a `process` call: whether it must stop, waits for an outage, or has failed."""

import asyncio
import logging
from collections.abc import Hashable, Iterator
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.dead_letters import loggable
from ottla.client.consuming.record_reader import TypedTopics, decode
from ottla.client.consuming.user_code import call_handler, call_in_loop, raising_exits
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import Action, Decision
from ottla.client.core.health import Health
from ottla.client.core.outages import is_kafka_outage
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError

HANDLED_RECORD: ContextVar[RawRecord | None] = ContextVar("HANDLED_RECORD", default=None)
"""In a handler: its record. `commit` needs it."""
_OWNERSHIP_ERRORS = (
    ErrorCode.REBALANCE_IN_PROGRESS,
    ErrorCode.ILLEGAL_GENERATION,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.STALE_MEMBER_EPOCH,
    ErrorCode.FENCED_MEMBER_EPOCH,
    ErrorCode.INVALID_RECORD_STATE,
)
"""The errors of a commit whose partitions or records may belong to another consumer by now."""
_log = logging.getLogger("ottla.client")


class ProcessingState:
    """The state that a consumer shares with its processor, and the source of its health and metrics."""

    def __init__(self, cluster: Cluster, topics: TypedTopics) -> None:
        self._cluster = cluster
        self._topics = topics
        self.stopped = asyncio.Event()
        self.is_active = False
        self.caller_thread: Executor | None = None
        """Set by a blocking consumer: the thread that has called `process`."""
        self._threads: Executor | None = None
        self._failure: Exception | None = None
        self._outages: dict[Hashable, str] = {}
        """The error of each record, partition or transaction that waits for the end of an outage."""

    @contextmanager
    def active(self, concurrency: int) -> Iterator[None]:
        """Enclose a call of `process`. Raises a handler's SystemExit."""
        if self.is_active:
            raise RuntimeError("This consumer is processing records already. Use `concurrency`.")
        self.is_active = True
        self._failure = None
        self._cluster.metrics.watch_gauge("processing.outage", lambda: min(len(self._outages), 1))
        self._cluster.metrics.count("processing.retry", 0)
        pool = ThreadPoolExecutor(concurrency, "ottla.handler")
        self._threads = (self.caller_thread if concurrency == 1 else None) or pool
        try:
            with raising_exits():
                yield
        except Exception as error:
            self._failure = error
            raise
        finally:
            self.is_active = False
            self._outages.clear()
            pool.shutdown(wait=False)

    async def handle(self, handler: Any, record: RawRecord) -> None:
        """Decode a record and call `handler`. Each attempt decodes again: handlers may change values."""
        try:
            decoded = await call_in_loop(decode, self._topics, record)
        except RegistryError as error:
            error.is_temporary = (
                True  # even a refusal, such as a missing permission, is not the record's fault
            )
            raise
        token = HANDLED_RECORD.set(record)
        try:
            await call_handler(self._threads, handler, decoded)
        finally:
            HANDLED_RECORD.reset(token)

    @contextmanager
    def committing(self) -> Iterator[None]:
        """Enclose a call of `commit`. In a handler, only log a failure that an outage or a rebalance causes.

        The handler has done its work. An error would repeat that work, or make the record a dead letter.
        """
        try:
            yield
        except KafkaError as error:
            is_in_handler = self.is_active and HANDLED_RECORD.get() is not None
            has_moved = isinstance(error, ApiError) and error.code in _OWNERSHIP_ERRORS
            if not (is_in_handler and (has_moved or is_kafka_outage(error))):
                raise
            _log.warning("A commit in a handler failed, and processing goes on: %s", error)

    async def until_thread_is_idle(self) -> None:
        """Wait for the only handler thread, which a cancellation can't interrupt."""
        if self._threads is not self.caller_thread:
            await asyncio.get_running_loop().run_in_executor(self._threads, lambda: None)

    def report(self, waiter: Hashable, subject: str, error: Exception, decision: Decision) -> None:
        """Log and count a failure. `subject` names `waiter` in the log. An outage is logged once."""
        if decision.action is Action.WAIT:
            if not self._outages:
                _log.warning("%s waits for the end of an outage: %s", subject, loggable(error))
            self._outages[waiter] = loggable(error)
            return
        self.end_outage(waiter)
        if decision.action is Action.RETRY:
            self._cluster.metrics.count("processing.retry")
            _log.warning("%s, retrying in %d ms: %s", subject, decision.delay_ms, loggable(error))

    def end_outage(self, waiter: Hashable) -> None:
        """Called when `waiter` has succeeded, or was given up."""
        if self._outages.pop(waiter, None) and not self._outages:
            _log.warning("No record waits for the end of an outage any more.")

    def health(self, failure: BaseException | None, *, is_started: bool) -> Health:
        """Return the health of the consumer. `failure` is the error that its next poll would raise."""
        is_open = is_started and not self._cluster.is_closed
        error = self._failure or (failure if is_open else None)
        if isinstance(error, Exception):
            return Health("failed", loggable(error))
        health = self._cluster.health(is_started=is_started)
        reasons = list(self._outages.values())  # a copy, because other threads read the health
        return Health("waiting", reasons[0]) if health and reasons else health
