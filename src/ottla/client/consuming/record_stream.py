"""Fills the queue of a consumer with fetched records, and lets the application wait for them."""

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager, suppress
from itertools import filterfalse
from typing import Final

from ottla.client.consuming.record_queue import Positions, RecordQueue, partition_of
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.fetched import FetchedPartition
from ottla.client.core.consumer.fetcher import Fetcher
from ottla.client.core.consumer.record import RawRecord
from ottla.metrics.collector import Collector
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.invalid_record import (
    CorruptBatch,
    InvalidRecord,
    UnsupportedCompression,
)

_DAMAGES = (CorruptBatch, InvalidRecord, UnsupportedCompression)
_REPAIR = (
    "A broker's disk may have damaged it. If another replica is in sync, repair this one before you skip "
    "records: stop its broker, check that another broker leads and serves the record, remove the "
    "partition's directory, and start the broker. "
)
_READ_AHEAD: Final = 500
"""How many records to queue for an iteration."""
_UNFINISHED_PER_PARTITION_MAX: Final = 10_000
"""With this many waiting records, a partition is not read further, to leave memory for other partitions."""
_UNFINISHED_BYTES_PER_PARTITION_MAX: Final = 16 * 2**20
IN_LISTENER: Final = "A rebalance listener can't read from its consumer, or close it."


