"""Passes fetched records to the application."""

import asyncio
from collections import deque
from collections.abc import Callable, Mapping
from operator import itemgetter
from typing import Any, Generic, Self, TypeVar, cast

from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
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

    A record is first fetched, then returned, then processed. It stays in the queue until the application gets
    it, so that no timeout, cancellation or error skips it. It counts as processed when the application asks
    for the next one, or commits it.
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
        self._records: deque[RawRecord] = deque()
        """Records of one partition, which the application gets next."""
        self._look_up: tuple[RawRecord, asyncio.Task[ConsumerRecord[Key, Value]]] | None = None
        """A record whose schema was missing, and the task that decodes it. The task outlives a `poll`."""
        self._partition: TopicPartition | None = None
        self._end = CommittedOffset(0)
        """Position of `_partition` after the records of `_records`."""
        self._last: ConsumerRecord[Any, Any] | None = None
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
        """Replaced when one of them is finished, and by each `poll`."""
        self._is_waiting = False
        """Whether the application waits for a record."""
        self.failure: BaseException | None = RuntimeError(
            "The consumer is not started. Use `async with Consumer(...) as consumer:`"
        )
        """Raised when the application asks for a record."""
        self._damage: ApiError | None = None
        """Raised by the next `poll`."""
        self._arrived, self._open, self._idle = asyncio.Event(), asyncio.Event(), asyncio.Event()
        self._open.set()

    # --- for the application ---------------------------------------------------------------------

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> ConsumerRecord[Key, Value]:
        while True:
            if self._records and self._open.is_set():
                if self.deserialize is None:
                    self._last = self._records.popleft()
                    return cast("ConsumerRecord[Key, Value]", self._last)
                try:
                    record = self._decode_first(self.deserialize)
                except Exception as error:
                    self._prepare_to_raise(error)
                    raise
                if record is not None:
                    self._last = record
                    return record
            await self._wait_for_records(None)

    async def poll(
        self, max_records: int, timeout_s: float | None, gather_s: float = 0
    ) -> list[ConsumerRecord[Key, Value]]:
        """Return the available records. If there are none, wait for the first ones, or return [] in time.

        Waits up to `gather_s` for further records. If a record can't be decoded, the ones before it are
        returned, and the next call raises the error.
        """
        self._mark_processed()
        self._polled, self._since_finish = None, object()
        if self._damage is not None:
            damage, self._damage = self._damage, None
            raise damage
        now_s = asyncio.get_running_loop().time
        deadline_s = None if timeout_s is None else now_s() + timeout_s
        found: list[ConsumerRecord[Key, Value]] = []
        self._take(found, max_records)
        while not found:
            if not await self._wait_for_records(deadline_s):
                return []
            self._take(found, max_records)
        deadline_s = now_s() + gather_s
        try:
            while len(found) < max_records and not self._records and self._open.is_set():
                if self._load():
                    self._take(found, max_records)
                elif not await self._wait_for_arrival(deadline_s) or self.failure is not None:
                    break
        except ApiError as error:
            self._damage = error
        except asyncio.CancelledError:
            self._put_back(found)
            raise
        if self.failure is not None:
            self._put_back(found)
            raise self.failure
        self._polled = found
        self.polled_partitions = {TopicPartition(*place) for place in set(map(_PLACE, found))}
        return found

    def mark_processed(self, positions: Positions) -> None:
        """Count the records before `positions` as processed, if the application has got them."""
        processed, returned = self.processed(), self.returned()
        for partition, position in positions.items():
            first = processed[partition].offset if partition in processed else 0
            if partition in returned and first <= position.offset <= returned[partition].offset:
                self._processed[partition] = position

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
        """Give the application no more records, and raise `error` when it asks for one."""
        self.failure, self._partition = error, None
        self._records.clear()
        self._fetched.clear()
        self._cancel_look_up()
        self._arrived.set()
        self._open.set()  # the task that would call `resume` may have failed

    @property
    def in_progress(self) -> object:
        """What the application is processing, or None. Another object means that it has made progress."""
        return None if self._idle.is_set() else self._last or self._polled or self._since_finish

    async def pause(self) -> None:
        """Wait until the application has processed its records, and give it none until `resume`."""
        self._open.clear()
        self._arrived.set()
        if self.in_progress is not None:
            await self._idle.wait()

    def resume(self) -> None:
        """Continue with the records from before the pause."""
        self._open.set()

    def processed(self) -> Positions:
        """Return the offsets after the records that the application has processed."""
        before_last = {
            partition: position
            for partition, position in self._last_position(0).items()
            if position.offset >= self._processed.get(partition, position).offset  # not after a commit
        }
        return self._processed | before_last | self._first_unfinished()

    def returned(self) -> Positions:
        """Return the offsets after the records that the application got."""
        return self._processed | self._returned | self._last_position(1) | self._first_unfinished()

    def set_position(self, partition: TopicPartition, position: CommittedOffset | None) -> None:
        """Continue with another record of `partition`, or forget the partition with None."""
        if self._partition == partition:
            self._records.clear()
            self._partition = None
        if self._last is not None and _PLACE(self._last) == partition:
            self._last = None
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
            self._records.clear()
            self._end = known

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

    def _put_back(self, records: list[ConsumerRecord[Key, Value]]) -> None:
        self.read_again({TopicPartition(*_PLACE(each)): each.offset for each in reversed(records)})

    def _take(self, found: list[ConsumerRecord[Key, Value]], max_records: int) -> None:
        """Move records to `found`, up to the first that can't be decoded now.

        Raises the error of that record only if `found` is empty.
        """
        count = min(len(self._records), max_records - len(found)) if self._open.is_set() else 0
        count_before = len(found)
        if self.deserialize is None:
            pop: Callable[[], Any] = self._records.popleft
            found += [pop() for _ in range(count)]
        else:
            try:
                for _ in range(count):
                    if (record := self._decode_first(self.deserialize)) is None:
                        break
                    found.append(record)
            except Exception as error:
                if not found:
                    self._prepare_to_raise(error)
                    raise
        if len(found) > count_before:
            last = found[-1]
            place = TopicPartition(last.topic, last.partition)
            self._returned[place] = CommittedOffset(last.offset + 1, last.leader_epoch)

    def _decode_first(self, deserialize: RecordDeserializer[Key, Value]) -> ConsumerRecord[Key, Value] | None:
        """Remove the first record and return it decoded. Returns None while its schema is being loaded.

        After an error, the record is still the first.
        """
        first = self._records[0]
        try:
            record = deserialize(first)
        except SchemaMissing as missing:
            if self._look_up is None or self._look_up[0] is not first:
                self._cancel_look_up()
                self._look_up = first, asyncio.create_task(missing.resolve())
                self._look_up[1].add_done_callback(self._on_looked_up)
            if not self._look_up[1].done():
                return None
            record = self._look_up[1].result()
        self._records.popleft()
        return record

    def _prepare_to_raise(self, error: Exception) -> None:
        """Called before the application gets the error of the first record instead of the record.

        UndecodableRecord delivers the record. After any other error, the next call tries the record again.
        """
        self._mark_processed()
        self._cancel_look_up()
        if isinstance(error, UndecodableRecord):
            self._last = self._records.popleft()

    def _on_looked_up(self, task: "asyncio.Task[Any]") -> None:
        if not task.cancelled():
            task.exception()  # asyncio would log the error if the application does not read on
        self._arrived.set()

    def _cancel_look_up(self) -> None:
        if self._look_up is not None:
            self._look_up[1].cancel()
            self._look_up = None

    def _has_next(self) -> bool:
        """Return whether a record can be decoded now, and load the next records if necessary."""
        if not self._records:
            return self._load()
        return self._look_up is None or self._look_up[0] is not self._records[0] or self._look_up[1].done()

    async def _wait_for_records(self, deadline_s: float | None) -> bool:
        """Return whether there are records before the deadline. Raises errors of the background tasks."""
        if self._is_waiting:
            raise RuntimeError("Another task reads from this consumer. Use `process` with `concurrency`.")
        self._mark_processed()
        self._is_waiting = True
        self._update_idle()
        try:
            await asyncio.sleep(0)  # so that other tasks can run, however fast the application reads
            async with asyncio.timeout_at(deadline_s):  # interrupts only the waits, even if it has passed
                while self.failure is None:
                    if not self._open.is_set():
                        await self._open.wait()
                        continue
                    has_next = self._has_next()
                    self._mark_processed()
                    if has_next:
                        return True
                    self._arrived.clear()
                    began_s = asyncio.get_running_loop().time()
                    await self._arrived.wait()
                    idle_s = asyncio.get_running_loop().time() - began_s
                    self._metrics.spend("poll.idle.ratio.avg", idle_s)
        except TimeoutError:
            return False
        finally:
            self._is_waiting = False
            self._update_idle()
        raise self.failure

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
        """Fill the empty queue with the next fetched records. Returns whether there are any."""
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
                self._records.extend(records)
                return True
            if fetched.is_decoded:
                self._returned[fetched.partition] = CommittedOffset(fetched.position)
        return False


RawStream = RecordStream[bytes | None, bytes | None]
"""A stream of records that are not decoded."""
