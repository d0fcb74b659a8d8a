"""Runs a source without a broker."""

import asyncio
from collections import Counter, deque
from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.client.runtime.ports import wall_ms
from ottla.connect.api.connector import Source
from ottla.connect.api.errors import DataError, Retry, TaskStopped, explain
from ottla.connect.api.plugin import Plugin
from ottla.connect.api.record_guard import check_positions
from ottla.connect.api.records import Position, SourceRecord
from ottla.connect.api.source_calls import SourceCalls
from ottla.connect.core.source_offsets import SourceOffset, decode_offset, encode_key, encode_offset
from ottla.connect.tasks.pipeline import StageError
from ottla.testing.connect.driver import Config, Driver, cancel

_PAUSE_S: Final = 0.001
_BUFFERED_MAX: Final = 10_000


@dataclass(slots=True)
class _Buffered:
    record: SourceRecord | None
    offset: SourceOffset | None
    on_durable: Callable[[], object] | None = None


class _Written(NamedTuple):
    record: SourceRecord
    raw: RawRecord


class SourceDriver(Driver):
    """Runs a source without a worker or a broker. A record becomes durable when your test reads it.

    Args:
        source: The connector's class, or its name as in `connector.class`.
        config: The connector's settings, including converters and transformations.
        plugins: Any other plugin classes that `config` refers to.
        timeout_ms: How long a method waits before raising TimeoutError, which shows where the source is
            blocked.

    Example:
        ```python
        with SourceDriver(Counter, {"topic": "numbers"}) as source:
            assert [record.value for record in source.read(2)] == [1, 2]
            source.restart()
            assert source.read(1)[0].value == 3
        ```
    """

    is_exactly_once = True
    """Always true, because a record and its offset become durable together."""

    def __init__(
        self,
        source: type[Source] | str,
        config: Config,
        *,
        plugins: Sequence[type[Plugin]] = (),
        timeout_ms: int = 5_000,
    ) -> None:
        self.failed_records: list[SourceRecord] = []
        """The records that `errors.tolerance=all` has skipped."""
        self.duplicates = 0
        """The number of duplicates that the source has dropped."""
        self.warning: str | None = None
        """The ongoing problem that the source has reported with `warn`."""
        self.activity: str | None = None
        """The progress that the source has reported with `report`."""
        self._stored: dict[bytes, SourceOffset] = {}
        self._log_ends = Counter[str]()
        super().__init__(source, config, plugins, timeout_ms / 1000)

    def read(self, count: int | None = None) -> list[SourceRecord]:
        """Return the next records, with transformations applied. Source errors propagate.

        Args:
            count: How many records to wait for. By default, returns all records up to the first empty `poll`,
                or all that `run` has emitted so far.
        """
        return [written.record for written in self._wait_for(count)]

    def read_records(self, count: int | None = None) -> list[ConsumerRecord[bytes | None, bytes | None]]:
        """Like `read`, but return the bytes, headers and timestamps that a worker would write to Kafka.

        Pass the result to a Streams driver's `send_records`, or to `SinkDriver.write_records`. Every topic
        has one partition.
        """
        return [written.raw for written in self._wait_for(count)]

    def poll(self) -> list[SourceRecord]:
        """Return the records from one `poll`, or the records that the source's `run` has emitted so far."""
        return [written.record for written in self._run("pass its records", self._poll())]

    def _wait_for(self, count: int | None) -> list[_Written]:
        return self._run(f"pass {count or 'its'} records", self._read(count))

    # --- the task, as the source sees it ---------------------------------------------------------

    def offset(self, partition: Position) -> Position | None:
        return self._latest.get(encode_key("", partition), SourceOffset(None, None)).offset

    def stored_offset(self, partition: Position) -> Position | None:
        return self._stored.get(encode_key("", partition), SourceOffset(None, None)).offset

    def offsets(self) -> list[tuple[Position, Position]]:
        return [(latest.partition or {}, latest.offset) for latest in self._latest.values() if latest.offset]

    async def enqueue(self, record: SourceRecord, on_durable: Callable[[], object] | None = None) -> None:
        self._accept(record, on_durable)
        while len(self._buffer) > _BUFFERED_MAX:  # noqa: ASYNC110
            await asyncio.sleep(_PAUSE_S)

    async def send(self, record: SourceRecord) -> None:
        durable = asyncio.Event()
        self._accept(record, durable.set)
        await durable.wait()

    async def offer(self, record: SourceRecord) -> bool:
        try:
            if self._pipeline.encode(record) is None:
                return False
        except StageError as error:
            if error.is_invalid_record:
                if record.original is not None:
                    self.failed_records.append(record)
                raise DataError(f"The record failed in {error}") from None
        await self.send(record)
        return True

    def count_duplicate(self) -> None:
        self.duplicates += 1

    def warn(self, text: str | None) -> None:
        self.warning = text

    def report(self, activity: str | None) -> None:
        self.activity = activity

    async def advance(self, partition: Position, offset: Position | None) -> None:
        self._append(_Buffered(None, SourceOffset(partition, offset)))

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        """Group records as an at-least-once worker would.

        Such a worker keeps the records even if the block fails.
        """
        yield

    # --- the work --------------------------------------------------------------------------------

    async def _open(self) -> None:
        source = self._configured.connector
        assert isinstance(source, Source), "SourceDriver needs a Source class"
        self._source = source
        self._calls = SourceCalls(source, self._caller)
        self._latest = dict(self._stored)
        self._buffer = deque[_Buffered]()
        self._setters: dict[bytes, _Buffered] = {}
        """The entry that set each source partition's latest offset."""

        source.task = self
        await self._caller.call(source.open)
        is_pushed = type(source).run is not Source.run
        self._running = asyncio.create_task(self._run_source()) if is_pushed else None

    async def _run_source(self) -> None:
        while True:
            with suppress(Retry):
                await self._reopen_after_outage()
                return await self._calls.run()
            await asyncio.sleep(_PAUSE_S)

    async def _reopen_after_outage(self) -> None:
        """Close and reopen the source as a real task would. Any error from `open` becomes Retry."""
        if not self._calls.needs_reopening:
            return
        if any(buffered.on_durable for buffered in self._buffer):
            raise Retry("The records from the last connection are not durable yet.")

        if self._is_connected:
            self._is_connected = False
            with suppress(Exception):  # a broken connection may fail to close
                await self._caller.call(self._source.close)

        try:
            await self._caller.call(self._source.open)
        except Exception as error:
            raise Retry(explain(error)) from error
        self._is_connected = True
        self._calls.needs_reopening = False

    async def _stop(self, kill: bool) -> None:
        if self._running is not None:
            await cancel(self._running)
        self._source.blocking.stop()
        await super()._stop(kill)
        if self._running is not None and not self._running.cancelled():
            with suppress(TaskStopped):
                self._running.result()

    async def _read(self, count: int | None) -> list[_Written]:
        records: list[_Written] = []
        while count is None or len(records) < count:
            if self._buffer:
                records += self._make_durable(self._buffer.popleft())
            elif not await self._fill():
                if count is None:
                    break
                await asyncio.sleep(_PAUSE_S)
        return records

    async def _poll(self) -> list[_Written]:
        await self._fill()
        return [
            record for _ in range(len(self._buffer)) for record in self._make_durable(self._buffer.popleft())
        ]

    async def _fill(self) -> bool:
        """Run the source, and return whether it has emitted anything."""
        if self._running is None:
            with suppress(Retry):
                await self._reopen_after_outage()
                for record in await self._calls.poll():
                    self._accept(record, None)
        elif self._running.done():
            self._running.result()
        await asyncio.sleep(0)
        return bool(self._buffer)

    def _accept(self, record: SourceRecord, on_durable: Callable[[], object] | None) -> None:
        offset = SourceOffset(record.source_partition, record.source_offset)
        self._append(_Buffered(record, None if offset.offset is None else offset, on_durable))

    def _append(self, buffered: _Buffered) -> None:
        """Buffer an entry with its offset as Kafka would return it. Raises ConnectError if a worker would."""
        if buffered.offset is not None:
            check_positions(*buffered.offset)
            _, buffered.offset = decode_offset(*encode_offset("", buffered.offset))
            key = encode_key("", buffered.offset.partition)

            # As in a worker, only the last of the records that share an offset stores it.
            if key in self._setters and self._latest[key] == buffered.offset:
                self._setters[key].offset = None
            self._latest[key] = buffered.offset
            self._setters[key] = buffered
        self._buffer.append(buffered)

    def _make_durable(self, buffered: _Buffered) -> list[_Written]:
        record, offset, on_durable = buffered.record, buffered.offset, buffered.on_durable
        written = None if record is None else self._convert(record)
        if offset is not None:
            self._stored[encode_key("", offset.partition)] = offset
        if on_durable is not None:
            on_durable()
        return [] if written is None else [written]

    def _convert(self, record: SourceRecord) -> _Written | None:
        try:
            transformed = record if record.rejection else self._pipeline.transform(record)
            encoded = None if transformed is None else self._pipeline.encode(transformed, is_transformed=True)
        except StageError as error:
            if not error.is_invalid_record or self._configured.config.errors_tolerance == "none":
                raise
            self.failed_records.append(record)
            return None
        if transformed is None or encoded is None:
            return None

        topic, key, value, headers, _, timestamp_ms = encoded
        timestamp_ms = wall_ms() if timestamp_ms is None else timestamp_ms
        raw = ConsumerRecord(topic, 0, self._log_ends[topic], timestamp_ms, key, value, tuple(headers))
        self._log_ends[topic] += 1
        return _Written(transformed, raw)
