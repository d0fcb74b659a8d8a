"""Runs a sink without a broker."""

import asyncio
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Any, Final

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord, check_is_raw
from ottla.client.core.stored_offset import StoredOffset, stored_offsets_of
from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.connector import MaybeAsync, SelfReconnecting, Sink, has_state
from ottla.connect.api.errors import DataError, Retry
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.records import SinkRecord
from ottla.connect.api.schema import Schema
from ottla.connect.tasks.pipeline import StageError
from ottla.protocol.ids import TopicPartition
from ottla.testing.connect.driver import Config, Driver, Result

_PAUSE_S: Final = 0.001


class SinkDriver(Driver):
    """Runs a sink without a worker, simulating the first topic in `topics` with a single partition.

    It takes the same arguments as `SourceDriver`. A sink method that raises Retry is called again
    immediately. Before a retry of `write`, the sink is reopened, unless it overrides `flush` or
    `stored_offsets`.

    Example:
        ```python
        with SinkDriver(Table, {"topics": "pulse", "file": tmp_path / "ward.db"}) as sink:
            sink.write({"bed": 7, "bpm": 72})
            sink.commit()
        ```
    """

    def __init__(
        self,
        sink: type[Sink] | str,
        config: Config,
        *,
        plugins: Sequence[type[Plugin]] = (),
        timeout_ms: int = 5_000,
    ) -> None:
        self.failed_offsets: list[int] = []
        """The offsets of the records that `errors.tolerance=all` has skipped. Offsets start at 0."""
        self._log: list[RawRecord] = []
        self._committed = 0
        super().__init__(sink, {"topics": "test", **config}, plugins, timeout_ms / 1000)

    def write(self, *values: Any, key: Any = None, schema: Schema | None = None) -> None:
        """Append records to the topic and pass them to the sink in one call. Sink errors propagate.

        The sink first receives any postponed records or, after a restart, the uncommitted records. Keys and
        values that are bytes are appended unchanged, but the sink's converters still decode them.
        """
        topic = self._partition.topic
        pipeline = self._pipeline
        raw_key, headers = (key, ()) if isinstance(key, bytes) else pipeline.encode_key(topic, key)

        for value in values:
            raw = (
                value
                if isinstance(value, bytes)
                else pipeline.value_converter.serialize(topic, schema, value)
            )
            self._log.append(ConsumerRecord(topic, 0, len(self._log), wall_ms(), raw_key, raw, headers))
        self._run("write the records", self._deliver())

    def write_records(self, records: Iterable[ConsumerRecord[Any, Any]]) -> None:
        """Like `write`, but for records as Kafka holds them, with their bytes, headers and timestamps.

        They come from `SourceDriver.read_records`, or from a Streams driver's `read_records` with a topic
        that has no types, such as `Topic("report")`. Raises ValueError for a record from another topic than
        the sink's, and TypeError for one that is already deserialized.
        """
        topic = self._partition.topic
        added = list(records)
        for record in added:
            check_is_raw(record)
            if record.topic != topic:
                raise ValueError(
                    f'The sink reads {topic}, not {record.topic}. Set "topics" to {record.topic}.'
                )

        for record in added:
            self._log.append(record._replace(partition=0, offset=len(self._log)))
        self._run("write the records", self._deliver())

    def commit(self) -> None:
        """Call the sink's `flush`, and commit the records that it has received."""
        self._run("flush", self._call(self._sink.flush))
        self._committed = min((record.offset for record in self._postponed), default=self._position)

    @property
    def cluster_id(self) -> str:
        return "test"

    def reject(self, record: SinkRecord, reason: str) -> None:
        self._rejected.append((record.offset, DataError(reason)))

    def postpone(self, record: SinkRecord, reason: str | None) -> None:
        del reason
        self._postponed.append(record)

    def partition_count(self, topic: str) -> int:
        del topic
        return 1

    def topic_id(self, topic: str) -> str:
        return f"id-of-{topic}"

    def late_rejection(self, record: SinkRecord) -> Callable[[DataError], None]:
        return lambda error: self._rejected.append((record.offset, error))

    async def _open(self) -> None:
        sink = self._configured.connector
        assert isinstance(sink, Sink), "SinkDriver needs a Sink class"
        self._rejected = list[tuple[int, Exception]]()
        self._postponed: list[SinkRecord] = []
        self._sink = sink
        self._partition = TopicPartition(self._properties["topics"].partition(",")[0].strip(), 0)

        sink.task = self
        await self._call(sink.open)
        try:
            stored = stored_offsets_of(await self._call(sink.stored_offsets, [self._partition]))
        except Exception:
            await self._stop(kill=False)
            raise
        self._position = stored.get(self._partition, StoredOffset(self._committed)).offset

    async def _deliver(self) -> None:
        records = []
        for raw in self._log[self._position :]:
            try:
                records.append(self._pipeline.decode(raw))
            except StageError as error:
                if not error.is_invalid_record:
                    raise
                self._rejected.append((raw.offset, error))

        kept = self._postponed + [record for record in records if record is not None]
        self._postponed = []
        if self._sink.commits_each_write:
            await self._write_parts(await self._call(self._sink.batches, kept))
        else:
            await self._write(kept)

        rejected = sorted(self._rejected, key=lambda entry: entry[0])
        self._rejected = []
        if rejected and self._configured.config.errors_tolerance == "none":
            raise rejected[0][1]
        self.failed_offsets += [offset for offset, _ in rejected]
        self._position = len(self._log)

    async def _write(self, records: list[SinkRecord]) -> None:
        try:
            if self._postponed:
                self._postponed += records
            elif records:
                await self._write_despite_outages(records)
        except DataError as error:
            if len(records) == 1:
                self._rejected.append((records[0].offset, error))
                return
            await self._write_parts([[record] for record in records])

    async def _write_despite_outages(self, records: list[SinkRecord]) -> None:
        sink = self._sink
        if isinstance(sink, SelfReconnecting) or has_state(sink):
            return await self._call(sink.write, list(records))
        while True:
            with suppress(Retry):
                return await self._caller.call(sink.write, list(records))
            await asyncio.sleep(_PAUSE_S)
            await self._call(sink.close)
            await self._call(sink.open)

    async def _write_parts(self, parts: Sequence[Sequence[SinkRecord]]) -> None:
        for part in parts:
            await self._write(list(part))
            if self._rejected and self._configured.config.errors_tolerance == "none":
                return

    async def _call(self, method: Callable[..., MaybeAsync[Result]], *arguments: Any) -> Result:
        while True:
            with suppress(Retry):
                return await self._caller.call(method, *arguments)
            await asyncio.sleep(_PAUSE_S)
