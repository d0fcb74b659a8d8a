"""Passes fetched records to the application."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from itertools import islice
from operator import itemgetter
from typing import Any, Generic, Self, TypeVar, cast

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.record import ConsumerRecord
from ottla.client.core.telemetry.metrics import ClientMetrics
from ottla.client.topic import RecordDeserializer, SchemaMissing, UndecodableRecord
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import (
    CorruptBatch,
    InvalidRecord,
    UnsupportedBatchFormat,
    UnsupportedCompression,
)

Key = TypeVar("Key")
Value = TypeVar("Value")
_DAMAGES = (CorruptBatch, InvalidRecord, UnsupportedBatchFormat, UnsupportedCompression)
Positions = dict[TopicPartition, CommittedOffset]
_PLACE = itemgetter(0, 1)
"""Returns topic and partition of a record."""


class RecordStream(Generic[Key, Value]):
    """An asynchronous iterator over records, which knows which ones the application has processed.

    A record counts as processed when the application asks for the next one.
    """

    def __init__(
        self,
        fetcher: Fetcher,
        deserialize: RecordDeserializer[Key, Value] | None,
        on_progress: Callable[[], None],
        metrics: ClientMetrics,
    ) -> None:
        """`on_progress` is called when more records can be fetched."""
        self._fetcher, self.deserialize, self._on_progress = fetcher, deserialize, on_progress
        self._metrics = metrics
        self._fetched: deque[FetchedPartition] = deque()
        self._records: Iterator[ConsumerRecord[Key, Value]] = iter(())
        """Decoded records of one partition, which the application gets next."""
        self._partition: TopicPartition | None = None
        self._end = CommittedOffset(0)
        """Position of `_partition` after the records of `_records`."""
        self._last: ConsumerRecord[Key, Value] | None = None
        """The record that the application is processing."""
        self._polled: list[ConsumerRecord[Key, Value]] | None = None
        """The records that the last `poll` returned."""
        self._returned: Positions = {}
        """Positions after the records that the last `poll` returned."""
        self.polled_partitions: set[TopicPartition] = set()
        """Partitions of the last `poll` that this consumer still reads."""
        self._processed: Positions = {}
        self._unfinished: dict[TopicPartition, dict[int, None]] = {}
        """Offsets of records between `begin` and `finish`."""
        self._since_finish = object()
        """Replaced when one of them is finished."""
        self._is_waiting = False
        """Whether the application waits for a record."""
        self.failure: BaseException | None = RuntimeError(
            "The consumer is not started. Use `async with Consumer(...) as consumer:`"
        )
        """Raised when the application asks for a record that is not there yet."""
        self._undecodable: UndecodableRecord | ApiError | None = None
        """Raised by the next `poll`."""
        self._paused: Iterator[ConsumerRecord[Key, Value]] = iter(())
        """The content of `_records` during a pause."""
        self._arrived, self._open, self._idle = asyncio.Event(), asyncio.Event(), asyncio.Event()
        self._open.set()

    # --- for the application ---------------------------------------------------------------------

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ConsumerRecord[Key, Value]:
        while True:
            try:
                for record in self._records:
                    self._last = record
                    return record
            except SchemaMissing as missing:
                self._last = await missing.resolve()
                return self._last
            await self._wait_for_records()

    async def poll(
        self, max_records: int, timeout_s: float | None, gather_s: float = 0
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the available records. If there are none, wait for the first ones, or return [] in time.

        Waits up to `gather_s` for further records. If a record can't be decoded, the ones before it are
        returned, and the next call raises the error.
        """
        self._mark_processed()
        self._polled = None
        found: list[ConsumerRecord[Key, Value]] = []
        try:
            async with asyncio.timeout(timeout_s):
                while not await self._take(found, max_records):
                    await self._wait_for_records()
        except TimeoutError:
            return []
        deadline_s = asyncio.get_running_loop().time() + gather_s
        try:
            while len(found) < max_records and self._undecodable is None and self._open.is_set():
                if self._load():
                    await self._take(found, max_records)
                elif not await self._wait_for_arrival(deadline_s):
                    break
        except ApiError as error:
            self._undecodable = error
        except asyncio.CancelledError:
            self.read_again(
                {TopicPartition(each.topic, each.partition): each.offset for each in reversed(found)}
            )
            raise
        self._polled = found
        self.polled_partitions = {TopicPartition(*place) for place in set(map(_PLACE, found))}
        return found

    # --- for records that are processed at the same time -----------------------------------------

    def begin(self, record: ConsumerRecord[Any, Any]) -> None:
        """Count `record` as unprocessed until `finish`, while the application reads on."""
        place = TopicPartition(record.topic, record.partition)
        self._unfinished.setdefault(place, {})[record.offset] = None

    def finish(self, record: ConsumerRecord[Any, Any]) -> None:
        place = TopicPartition(record.topic, record.partition)
        offsets = self._unfinished.get(place, {})
        offsets.pop(record.offset, None)
        if not offsets:
            self._unfinished.pop(place, None)
        self._since_finish = object()
        self._update_idle()

    # --- for the consumer ------------------------------------------------------------------------

    def add(self, fetched: list[FetchedPartition]) -> None:
        self._fetched.extend(fetched)
        self._arrived.set()

    def fail(self, error: BaseException) -> None:
        """Raise `error` as soon as the application needs a record that has not been fetched yet."""
        self.failure = error
        self._arrived.set()
        self._open.set()  # the task that would call `resume` may have failed

    @property
    def in_progress(self) -> object:
        """What the application is processing, or None. Another object means that it has made progress."""
        return None if self._idle.is_set() else self._last or self._polled or self._since_finish

    async def pause(self) -> None:
        """Wait until the application has processed its records, and give it none until `resume`."""
        self._open.clear()
        self._paused, self._records = self._records, iter(())
        self._arrived.set()
        if self.in_progress is not None:
            await self._idle.wait()

    def resume(self) -> None:
        """Continue with the records from before the pause."""
        self._paused, self._records = iter(()), self._paused
        self._open.set()

    def processed(self) -> Positions:
        """Return the offsets after the records that the application has processed."""
        return self._processed | self._last_position(0) | self._first_unfinished()

    def returned(self) -> Positions:
        """Return the offsets after the records that the application got."""
        return self._processed | self._returned | self._last_position(1) | self._first_unfinished()

    def set_position(self, partition: TopicPartition, position: CommittedOffset | None) -> None:
        """Continue with another record of `partition`, or forget the partition with None."""
        if self._partition == partition:
            self._records = self._paused = iter(())
            self._last = self._partition = None
        self._returned.pop(partition, None)
        self._unfinished.pop(partition, None)
        self.polled_partitions.discard(partition)
        if position is None:
            self._processed.pop(partition, None)
        else:
            self._processed[partition] = position

    def read_again(self, offsets: Mapping[TopicPartition, int]) -> None:
        """Continue at these offsets, because the application has not processed the records there."""
        for partition, offset in offsets.items():
            if partition in self._fetcher.partitions:
                self._fetcher.seek(partition, offset)
                self.set_position(partition, CommittedOffset(offset))
        self._on_progress()

    def drop_unread(self, partition: TopicPartition) -> None:
        """Give the application no more records of `partition`. They are fetched again later."""
        known = (self._processed | self._returned | self._last_position(1)).get(partition)
        if known is None:
            return
        self._fetcher.seek(partition, known.offset)
        if self._partition == partition:
            self._records, self._paused, self._end = iter(()), iter(()), known

    def decode_with(self, deserialize: RecordDeserializer[Key, Value] | None) -> None:
        """Decode all further records with `deserialize`, and read unfinished ones again."""
        self.deserialize = deserialize
        self.read_again({partition: position.offset for partition, position in self.returned().items()})

    # --- details ---------------------------------------------------------------------------------

    def _last_position(self, records: int) -> Positions:
        last = self._last
        if last is None:
            return {}
        position = CommittedOffset(last.offset + records, last.leader_epoch)
        return {TopicPartition(last.topic, last.partition): position}

    def _first_unfinished(self) -> Positions:
        return {place: CommittedOffset(next(iter(offsets))) for place, offsets in self._unfinished.items()}

    def _update_idle(self) -> None:
        if self._is_waiting and not self._unfinished:
            self._idle.set()
        else:
            self._idle.clear()

    def _mark_processed(self) -> None:
        self._processed |= self._returned | self._last_position(1)
        self._returned, self._last = {}, None

    async def _take(self, found: list[ConsumerRecord[Key, Value]], max_records: int) -> bool:
        """Add records to `found`. Returns whether it has any. Raises UndecodableRecord."""
        if self._undecodable is not None:
            error, self._undecodable = self._undecodable, None
            raise error
        try:
            while len(found) < max_records:
                try:
                    found.extend(islice(self._records, max_records - len(found)))
                    break
                except SchemaMissing as missing:
                    found.append(await missing.resolve())
        except UndecodableRecord as error:
            if not found:
                raise
            self._undecodable = error
        if found:
            last = found[-1]
            place = TopicPartition(last.topic, last.partition)
            self._returned[place] = CommittedOffset(last.offset + 1, last.leader_epoch)
        return bool(found)

    async def _wait_for_records(self) -> None:
        """Continue with the records of another fetch. Raises errors of the consumer's background tasks."""
        if self._is_waiting:
            raise RuntimeError("Another task reads from this consumer. Use `process` with `concurrency`.")
        self._mark_processed()
        self._is_waiting = True
        self._update_idle()
        try:
            await asyncio.sleep(0)  # so that other tasks can run, however fast the application reads
            while self._open.is_set():
                is_loaded = self._load()
                self._mark_processed()
                if is_loaded:
                    return
                if self.failure is not None:
                    raise self.failure
                self._arrived.clear()
                began_s = asyncio.get_running_loop().time()
                await self._arrived.wait()
                idle_s = asyncio.get_running_loop().time() - began_s
                self._metrics.spend("poll.idle.ratio.avg", idle_s)
            await self._open.wait()
        finally:
            self._is_waiting = False
            self._update_idle()

    async def _wait_for_arrival(self, deadline_s: float) -> bool:
        """Return whether more data has arrived before the deadline."""
        self._arrived.clear()
        try:
            async with asyncio.timeout_at(deadline_s):
                await self._arrived.wait()
        except TimeoutError:
            return False
        return True

    def _load(self) -> bool:
        """Decode the next records. Returns whether there are any."""
        if self._partition is not None:
            self._returned[self._partition] = self._end
            self._partition = None
        while self._fetched:
            fetched = self._fetched[0]
            try:
                records = fetched.next_records() if self._fetcher.is_current(fetched) else []
            except _DAMAGES as damage:
                raise ApiError(
                    ErrorCode.CORRUPT_MESSAGE,
                    f"Received exception when fetching the next record from {fetched.partition}. If needed, "
                    "please seek past the record to continue consumption. "
                    f"Offset {fetched.position}: {damage}",
                ) from damage
            if not records or fetched.is_decoded:  # no records are left, or the last call has failed
                self._fetched.popleft()
                self._fetcher.mark_decoded(fetched)
                self._on_progress()
            if records:
                self._partition = fetched.partition
                self._end = CommittedOffset(fetched.position, records[-1].leader_epoch)
                self._records = (
                    iter(cast(list[Any], records))
                    if self.deserialize is None
                    else map(self.deserialize, records)
                )
                return True
            if fetched.is_decoded:
                self._returned[fetched.partition] = CommittedOffset(fetched.position)
        return False


RawStream = RecordStream[bytes | None, bytes | None]
"""A stream of records that are not decoded."""
