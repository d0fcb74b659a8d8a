"""The base classes for source and sink connectors.

You can override each method with either an `async` or a plain function. Plain methods are allowed to block,
because the task runs them all in one dedicated thread.
"""

from abc import ABC, abstractmethod
from collections.abc import AsyncIterable, Awaitable, Iterable, Mapping, Sequence
from inspect import isasyncgenfunction, isgeneratorfunction, unwrap
from typing import ClassVar, TypeAlias, TypeVar, cast

from ottla.config.config_exception import ConfigException
from ottla.connect.api.blocking import BlockingTask, running_loop
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.record_guard import GuardedTask
from ottla.connect.api.records import Header, Position, SinkRecord, SourceRecord
from ottla.connect.api.task import SinkTask, SourceTask
from ottla.protocol.ids import TopicPartition

Result = TypeVar("Result")
MaybeAsync: TypeAlias = Awaitable[Result] | Result


class Connector(Plugin, ABC):
    """The base class for sources and sinks. Each task has its own instance, in its own process.

    Java: `Connector` and `Task`.
    """

    split_interval_ms: ClassVar[int | None] = None
    """How often `split` is called again, for example to find new tables.

    If None, `split` is not called periodically.
    """

    def __init_subclass__(cls) -> None:
        super().__init_subclass__()
        for name in vars(cls).keys() & {"open", "close", "run", "write", "flush"}:
            method = unwrap(vars(cls)[name])
            if isgeneratorfunction(method) or isasyncgenfunction(method):
                raise ConfigException(
                    f"{cls.__name__}.{name} must not `yield`, or its code never runs. Only `poll` may."
                )

    @classmethod
    def with_defaults(cls, properties: dict[str, str]) -> dict[str, str]:
        """Return the settings, adding this connector's defaults for common ones such as `errors.*`."""
        return properties

    def unused_settings(self) -> Sequence[str]:
        """Return the settings that other settings make redundant.

        The returned settings are reported in a single warning.
        """
        return ()

    @abstractmethod
    def split(self, tasks_max: int) -> MaybeAsync[Sequence[Mapping[str, str]]]:
        """Return one mapping per task, with the settings that the task overrides.

        Java: `Connector.taskConfigs`.
        """

    def open(self) -> MaybeAsync[None]:
        """Connect to the external system. Called before the task transfers any records.

        After an outage or an unexpected error, the task calls `close`, and then `open` again.

        Java: `Task.start`.
        """
        return None

    def close(self) -> MaybeAsync[None]:
        """Release the resources acquired by `open`.

        This method is called last, even after an error. It isn't called if `open` failed.

        Java: `Task.stop`.
        """
        return None


class Source(Connector):
    """Reads records from an external system. Override `poll`, or `run` if the system pushes data.

    Java: `SourceConnector` and `SourceTask`.

    Example:
        ```python
        class Counter(Source):
            topic: str

            async def poll(self) -> list[SourceRecord]:
                last = self.task.offset({"counter": 0}) or {"number": 0}
                offset = {"number": last["number"] + 1}
                return [
                    SourceRecord(
                        topic=self.topic, value=offset, source_partition={"counter": 0}, source_offset=offset
                    )
                ]
        ```
    """

    can_resume_exactly: ClassVar[bool] = False
    """Whether the source can resume exactly after a stored offset. Required for exactly-once delivery."""
    poll_interval_ms: ClassVar[int] = 200
    """How long to wait before polling again when `poll` returns no records."""

    @property
    def task(self) -> SourceTask:
        """The task that runs this instance. Available once `open` is called."""
        return self._task

    @task.setter
    def task(self, task: SourceTask) -> None:
        self._task = cast("SourceTask", GuardedTask(task, running_loop()))
        self._blocking = BlockingTask(self._task)

    @property
    def blocking(self) -> BlockingTask:
        """The synchronous version of `task`, for plain methods and for threads that a library starts."""
        return self._blocking

    def split(self, tasks_max: int) -> MaybeAsync[Sequence[Mapping[str, str]]]:
        """Return the settings for each task.

        The default is a single task, because multiple tasks would all read the same records.
        """
        return [{}]

    def poll(self) -> MaybeAsync[Iterable[SourceRecord]] | AsyncIterable[SourceRecord]:
        """Return or yield the records after `self.task.offset(...)`. Raise Retry during an outage.

        Java: `SourceTask.poll`.
        """
        raise NotImplementedError

    def run(self) -> MaybeAsync[None]:
        """Pass records to `self.task.send` or `enqueue` until cancelled. Replaces `poll`.

        A plain `run` should use `self.blocking`, and return once `self.blocking.wait_for_stop` reports a
        shutdown. If `run` raises Retry, the task reopens the source and calls `run` again. If `run` returns
        before the task stops, the task shows a warning and does not call `run` again.
        """
        raise NotImplementedError

    async def drain(self) -> None:
        """Called when the task stops: stop receiving, and send or enqueue the records already received.

        Override this method if senders do not resend unacknowledged records. Doing so changes how the task
        behaves. The task keeps running while its worker can't reach the group, so another worker may run the
        same task at the same time. The task's producer never times out, and uses transactions only with
        `can_resume_exactly`. Finally, the source is not reopened after Retry, because reopening would discard
        the records that the source has received.
        """

    @property
    def has_backlog(self) -> bool:
        """Whether received records are still waiting to be written, for sources that override `drain`.

        A rebalance won't stop the task while this is true.
        """
        return False

    def type_headers(self, record: SourceRecord) -> tuple[Header, ...]:
        """Return headers that describe a record's types when the converter writes schemaless JSON.

        This is called after the transformations, and must not block. If you don't override it, the task lists
        the fields whose schema names a logical type, such as a date or a decimal.
        """
        del record
        return ()

    def check_offset(self, partition: Position | None, offset: Position) -> None:
        """Validate an offset set by an operator (KIP-875). Raise ConnectError if it is unusable.

        Java: `SourceConnector.alterOffsets`.
        """


