"""Calls a sink's `write` and `flush`, and implements the `SinkTask` that the sink reports back to."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cached_property, partial
from pathlib import Path
from typing import Any, Final

from ottla.client.connecting.cluster import cluster_of
from ottla.client.consumer import Consumer
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import HandlerTimedOut, SkippedByOperator
from ottla.client.dead_letters.requests import place_of
from ottla.client.runtime.timed_call import TimedCall
from ottla.client.runtime.timeouts import Timeouts
from ottla.connect.api.connector import MaybeAsync, SelfReconnecting, Sink
from ottla.connect.api.errors import ConnectError, DataError, Retry, WriteRefused
from ottla.connect.api.records import SinkRecord
from ottla.connect.config.worker_config import WorkerConfig
from ottla.connect.core.task_spec import TaskSpec
from ottla.connect.tasks.connector_calls import CallFailed, ConnectorCalls
from ottla.protocol.ids import TopicPartition
from ottla.protocol.uuid import format_uuid

_ONLY_IN_WRITE: Final = "`reject` and `postpone` work only during the `write` call that received the record."


@dataclass
class Write:
    """The records passed to one `write`, and any rejections or postponements that the sink reported."""

    records: list[SinkRecord]
    originals: list[RawRecord]
    """The raw consumed record that corresponds to each of `records`."""
    rejected: dict[int, DataError] = field(default_factory=dict)
    postponed: dict[int, str | None] = field(default_factory=dict)
    """The reason for each postponed record. Like `rejected`, this is keyed by record index."""

    def index_of(self, record: SinkRecord) -> int:
        index = self._indexes.get((record.original_topic, record.original_partition, record.offset))
        if index is None:
            raise ConnectError(_ONLY_IN_WRITE)
        return index

    def part(self, records: Sequence[SinkRecord]) -> "Write":
        return Write(list(records), [self.originals[self.index_of(record)] for record in records])

    @cached_property
    def _indexes(self) -> dict[tuple[str, int, int], int]:
        return {place_of(record): index for index, record in enumerate(self.originals)}


class SinkCalls:
    """Runs one `write` or `flush` at a time, with a timeout. Also serves as the sink's `SinkTask`."""

    def __init__(
        self,
        sink: Sink,
        calls: ConnectorCalls,
        *,
        spec: TaskSpec,
        worker: WorkerConfig,
        consumer: Consumer[Any, Any],
        timeout_ms: int,
    ) -> None:
        self.connector, self.id = spec.id
        self.count = spec.count_of_tasks
        self._worker = worker
        self._sink = sink
        self._calls = calls
        self._consumer = consumer
        self._timeouts = Timeouts(timeout_ms)
        self._write: Write | None = None
        self._call: TimedCall[None] | None = None
        self.is_hung = False
        """Whether a call is still running despite being cancelled. If so, the sink must not be called
        again."""
        self.late_rejections: asyncio.Queue[tuple[RawRecord, DataError]] = asyncio.Queue()
        self.may_reject_late = False
        self._is_reopened = not isinstance(sink, SelfReconnecting)
        self.needs_reopening = False
        """Whether the sink's connection may be broken.

        If so, the sink is reopened before the next call, and loses its buffer.
        """

    # --- for the sink ----------------------------------------------------------------------------

    @property
    def cluster_id(self) -> str:
        return self._consumer.cluster_id

    def allows(self, path: Path) -> bool:
        return self._worker.allows(path)

    def reject(self, record: SinkRecord, reason: str) -> None:
        self._current.rejected[self._current.index_of(record)] = DataError(reason)

    def postpone(self, record: SinkRecord, reason: str | None) -> None:
        self._current.postponed[self._current.index_of(record)] = reason

    def partition_count(self, topic: str) -> int:
        return len(cluster_of(self._consumer).view.partitions_of(topic))

    def topic_id(self, topic: str) -> str:
        topic_id = cluster_of(self._consumer).view.topic_id(topic)
        return format_uuid(topic_id) if any(topic_id) else ""

    def late_rejection(self, record: SinkRecord) -> Callable[[DataError], None]:
        original = self._current.originals[self._current.index_of(record)]
        self.may_reject_late = True
        return lambda error: self.late_rejections.put_nowait((original, error))

    @property
    def _current(self) -> Write:
        if self._write is None:
            raise ConnectError(_ONLY_IN_WRITE)
        return self._write

    # --- for the task ----------------------------------------------------------------------------

    async def write(self, write: Write) -> None:
        """Call `write`. Raises HandlerTimedOut, SkippedByOperator, or `ConnectorCalls.attempt`'s errors."""
        records = list(write.records)  # copy, since the sink may mutate the list
        await self._run(partial(self._attempt, "write", self._sink.write, records), write)

    async def flush(self, write: Write | None = None) -> None:
        """Call `flush`. Raises the same errors as `write`, plus Interrupted.

        If `write` is None and the sink reconnects by itself, the call is retried after Retry.
        """
        call = self._calls.call if write is None and not self._is_reopened else self._attempt
        await self._run(partial(call, "flush", self._sink.flush), write)

    async def stored_offsets(self, partitions: Sequence[TopicPartition]) -> object:
        """Call `stored_offsets`, retrying after Retry. Raises CallFailed or Interrupted."""
        sink = self._sink
        if type(sink).stored_offsets is Sink.stored_offsets:
            return {}

        may_have_buffer = type(sink).flush is not Sink.flush and not self.needs_reopening
        attempt = self._calls.attempt if may_have_buffer else self._attempt
        call = partial(attempt, "stored_offsets", sink.stored_offsets, partitions)
        return await self._calls.steps.call_connector("the sink's stored_offsets", call)

    async def release(self, partitions: Sequence[TopicPartition]) -> None:
        """Call `release`, retrying after Retry. Raises CallFailed or Interrupted."""
        if not self.needs_reopening:
            await self._calls.call("release", self._sink.release, partitions)
        elif self._calls.is_open:
            with suppress(Retry, CallFailed):  # the connection is broken and about to be closed
                await self._calls.attempt("release", self._sink.release, partitions)

    async def _attempt(self, name: str, method: Callable[..., MaybeAsync[Any]], *arguments: Any) -> Any:
        """Call a method once, reopening the sink first if the previous call failed."""
        try:
            if self.needs_reopening:
                await self._calls.reopen(self._sink)
                self.needs_reopening = False
            return await self._calls.attempt(name, method, *arguments)
        except (Retry, CallFailed, asyncio.CancelledError) as error:
            is_rejection = isinstance(error, CallFailed) and isinstance(error.cause, DataError | WriteRefused)
            self.needs_reopening = self._is_reopened and not is_rejection
            raise

    async def _run(self, work: Callable[[], Awaitable[None]], write: Write | None) -> None:
        assert self._call is None, "calls to a sink must not overlap"
        assert not self.is_hung, "a hung call must end the task"

        self._write = write
        self._call = call = TimedCall(work, self._timeouts, self._overdue)
        try:
            await call.result()
        except (HandlerTimedOut, SkippedByOperator):
            self.is_hung = not await call.wait_until_ended_or_hung()
            raise
        finally:
            self._write = None
            self._call = None

    def _overdue(self) -> HandlerTimedOut:
        return HandlerTimedOut(f"The call took longer than handler.timeout.ms={self._timeouts.timeout_ms}.")

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Cancel the current call if it includes this record."""
        originals = self._write.originals if self._write else ()
        if self._call and any(place_of(record) == (*partition, offset) for record in originals):
            self._call.give_up(SkippedByOperator("An operator skipped one of the records in this call."))