class RecordStream:
    """The event loop's side of a `RecordQueue`.

    The asyncio API and the blocking API both pop records from the queue, and wait here.
    """

    def __init__(self, fetcher: Fetcher, on_progress: Callable[[], None], metrics: Collector) -> None:
        """`on_progress` is called when more records can be fetched."""
        self._fetcher = fetcher
        self._on_progress = on_progress
        self._metrics = metrics
        self.queue = RecordQueue()
        self.loaded_records = 0
        self._fetched: deque[FetchedPartition] = deque()
        self.failure: BaseException | None = RuntimeError(
            "The consumer is not started. Use `async with Consumer(...) as consumer:`"
        )
        """If set, this error is raised whenever the application asks for a record."""
        self._errors: deque[BaseException] = deque()
        """Pending errors. Each is raised once, before the next record."""
        self._damage: ApiError | None = None
        """The error of a corrupt batch. It is raised once, after the queued records."""
        self.listener_task: asyncio.Task[None] | None = None
        """The asyncio task that runs the latest rebalance listener call."""
        self.is_paused = False
        self._moving: Collection[TopicPartition] = ()
        """Partitions in which no attempt may start, because a rebalance waits for the running ones."""
        self._attempts = Counter[TopicPartition | None]()
        """The number of running attempts by partition. Those of None concern all partitions."""
        self._is_processing = False
        self._postponed: dict[TopicPartition, int] = {}
        """Partitions that are not read while they are at this offset."""
        self._is_waiting = False
        self._progress = object()
        """A token that is replaced whenever the application waits, or finishes a record."""
        self._changed = asyncio.Event()
        self._has_progressed = asyncio.Event()

    # --- for the application ---------------------------------------------------------------------

    async def wait(self, count: int = _READ_AHEAD, deadline_s: float | None = None) -> bool:
        """Count the held records as handled, and wait for more. Returns False at the deadline.

        Queues `count` records if they are fetched.
        Raises errors of the background tasks and of rebalance listeners.
        """
        self.check_not_in_listener()
        if count < 1:
            raise ValueError(f"max_records must be at least 1, not {count}.")
        if self._is_waiting:
            raise RuntimeError(
                "Another task is already reading from this consumer. Use `process` with `concurrency`."
            )
        self.release()
        self._is_waiting = True
        try:
            await asyncio.sleep(0)  # so that other tasks can run, however fast the application reads
            await self.queue.yielder.yield_if_due()
            return await self._wait_until_queued(count, deadline_s)
        finally:
            self._is_waiting = False

    def release(self) -> None:
        """Count the held records as handled."""
        self.queue.release()
        self._note_progress()

    def check_not_in_listener(self) -> None:
        """Raise RuntimeError in a rebalance listener, for calls that would wait for that listener."""
        if asyncio.current_task() is self.listener_task:
            raise RuntimeError(IN_LISTENER)

    def take(self) -> RawRecord | None:
        """Return the next record undecoded, or None if the caller must `wait`.

        The record stays unhandled until `finish`, even if later records are read.
        """
        while (record := self.queue.pop(None)) is not None:
            if not self.queue.was_handled_before(record):
                self.queue.begin(record)
                return record
            self.queue.release()
        return None

    def owns(self, record: RawRecord) -> bool:
        """Return whether no seek, revocation or log truncation has dropped this record of `take`."""
        return self.queue.unfinished(partition_of(record)).get(record.offset) is record

    def may_start(self, record: RawRecord) -> bool:
        """Return False while the record must wait for a rebalance, or for `resume`."""
        partition = partition_of(record)
        return not (self.is_paused or partition in self._moving or self.is_partition_paused(partition))

    def is_partition_paused(self, partition: TopicPartition) -> bool:
        return self._fetcher.is_paused(partition)

    @contextmanager
    def processing(self) -> Iterator[None]:
        """Enclose a processor's run, for which `max_poll_interval_ms` limits only a rebalance.

        On exit, seek back to the unfinished records.
        """
        self._is_processing = True
        try:
            yield
        finally:
            self._is_processing = False
            self._postponed.clear()
            self.read_again(self.queue.handled())
            self.release()

    @contextmanager
    def working(self, record: RawRecord | None = None) -> Iterator[None]:
        """Enclose one attempt of a processor. A rebalance waits for it, unless `record` does not move."""
        partition = record and partition_of(record)
        self._attempts[partition] += 1
        self.queue.running_attempts += 1
        try:
            yield
        finally:
            self._attempts[partition] -= 1
            self.queue.running_attempts -= 1
            self._note_progress()

    def postpone(self, record: RawRecord, delay_ms: int) -> None:
        """When `record` is fetched again, hold back its partition until `delay_ms` from now."""
        partition = partition_of(record)
        self._postponed[partition] = record.offset
        asyncio.get_running_loop().call_later(
            delay_ms / 1000, self.end_postponement, partition, record.offset
        )

    def end_postponement(self, partition: TopicPartition, offset: int) -> None:
        if self._postponed.get(partition) == offset:
            del self._postponed[partition]
            self._changed.set()

    def finish(self, record: RawRecord, error: Exception | None = None) -> None:
        """Count a record of `take` as handled, also if it became a dead letter with `error`."""
        self.queue.finish(record)
        if self._fetched:  # a partition may be below its limit again
            self._changed.set()

    # --- for the consumer ------------------------------------------------------------------------

    def start(self) -> None:
        self.failure = None
        self._update()

    def add(self, fetched: list[FetchedPartition]) -> None:
        self._fetched.extend(fetched)
        self._changed.set()

    def wake(self) -> None:
        """Called when the fetcher has a failure."""
        self._changed.set()

    def fail(self, error: BaseException) -> None:
        """Give the application no more records, and raise `error` whenever it asks for one."""
        self.failure = error
        self._fetched.clear()
        self._update()

    def raise_once(self, error: BaseException) -> None:
        """Raise `error` when the application asks for the next record. Later reads continue normally."""
        self._errors.append(error)
        self._update()

    def raise_unless_pending(self, error: BaseException) -> None:
        """Like `raise_once`, unless an error of the same type is already pending."""
        if self.failure is None and not any(type(pending) is type(error) for pending in self._errors):
            self.raise_once(error)

    def set_paused(self, *, is_paused: bool) -> None:
        """Stop or continue giving records to the application."""
        if is_paused != self.is_paused:
            self.is_paused = is_paused
            self._update()
            self._on_progress()

    @property
    def in_progress(self) -> object:
        """A token for the application's current work, or None if it is idle. Progress changes the token."""
        if self._is_processing:  # each call of a handler has its own timeout
            return None
        return None if self._is_waiting and self.queue.is_idle else self.queue.held or self._progress

    async def pause_when_idle(self, partitions: Collection[TopicPartition] | None) -> None:
        """Pause, and wait until the application has handled its records of `partitions`, or of all."""
        self._moving = set(partitions or ())
        await self._until(lambda: not any(self._attempts[partition] for partition in self._moving))
        self._moving = ()
        self.set_paused(is_paused=True)
        if partitions is None:
            await self._until(lambda: self.queue.is_idle)
        await self._until(lambda: self.queue.held is None and not self._attempts[None])

    async def until_reading(self) -> None:
        """Wait until the application has handled its records, and waits for more."""
        await self._until(lambda: self.in_progress is None and self.queue.is_idle)

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._has_progressed.clear()
            await self._has_progressed.wait()

    def read_again(self, positions: Positions) -> None:
        """Continue at these positions, because the application has not handled the records there."""
        for partition in sorted(positions.keys() & self._fetcher.partitions):
            self._fetcher.seek(partition, positions[partition].offset, positions[partition].leader_epoch)
            self.queue.set_position(partition, positions[partition])
        self._note_progress()
        self._on_progress()

    def drop_queued(self, partition: TopicPartition, limit: CommittedOffset | None = None) -> None:
        """Discard the queued records of `partition`, and fetch them again.

        After a log truncation, `limit` is the truncation point. Fetching then resumes no later than `limit`.
        """
        position = self.queue.drop_queued(partition, limit)
        if position is not None:
            self._fetcher.seek(partition, position.offset, position.leader_epoch)

    # --- details ---------------------------------------------------------------------------------

    def _update(self) -> None:
        self.queue.set_open(is_open=self.failure is None and not self._errors and not self.is_paused)
        self._changed.set()

    def _note_progress(self) -> None:
        self._progress = object()
        self._has_progressed.set()

    async def _wait_until_queued(self, count: int, deadline_s: float | None) -> bool:
        now_s = asyncio.get_running_loop().time
        while True:
            self._raise_errors()
            if not self.is_paused:
                if self._load(count):
                    return True
                if self._damage is not None:
                    damage = self._damage
                    self._damage = None
                    raise damage
            began_s = now_s()
            if deadline_s is not None and began_s >= deadline_s:
                return False
            self._changed.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout_at(deadline_s):
                    await self._changed.wait()
            self._metrics.spend("poll.idle.ratio.avg", now_s() - began_s)

    def _raise_errors(self) -> None:
        if self._errors:
            error = self._errors.popleft()
            self._update()
            raise error
        if self.failure is not None:
            raise self.failure
        if not self.is_paused and (failure := self._fetcher.failure) is not None:
            raise failure.with_traceback(None)

    def _is_held_back(self, fetched: FetchedPartition) -> bool:
        is_full = (
            len(self.queue.unfinished(fetched.partition)) >= _UNFINISHED_PER_PARTITION_MAX
            or self.queue.unfinished_bytes[fetched.partition] >= _UNFINISHED_BYTES_PER_PARTITION_MAX
        )
        is_postponed = self._postponed.get(fetched.partition) == fetched.position
        return (is_full or is_postponed) and self._fetcher.is_current(fetched)

    def _load(self, count: int) -> int:
        """Queue fetched records until the queue has `count`. Returns how many it has."""
        queued = len(self.queue)
        while queued < count and self._damage is None:
            fetched = next(filterfalse(self._is_held_back, self._fetched), None)
            if fetched is None:
                break
            if not self._fetcher.is_current(fetched):
                self._fetched.remove(fetched)
                continue
            try:
                records = fetched.next_records()
            except _DAMAGES as damage:
                self._damage = ApiError(
                    ErrorCode.CORRUPT_MESSAGE,
                    f"Received exception when fetching the next record from {fetched.partition}. "
                    f"{_REPAIR if isinstance(damage, CorruptBatch) else ''}"
                    "If needed, please seek past the record to continue consumption. "
                    f"Offset {fetched.position}: {damage}",
                )
                break
            self.queue.append(
                fetched.partition, records, CommittedOffset(fetched.position, fetched.leader_epoch)
            )
            queued += len(records)
            self.loaded_records += len(records)
            if not records or fetched.is_decoded:  # no records are left, or the last call has failed
                self._fetched.remove(fetched)
                self._fetcher.mark_decoded(fetched)
                self._on_progress()
        return queued