class SinkExtras(Connector):
    """Optional `Sink` hooks for targets with special needs. The defaults suit most sinks."""

    needs_exact_numbers: ClassVar[bool] = False
    """Whether fractional numbers in schemaless JSON arrive as exact `Decimal` values instead of `float`."""

    @property
    def uses_key(self) -> bool:
        """Whether the sink reads `record.key`. If not, a key in an unexpected format can't stop it.

        The key is then None, unless a transformation uses it.
        """
        return True

    @property
    def applies_type_headers(self) -> bool:
        """Whether the sink decodes fields by their type header, and so doesn't need their plain form.

        :meta private:
        """
        return False

    @property
    def forwards_bytes(self) -> bool:
        """Whether a source's binary value stays bytes, even if it holds JSON or text.

        :meta private:
        """
        return False

    @property
    def accepts_replays(self) -> bool:
        """Whether the sink can write replayed dead letters.

        By default it can, unless it overrides `stored_offsets`. A sink that stores offsets must write a
        record marked `is_replay` even though the record's offset is old, and must not store that offset.
        """
        return getattr(type(self), "stored_offsets", None) is Sink.stored_offsets

    @property
    def flush_interval_ms(self) -> int | None:
        """How often `flush` is called. If None, the worker's `offset.flush.interval.ms` applies."""
        return None

    def batches(self, records: Sequence[SinkRecord]) -> MaybeAsync[Sequence[Sequence[SinkRecord]]]:
        """With `commits_each_write`, split the records into one batch per `write`, preserving order.

        Records that aren't in any batch are skipped. By default, each record is its own batch.
        """
        return [[record] for record in records]


class Sink(SinkExtras):
    """Writes records to an external system. Subclasses only need to implement `write`.

    Java: `SinkConnector` and `SinkTask`.

    Example:
        ```python
        class Printer(Sink):
            prefix: str = ">"

            async def write(self, records: Sequence[SinkRecord]) -> None:
                for record in records:
                    print(self.prefix, record.value)
        ```
    """

    commits_each_write: ClassVar[bool] = False
    """Whether the task flushes and commits after each `write`.

    Enable this if the receiver acts on every message, so that a shutdown or a crash repeats at most the
    `write` in progress. Each `write` receives a single record, unless the sink overrides `batches`.
    """
    keeps_partition_order: ClassVar[bool] = False
    """Whether a record awaiting a retry blocks its whole partition rather than just its key.

    Sinks that override `flush` or `stored_offsets` always preserve partition order.
    """

    @property
    def task(self) -> SinkTask:
        """The task that runs this instance. Available once `open` is called."""
        return self._task

    @task.setter
    def task(self, task: SinkTask) -> None:
        self._task = task

    def split(self, tasks_max: int) -> MaybeAsync[Sequence[Mapping[str, str]]]:
        """Return the settings for each task.

        Default: `tasks.max` identical tasks, which share the partitions.
        """
        return [{}] * tasks_max

    @abstractmethod
    def write(self, records: Sequence[SinkRecord]) -> MaybeAsync[None]:
        """Write records to the target, or buffer them until the next `flush`.

        Raise Retry if the target is unavailable. After any error, the task retries the records one at a time
        to find out which record caused the error.

        Java: `SinkTask.put`.
        """

    def flush(self) -> MaybeAsync[None]:
        """Make all records from earlier `write` calls durable. Their offsets are committed afterwards.

        Java: `SinkTask.flush`.
        """
        return None

    def stored_offsets(
        self, partitions: Sequence[TopicPartition]
    ) -> MaybeAsync[Mapping[TopicPartition, int | tuple[int, str]]]:
        """Return the next offset to consume for each newly assigned partition, if the target stores offsets.

        A sink that writes records and offsets in one transaction stores each record exactly once. Store
        `task.cluster_id` with each offset, and return the pair. The task fails if an offset has a different
        cluster id. If the cluster was restored from a backup, the task also fails if an offset has no id.

        Java: `SinkTaskContext.offset`.
        """
        return {}

    def release(self, partitions: Sequence[TopicPartition]) -> MaybeAsync[None]:
        """Discard the records buffered for revoked partitions.

        The task calls `flush` first. If `flush` raises Retry, the next owner rereads these records.

        Java: `SinkTask.close`.
        """
        return None


class SelfReconnecting:
    """Marks a built-in connector that reconnects by itself, because `close` would discard its state."""


def has_state(sink: Sink) -> bool:
    """Return whether a sink buffers records or stores its own offsets."""
    return type(sink).flush is not Sink.flush or type(sink).stored_offsets is not Sink.stored_offsets
