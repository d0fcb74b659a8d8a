"""Tracks a consumer's handler calls, progress and health while it processes records."""

import asyncio
import logging
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping, Sequence
from concurrent.futures import Executor, ThreadPoolExecutor
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Any, Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.client.connecting.cluster import Cluster
from ottla.client.consuming.dead_letters import described, format_safe_error
from ottla.client.consuming.record_queue import partition_of
from ottla.client.consuming.record_reader import TypedTopics, decode
from ottla.client.consuming.user_code import AsyncHandler, call_handler, call_in_loop, unwrap_exits
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.core.failure_policy import Action, Decision, HandlerTimedOut
from ottla.client.core.health import Health, WaitingRecord
from ottla.client.core.outages import is_kafka_outage
from ottla.client.core.progress_watch import ProgressWatch
from ottla.client.dead_letters.requests import place_of
from ottla.client.producing.enqueued_writes import ENQUEUED_WRITES, EnqueuedWrites
from ottla.client.runtime.error_details import log_failure
from ottla.client.runtime.ports import current_ports
from ottla.client.runtime.timed_call import TimedCall
from ottla.client.runtime.timeouts import Timeouts
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.errors import ApiError, ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition

HandlerCall = TimedCall[None]
HANDLED_RECORDS: ContextVar[Sequence[RawRecord]] = ContextVar("HANDLED_RECORDS", default=())
"""The record or batch that the current handler is processing, for use by `commit`."""
_OWNERSHIP_ERRORS = (
    ErrorCode.REBALANCE_IN_PROGRESS,
    ErrorCode.ILLEGAL_GENERATION,
    ErrorCode.UNKNOWN_MEMBER_ID,
    ErrorCode.STALE_MEMBER_EPOCH,
    ErrorCode.FENCED_MEMBER_EPOCH,
    ErrorCode.INVALID_RECORD_STATE,
)
"""Commit errors that mean the partitions or records may now belong to another consumer."""
_SAMPLES_PER_STALL_TIMEOUT: Final = 10
_log = logging.getLogger("ottla.client")


