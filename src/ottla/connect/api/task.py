"""The interfaces through which a connector interacts with its task."""

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager
from pathlib import Path
from typing import Protocol

from ottla.connect.api.errors import DataError
from ottla.connect.api.records import Position, SinkRecord, SourceRecord


class ConnectorTask(Protocol):
    """The base interface for the tasks that share a connector's work."""

    connector: str
    """The name of the connector."""
    id: int
    """The index of the task, from 0 to `count` - 1."""
    count: int

    def allows(self, path: Path) -> bool:
        """Return whether the worker allows access to a file.

        The worker has already checked all `Path` settings.
        """


class SourceTask(ConnectorTask, Protocol):
    r"""The interface through which a source writes records and reads its offsets.

    Java: `SourceTaskContext`.

    Example:
        ```python
        class Analyser(Source):
            host: str
            port: int
            topic: str

            async def run(self) -> None:
                with suppress(OSError):
                    reader, writer = await asyncio.open_connection(self.host, self.port)
                    with closing(writer):
                        while (line := await reader.readline()).endswith(b"\n"):  # not half a line
                            text = line.decode(errors="backslashreplace").strip()
                            await self.task.send(SourceRecord(topic=self.topic, value=text))
                raise Retry("The analyser is not connected.")
        ```
    """

    @property
    def is_exactly_once(self) -> bool:
        """Whether records and their offsets are written in the same transaction.

        If not, Kafka can contain records whose offsets are not stored yet.
        """

    def offset(self, partition: Position) -> Position | None:
        """Return the `source_offset` of the last record in a source partition, or None if there is none.

        Java: `OffsetStorageReader.offset`.
        """

    def stored_offset(self, partition: Position) -> Position | None:
        """Return the offset at which a new task would resume.

        The source may delete data before this offset.
        """

    def offsets(self) -> list[tuple[Position, Position]]:
        """Return all of the connector's source partitions, paired with their offsets."""

    async def enqueue(self, record: SourceRecord, on_durable: Callable[[], object] | None = None) -> None:
        """Add a record to the buffer, waiting only if the buffer is full.

        Args:
            on_durable: Called once the record can no longer be lost, so that you can acknowledge it.
                Callbacks run in record order within a source partition, and must not block.
        """

    async def send(self, record: SourceRecord) -> None:
        """Write a record, and wait until it is durable. Concurrent calls share produce requests."""

    async def offer(self, record: SourceRecord) -> bool:
        """Like `send`, but raise DataError if the record is invalid, so that you can notify its sender.

        Returns False if a transformation dropped the record. The task stores the offset only if the record
        was written. The task applies `errors.tolerance` and writes a dead letter only if the record's
        `original` is set.
        """

    def count_duplicate(self) -> None:
        """Count a dropped duplicate in the task's status and metrics."""

    def warn(self, text: str | None) -> None:
        """Show an ongoing problem and its fix in the task's status and metrics. Pass None to clear it."""

    def report(self, activity: str | None) -> None:
        """Show the progress of a long operation, such as a snapshot, in the task's status.

        Pass None to clear the progress.
        """

    async def advance(self, partition: Position, offset: Position | None) -> None:
        """Set the offset of a source partition without writing a record.

        If `offset` is None, delete the offset.
        """

    def transaction(self) -> AbstractAsyncContextManager[None]:
        """With exactly-once delivery, write all records in the `async with` block atomically.

        An exception aborts the transaction, and rolls back the positions that `offset` returns. Inside the
        block, use `enqueue` rather than `send`.

        Java: `TransactionContext` (KIP-618).
        """


class SinkTaskExtras(ConnectorTask, Protocol):
    """`SinkTask` methods for targets with special needs. Most sinks don't use them."""

    def postpone(self, record: SinkRecord, reason: str | None) -> None:
        """Report during `write` that a record was not written because it depends on another record.

        Also postpone the later records in the same partition, with None as their `reason`. You may write
        those later records instead, at the risk of duplicates. The task passes the postponed records to a
        later `write`, while other partitions continue. A postponed record waits until it is written or an
        operator skips it.
        """

    def partition_count(self, topic: str) -> int:
        """Return the number of partitions in a consumed topic, including those assigned to other tasks."""

    def topic_id(self, topic: str) -> str:
        """Return a consumed topic's id, or an empty string if it is unknown.

        A topic gets a new id when it is recreated, and offsets that were stored for the old one are invalid.
        """

    def late_rejection(self, record: SinkRecord) -> Callable[[DataError], None]:
        """During an async `write`, return a function that rejects the record after `write` has returned.

        The function keeps the record in memory. Before stopping, the task calls the sink's `release`, which
        can wait for the last responses.
        """


class SinkTask(SinkTaskExtras, Protocol):
    """The interface through which a sink identifies its task and rejects records.

    Java: `SinkTaskContext`.

    Example:
        ```python
        for record in records:
            if record.key is None:
                self.task.reject(record, "The record has no key.")
        ```
    """

    @property
    def cluster_id(self) -> str:
        """The Kafka cluster id, available once `stored_offsets` is first called."""

    def reject(self, record: SinkRecord, reason: str) -> None:
        """Report during `write` that the target will never accept this record. Treated like a `DataError`.

        `reason` appears in logs, so it must not contain any part of the record.

        Java: `ErrantRecordReporter.report` (KIP-610).
        """
