"""Fills a consumer's queue with fetched records, and lets the application wait for them."""

import asyncio
from collections import Counter, deque
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from itertools import filterfalse
from typing import Final

from ottla.client.consuming.record_queue import Positions, RecordQueue, partition_of
from ottla.client.core.admin.committed_offsets import CommittedOffset
from ottla.client.core.consumer.damage import DECODING_ERRORS, damage_error
from ottla.client.core.consumer.fetched import DECODED_BYTES_MAX, FetchedPartition
from ottla.client.core.consumer.fetcher import Fetcher, LogTruncation
from ottla.client.core.consumer.record import RawRecord
from ottla.metrics.collector import Collector
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition

_SEEK_ADVICE: Final = "If needed, please seek past the record to continue consumption. "
_READ_AHEAD: Final = 500
"""How many records to queue ahead when the application iterates over the consumer."""
_UNFINISHED_PER_PARTITION_MAX: Final = 10_000
"""A partition isn't read any further while this many of its records are waiting, which leaves memory for the
other partitions."""
_UNFINISHED_BYTES_PER_PARTITION_MAX: Final = 16 * 2**20
IN_LISTENER: Final = "A rebalance listener can't read from its consumer, or close it."


class RecordStream:
    """The event loop's side of a `RecordQueue`.

    The asyncio API and the blocking API both pop records from the queue directly, and use this class to wait
    for more.
    """

    def __init__(self, fetcher: Fetcher, on_progress: Callable[[], None], metrics: Collector) -> None:
        """`on_progress` is called when more records can be fetched."""
        self._fetcher = fetcher
        self._on_progress = on_progress
        self._metrics = metrics
        self.queue = RecordQueue()
        self.loaded_records = 0
        self._fetched: deque[FetchedPartition] = deque()
        self._queued_bytes = 0
        """An upper bound on the queue's size, which is measured only when this bound reaches the limit."""

        self.failure: BaseException | None = RuntimeError(
            "The consumer is not started. Use `async with Consumer(...) as consumer:`"
        )
        """If set, this error is raised whenever the application asks for a record."""
        self._errors: deque[BaseException] = deque()
        """Pending errors. Each is raised once, before the next record."""
        self._damaged: dict[FetchedPartition, ApiError] = {}
        """The fetches that ended at a corrupt batch. Each error is raised once, after the partition's earlier
        records have been handled. The batch is then fetched again, because it may have been repaired."""
        self.listener_task: asyncio.Task[None] | None = None
        """The asyncio task that runs the latest rebalance listener call."""

        self.is_paused = False
        self._moving: Collection[TopicPartition] = ()
        """Partitions in which no new attempt may start, because a rebalance is waiting for their running
        attempts."""
        self._attempts = Counter[TopicPartition | None]()
        """The number of running attempts per partition. The key None counts attempts that span all
        partitions."""
        self._is_processing = False
        self._postponed: dict[TopicPartition, int] = {}
        """Partitions that are held back for as long as they are at the given offset."""

        self._is_waiting = False
        self._progress = object()
        """A token that is replaced whenever the application waits, or finishes a record."""
        self._changed = asyncio.Event()
        self._has_progressed = asyncio.Event()

    # --- for the application ---------------------------------------------------------------------

    async def wait(self, count: int = _READ_AHEAD, deadline_s: float | None = None) -> bool:
        """Mark the held records as handled, and wait for more. Returns False if the deadline passes.

        About `count` records are queued, if that many have been fetched. Errors from background tasks and
        rebalance listeners are raised here.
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
            await asyncio.sleep(0)  # let other tasks run, however fast the application reads
            await self.queue.yielder.yield_if_due()
            return await self._wait_until_queued(count, deadline_s)
        finally:
            self._is_waiting = False

    def release(self) -> None:
        """Mark the held records as handled."""
        self.queue.release()
        self._note_progress()

    def check_not_in_listener(self) -> None:
        """Raise RuntimeError if called from a rebalance listener, which would end up waiting for itself."""
        if asyncio.current_task() is self.listener_task:
            raise RuntimeError(IN_LISTENER)

    def take(self) -> Iterator[RawRecord]:
        """Yield the queued records undecoded. When there are no more, the caller must `wait`.

        Each record stays unhandled until `finish`, even if later records are read.
        """
        return self.queue.take()

    def owns(self, record: RawRecord) -> bool:
        """Return whether a record that `take` returned still needs handling.

        The result is False once a seek, a revocation or a log truncation has dropped the record.
        """
        return self.queue.is_unfinished(record)

    def may_start(self, record: RawRecord) -> bool:
        """Return False while the record must wait for a rebalance, or for `resume`."""
        partition = partition_of(record)
        return not (self.is_paused or partition in self._moving or self.is_partition_paused(partition))

    def is_partition_paused(self, partition: TopicPartition) -> bool:
        return self._fetcher.is_paused(partition)

    @contextmanager
    def processing(self) -> Iterator[None]:
        """Wrap a processor's run, during which `max_poll_interval_ms` only applies to rebalances.

        On exit, seek back to the unfinished records.
        """
        self._is_processing = True
        try:
            yield
        finally:
            self._is_processing = False
            self._postponed.clear()
            self.rewind_to(self.queue.handled())
            self.release()

    def working(self, record: RawRecord | None = None) -> AbstractContextManager[None]:
        """Wrap one processing attempt.

        A rebalance waits for the attempt, unless `record`'s partition isn't being moved.
        """
        return _Attempt(self, record and partition_of(record))

    def count_attempts(self, partition: TopicPartition | None, change: int) -> None:
        """Add to the number of running attempts. Use `working` instead of calling this directly."""
        self._attempts[partition] += change
        self.queue.running_attempts += change
        if change < 0:
            self._note_progress()

    def postpone(self, record: RawRecord, delay_ms: int) -> None:
        """Hold back `record`'s partition until `delay_ms` from now.

        This only takes effect once `record` has been fetched again.
        """
        partition = partition_of(record)
        self._postponed[partition] = record.offset
        asyncio.get_running_loop().call_later(
            delay_ms / 1000, self.end_postponement, partition, record.offset
        )

    def end_postponement(self, partition: TopicPartition, offset: int) -> None:
        if self._postponed.get(partition) == offset:
            del self._postponed[partition]
            self._changed.set()

    def finish(self, records: Sequence[RawRecord], error: Exception | None = None) -> None:
        """Mark records from `take` as handled, even if they were dead-lettered because of `error`."""
        self.queue.finish(records)
        if self._fetched or self._damaged or self._fetcher.failures:  # it may have room now, or be drained
            self._changed.set()

    # --- for the consumer ------------------------------------------------------------------------

    def start(self) -> None:
        self.failure = None
        self._update()

    def add(self, fetched: list[FetchedPartition]) -> None:
        self._fetched.extend(fetched)
        self._changed.set()

    def wake(self) -> None:
        """Wake a waiting reader after the fetcher has failed."""
        self._changed.set()

    def fail(self, error: BaseException) -> None:
        """Stop delivering records, and raise `error` whenever the application asks for one."""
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
        """Pause or resume delivering records to the application."""
        if is_paused != self.is_paused:
            self.is_paused = is_paused
            self._update()
            self._on_progress()

    @property
    def in_progress(self) -> object:
        """A token that changes whenever the application makes progress, or None while it is idle."""
        if self._is_processing:  # each handler call has its own timeout
            return None
        return None if self._is_waiting and self.queue.is_idle else self.queue.held or self._progress

    async def pause_when_idle(self, partitions: Collection[TopicPartition] | None) -> None:
        """Pause delivery, and wait for the application to handle its records from `partitions`.

        If `partitions` is None, wait for the records from all partitions.
        """
        self._moving = set(partitions or ())
        await self._until(lambda: not any(self._attempts[partition] for partition in self._moving))
        self._moving = ()
        self.set_paused(is_paused=True)
        if partitions is None:
            await self._until(lambda: self.queue.is_idle)
        await self._until(lambda: self.queue.held is None and not self._attempts[None])

    async def wait_until_reading(self) -> None:
        """Wait until the application has handled its records and is waiting for more."""
        await self._until(lambda: self.in_progress is None and self.queue.is_idle)

    async def _until(self, condition: Callable[[], bool]) -> None:
        while not condition():
            self._has_progressed.clear()
            await self._has_progressed.wait()

    def rewind_to(self, positions: Positions) -> None:
        """Resume reading at these positions, because the application hasn't handled the records there."""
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
                queued = self._load(count)
                self._raise_partition_errors()
                if queued:
                    return True

            started_s = now_s()
            if deadline_s is not None and started_s >= deadline_s:
                return False
            self._changed.clear()
            with suppress(TimeoutError):
                async with asyncio.timeout_at(deadline_s):
                    await self._changed.wait()
            self._metrics.spend("poll.idle.ratio.avg", now_s() - started_s)

    def _raise_errors(self) -> None:
        if self._errors:
            error = self._errors.popleft()
            self._update()
            raise error
        if self.failure is not None:
            raise self.failure

    def _raise_partition_errors(self) -> None:
        """Raise the error that ends a partition's records, once the records before it have been handled."""
        for partition, failure in self._fetcher.failures.items():
            # After a truncation, the earlier records are the ones that no longer exist.
            if isinstance(failure, LogTruncation) or self.queue.is_drained(partition):
                raise failure.with_traceback(None)

        for fetched, error in list(self._damaged.items()):
            if not self._fetcher.is_current(fetched):
                del self._damaged[fetched]
            elif self.queue.is_drained(fetched.partition):
                del self._damaged[fetched]
                self._fetcher.mark_decoded(fetched)
                self._on_progress()
                raise error

    def _is_held_back(self, fetched: FetchedPartition) -> bool:
        is_full = (
            len(self.queue.unfinished(fetched.partition)) >= _UNFINISHED_PER_PARTITION_MAX
            or self.queue.unfinished_bytes[fetched.partition] >= _UNFINISHED_BYTES_PER_PARTITION_MAX
        )
        is_postponed = self._postponed.get(fetched.partition) == fetched.position
        return (is_full or is_postponed) and self._fetcher.is_current(fetched)

    def _has_room(self) -> bool:
        if self._queued_bytes >= DECODED_BYTES_MAX:
            self._queued_bytes = self.queue.size_bytes()
        return self._queued_bytes < DECODED_BYTES_MAX

    def _load(self, count: int) -> int:
        """Queue fetched records, up to `count` and the byte limit. Returns the queue's length."""
        queued = len(self.queue)
        while queued < count and self._has_room():
            fetched = next(filterfalse(self._is_held_back, self._fetched), None)
            if fetched is None:
                break
            if not self._fetcher.is_current(fetched):
                self._fetched.remove(fetched)
                continue

            try:
                records = fetched.next_records()
            except DECODING_ERRORS as cause:
                place = f"Offset {fetched.position}"
                self._damaged[fetched] = damage_error(fetched.partition, place, cause, advice=_SEEK_ADVICE)
                self._fetched.remove(fetched)
                continue

            self.queue.append(
                fetched.partition, records, CommittedOffset(fetched.position, fetched.leader_epoch)
            )
            queued += len(records)
            self._queued_bytes += fetched.returned_bytes
            self.loaded_records += len(records)
            if fetched.is_decoded:
                self._fetched.remove(fetched)
                self._fetcher.mark_decoded(fetched)
                self._on_progress()
        return queued


class _Attempt:
    """Counts a running attempt. This is a class, because `contextmanager` would cost three times as much."""

    __slots__ = ("_partition", "_stream")

    def __init__(self, stream: RecordStream, partition: TopicPartition | None) -> None:
        self._stream = stream
        self._partition = partition

    def __enter__(self) -> None:
        self._stream.count_attempts(self._partition, 1)

    def __exit__(self, *_: object) -> None:
        self._stream.count_attempts(self._partition, -1)