class ProcessingState:
    """State shared by a consumer and its processor, from which health and metrics are derived."""

    def __init__(self, cluster: Cluster, topics: TypedTopics, stall_timeout_ms: int) -> None:
        self._cluster = cluster
        self._topics = topics
        self._stall_timeout_ms = stall_timeout_ms
        self.stopped = asyncio.Event()
        self.is_active = False
        self.is_closing = False
        self.caller_thread: Executor | None = None
        """The thread that called `process`. Only a blocking consumer sets this."""
        self.progress = ProgressWatch(stall_timeout_ms)
        self.start_problem = ""
        """The reason that the consumer can't start reading its new partitions. Problems with the brokers
        aren't recorded here."""
        self._now_s: Callable[[], float] = float
        """The event loop's clock, once the consumer has started."""
        self._wall_s = current_ports().wall_s
        self.threads = Executor()
        """Runs synchronous handlers inside an `active` block."""
        self._timeouts = Timeouts(0)
        self._calls: dict[HandlerCall, Sequence[RawRecord]] = {}
        """Calls whose result is still awaited, plus abandoned calls that may still be running."""
        self._other_calls: list[tuple[int, str]] = []
        """The start time and name of each running application callback, other than record handlers."""
        self._failure: Exception | None = None
        self._outages: set[Hashable] = set()
        """The records, partitions or transactions whose last error was an outage."""
        cluster.metrics.watch_gauge("processing.stalled", self._count_stalls)

    @contextmanager
    def active(self, concurrency: int, handler_timeout_ms: int) -> Iterator[None]:
        """Set up and tear down the state for one `process` call. Re-raises a handler's SystemExit."""
        if self.is_active:
            raise RuntimeError(
                "This consumer is already processing records. To process records in parallel, use "
                "`concurrency`."
            )

        self.is_active = True
        self._failure = None
        self._timeouts = Timeouts(handler_timeout_ms)
        self._now_s = asyncio.get_running_loop().time
        self.progress = ProgressWatch(self._stall_timeout_ms)

        self._cluster.metrics.watch_gauge("processing.outage", lambda: min(len(self._outages), 1))
        for name in ("retry", "dead.letter", "call", "time.ns"):
            self._cluster.metrics.count(f"processing.{name}", 0)

        pool = ThreadPoolExecutor(concurrency, "ottla.handler")
        self.threads = (self.caller_thread if concurrency == 1 else None) or pool
        try:
            with unwrap_exits():
                yield
        except Exception as error:
            self._failure = error
            raise
        finally:
            self.is_active = False
            self.progress = ProgressWatch(self._stall_timeout_ms)
            self._outages.clear()
            self._timeouts.close()
            pool.shutdown(wait=False)

    # --- handler calls ---------------------------------------------------------------------------

    def start_call(
        self,
        handler: AsyncHandler,
        records: Sequence[RawRecord],
        writes: EnqueuedWrites,
        *,
        failures: int,
        as_list: bool = False,
    ) -> HandlerCall:
        """Start `handler` in the background, and return a call to pass to `result_of`.

        `failures` is the number of attempts that have already failed.
        """

        async def handle() -> None:
            decoded = await call_in_loop(self._decode, records, failures)
            HANDLED_RECORDS.set(records)
            ENQUEUED_WRITES.set(writes)

            started_s = self._now_s()
            try:
                await call_handler(handler, decoded if as_list else decoded[0])
            finally:
                writes.is_open = False
                self._cluster.metrics.count("processing.call")
                self._cluster.metrics.count("processing.time.ns", int((self._now_s() - started_s) * 1e9))

        call = TimedCall(handle, self._timeouts, partial(self._timeout_error, writes))
        self._calls[call] = records
        return call

    async def result_of(self, call: HandlerCall) -> None:
        """Wait for the handler to return or time out. Raises the handler's error, or HandlerTimedOut."""
        try:
            await call.result()
        finally:
            if call.has_ended:
                self._calls.pop(call, None)

    def abandon_call(self, partition: TopicPartition, offset: int, error: Exception) -> None:
        """Cancel the running call for a record, if there is one."""
        for call, records in self._calls.items():
            if any(place_of(record) == (*partition, offset) for record in records):
                call.give_up(error)

    def forget_ended_calls(self) -> bool:
        """Forget abandoned calls that have since finished, and return whether no calls remain."""
        self._calls = {call: records for call, records in self._calls.items() if not call.has_ended}
        return not self._calls

    async def _decode(self, records: Sequence[RawRecord], failures: int) -> list[ConsumerRecord[Any, Any]]:
        """Decode the records afresh for each attempt, because a handler may mutate their values."""
        try:
            decoded = await decode(self._topics, records)
        except RegistryError as error:
            error.is_temporary = True  # even a rejection isn't the record's fault
            raise

        return (
            [record._replace(attempt=record.attempt + failures) for record in decoded]
            if failures
            else decoded
        )

    def _timeout_error(self, writes: EnqueuedWrites) -> Exception:
        text = f"The handler did not return within handler_timeout_ms={self._timeouts.timeout_ms}."
        if writes.longest_wait_s * 1000 > self._timeouts.timeout_ms / 2:
            return CallTimedOut(
                f"{text} It spent most of that time waiting for the brokers to accept a record."
            )
        return HandlerTimedOut(text) if self.has_brokers else CallTimedOut(f"{text} No broker is responding.")

    @contextmanager
    def committing(self) -> Iterator[None]:
        """Wrap a `commit` call. Inside a handler, outage and rebalance errors are logged, not raised.

        By then the handler has done its work, so raising would either repeat that work or dead-letter the
        record.
        """
        try:
            yield
        except KafkaError as error:
            is_in_handler = self.is_active and bool(HANDLED_RECORDS.get())
            has_moved = isinstance(error, ApiError) and error.code in _OWNERSHIP_ERRORS
            if not (is_in_handler and (has_moved or is_kafka_outage(error))):
                raise
            _log.warning("A commit in a handler failed, but processing continues: %s", error)

    # --- progress --------------------------------------------------------------------------------

    def begin(self, record: RawRecord) -> None:
        """Called before each attempt to process a record."""
        self.progress.begin(partition_of(record), record.offset, self._now_ms())

    @contextmanager
    def calling(self, name: str) -> Iterator[None]:
        """Track an application callback that blocks all records, so that health checks report a hang."""
        call = self._now_ms(), name
        self._other_calls.append(call)
        try:
            yield
        finally:
            self._other_calls.remove(call)

    def finish(self, record: RawRecord) -> None:
        self.progress.finish(partition_of(record), record.offset, self._now_ms())

    def fail(self, waiter: Hashable, record: RawRecord, error: Exception, decision: Decision) -> None:
        """Called when an attempt fails. `waiter` is the record or its partition."""
        self.progress.fail(partition_of(record), record.offset, error)
        self.report(waiter, described(record), error, decision)

    def fail_batch(self, count: int, firsts: Iterable[RawRecord], error: Exception) -> None:
        """Called when a batch of `count` records fails. `firsts` holds each partition's first record."""
        for record in firsts:
            self.progress.fail(partition_of(record), record.offset, error)
        message = "Retrying a batch of %d records one record at a time: %s"
        log_failure(_log, error, message, count, format_safe_error(error))

    def report(self, waiter: Hashable, subject: str, error: Exception, decision: Decision) -> None:
        """Log and count a failure. Each outage is logged only once.

        `subject` describes `waiter` in the log message.
        """
        if decision.action is Action.WAIT:
            if not self._outages:
                message = "%s is waiting for an outage to end: %s"
                log_failure(_log, error, message, subject, format_safe_error(error))
            self._outages.add(waiter)
            return

        self.end_outage(waiter)
        if decision.action is Action.RETRY:
            self._cluster.metrics.count("processing.retry")
            message = "%s, retrying in %d ms: %s"
            log_failure(_log, error, message, subject, decision.delay_ms, format_safe_error(error))

    def count_dead_letters(self, count: int = 1) -> None:
        self._cluster.metrics.count("processing.dead.letter", count)

    def end_outage(self, waiter: Hashable) -> None:
        """Called when `waiter` has succeeded or been abandoned."""
        if waiter in self._outages:
            self._outages.remove(waiter)
            if not self._outages:
                _log.warning("No records are blocked by an outage any more.")

    async def watch_application(self, unhandled: Callable[[], Mapping[TopicPartition, int]]) -> None:
        """Monitor the progress of an application that polls for records, until cancelled.

        `unhandled` returns the first offset in each partition that has records to handle. These offsets are
        sampled, because tracking every record would slow down the application's loop.
        """
        self._now_s = asyncio.get_running_loop().time
        previous: Mapping[TopicPartition, int] = {}
        while True:
            await asyncio.sleep(self._stall_timeout_ms / 1000 / _SAMPLES_PER_STALL_TIMEOUT)
            if self.is_active:
                previous = {}
            elif (offsets := unhandled()) != previous:
                previous = offsets
                self.progress = ProgressWatch(self._stall_timeout_ms)
                for partition, offset in offsets.items():
                    self.progress.begin(partition, offset, self._now_ms())

    # --- health ----------------------------------------------------------------------------------

    @property
    def has_brokers(self) -> bool:
        """Whether any broker is responding.

        If no broker is responding, a slow handler may just be waiting for its producer.
        """
        return self._cluster.health(is_started=True).is_ready

    def waiting_records(self) -> tuple[WaitingRecord, ...]:
        return self.progress.waiting_records(self._now_ms(), int(self._wall_s() * 1000))

    def health(self, failure: BaseException | None, *, is_started: bool) -> Health:
        """Return the consumer's health. `failure` is the error that its next poll would raise."""
        is_open = is_started and not (self.is_closing or self._cluster.is_closed)
        error = self._failure or (failure if is_open else None)
        if isinstance(error, Exception):
            return Health("failed", format_safe_error(error))
        if not is_open:
            return Health("stopped") if self.is_closing else self._cluster.health(is_started=is_started)

        waiting = self.waiting_records()
        for call, (record, *_) in self._calls.copy().items():  # copied because other threads call this
            if call.is_hung:
                return Health(
                    "hung", f"{described(record)} is stuck in a handler that can't be cancelled.", waiting
                )

        connections = self._cluster.health(is_started=True)
        if problem := connections.reason or self.start_problem or self._overdue_call():
            return Health("waiting", problem, waiting)
        return Health.of_reader(waiting)

    def _overdue_call(self) -> str:
        for started_ms, name in self._other_calls.copy():
            if self._now_ms() >= started_ms + self._stall_timeout_ms:
                return f"{name} did not return within stall_timeout_ms={self._stall_timeout_ms}."
        return ""

    def _count_stalls(self) -> int:
        return sum(record.stalls_partition for record in self.waiting_records())

    def _now_ms(self) -> int:
        return int(self._now_s() * 1000)
