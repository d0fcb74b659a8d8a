"""Decides which records a sink receives next while failed records wait to be retried.

1. A failed record holds back later records with the same key. The record holds back its whole partition if
   the sink preserves partition order or raises `RetryInOrder`.
2. When a batch fails, each of its records is retried in its own `write`. This isolates the record that caused
   the error. Records that the target has already accepted are repeated only once.
3. An outage slows down all records. After a failure, the next attempt goes to a different key or partition. A
   record that keeps hitting an outage waits at least as long as its attempt took, which leaves half of the
   time for other records.
4. A postponed record holds back its partition until the next retry. The sink then receives the records from
   all such partitions in one batch, because a record may depend on a later one.
5. A partition's position is the offset of its first unfinished record.

A record stays in its partition's `_Queue.records` from `add` until `finish`, even during a `write`. Rather
than moving records between collections, `take` derives each record's state from the first matching row of
this table:

    State      Condition                             `take` returns it
    skipped    its offset is in `skipped`            alone and at once, for its dead letter
    held       an earlier record holds it (rule 1)   not yet
    failed     its offset is in `failures`           alone, when its delay has passed
    postponed  its queue `is_postponed`              with all postponed records (rule 4)
    untried    otherwise                             in a batch, or alone after `split` (rule 2)

The caller reports each attempt's outcome with `finish`, `delay` (failed), `postpone` or `split` (back to
untried). A finished record may still be in the sink's buffer. If that buffer is lost, `rewind` empties the
queue, and the records are fetched and added again.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain, groupby, islice, takewhile
from math import inf
from operator import attrgetter, itemgetter
from typing import Final, NamedTuple

from ottla.client.core.batch_sizes import BatchSizes
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import OUTAGE_BACKOFF, Action, Decision
from ottla.client.core.handled_ranges import HandledRanges
from ottla.client.core.progress_watch import ProgressWatch
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.protocol.ids import TopicPartition

_POSTPONED_MIN: Final = 250
_QUEUE_MAX: Final = 16_000
_BYTES_MAX: Final = 32 * 2**20


class BacklogSettings(NamedTuple):
    """A sink's ordering guarantee, and its task's batch size and time limits."""

    keeps_partition_order: bool
    first_batch_size: int
    batch_size_max: int
    delay_ms_max: int
    stall_timeout_ms: int


class FailedAttempt(NamedTuple):
    """The most recent failure of a record that is waiting to be retried."""

    error: Exception
    decision: Decision
    due_s: float
    successes: int
    """The backlog's success count when the failure happened."""
    is_in_order: bool
    """Whether the record blocks its whole partition, even if the sink only needs per-key ordering."""


@dataclass(slots=True)
class _Queue:
    """One partition's unfinished records. All of the collections are keyed by offset."""

    records: dict[int, RawRecord] = field(default_factory=dict)
    """The records in offset order, so the first one marks the position. Replays are kept in arrival order."""
    end: int = 0
    """The offset after the last fetched record, which serves as the position while `records` is empty."""
    finished_end: int = 0
    """The offset after the highest finished record. Any `records` below it have been overtaken."""
    leader_epoch: int = -1
    """The highest leader epoch among the finished records."""
    earlier: HandledRanges = field(default_factory=HandledRanges)
    """The records that a previous task already finished."""
    begun: set[int] = field(default_factory=set)
    """The offsets that the progress watch is tracking for this partition.

    After `fail_flush` or `rewind`, an offset may be missing from `records`, because its stall timer keeps
    running while the record is fetched again.
    """
    failures: dict[int, FailedAttempt] = field(default_factory=dict)
    """The records that failed individually.

    Their offsets must all be in `begun`, or `finish` won't clean them up.
    """
    skipped: set[int] = field(default_factory=set)
    """The records that an operator has skipped. These must all be in `begun` too."""
    is_postponed: bool = False
    postponed_max: int = _POSTPONED_MIN
    """How many records to read ahead while the queue is postponed. Doubles after each unsuccessful retry."""


class SinkBacklog:
    """The records that a sink task has fetched but not yet finished. Times are monotonic seconds."""

    def __init__(self, settings: BacklogSettings) -> None:
        self._settings = settings
        self._queues: dict[TopicPartition, _Queue] = {}
        """The queues, in the order that `take` serves them. A failure moves its partition to the back (rule
        3)."""
        self.watch = ProgressWatch(settings.stall_timeout_ms)
        self._sizes = BatchSizes(settings.batch_size_max, settings.first_batch_size)
        self._backoff = SharedBackoff()
        self._failed_s = 0.0
        """When the shared back-off last increased.

        The back-off delays records for at most `delay_ms_max` after this time.
        """
        self.outage_error: Exception | None = None
        """The error that last increased the shared back-off."""
        self._successes = 0
        """A counter that is incremented whenever records finish.

        `delay` uses it to tell whether any record succeeded between two failures.
        """
        self._batch_size = 0
        self._taken_s = 0.0
        """When `take` last returned records, which marks the start of the current attempt."""
        self.has_failed = False
        """Whether any record in the last batch needs to be retried."""
        self.is_batch_postponed = False
        """Whether the last batch is a retry of postponed records."""
        self._postponed_retries = 0
        """How many times postponed records have been retried since one of them last finished."""
        self._postponed_due_s = 0.0

    def __len__(self) -> int:
        return sum(len(queue.records) for queue in self._queues.values())

    def __contains__(self, record: RawRecord) -> bool:
        return record.offset in self._queues.get(partition_of(record), _Queue()).records

    @property
    def is_backing_off(self) -> bool:
        return self._backoff.is_active

    @property
    def next_due_s(self) -> float:
        """When `take` will next return a batch, unless records are added or skipped before then."""
        times = [due_s for due_s, _ in self._retries()]
        if any(queue.is_postponed for queue in self._queues.values()):
            times.append(self._postponed_due_s)
        if next(self._untried(), None) is not None:
            times.append(0)
        return max(min(times, default=inf), self._next_try_s)

    def first_offsets(self) -> dict[TopicPartition, int]:
        """Return the position of each partition that has unfinished records."""
        return {name: next(iter(queue.records)) for name, queue in self._queues.items() if queue.records}

    def full_partitions(self) -> set[TopicPartition]:
        """Return the partitions that have so many records queued that fetching should pause."""
        queues = {partition: queue for partition, queue in self._queues.items() if queue.records}
        records = chain.from_iterable(queue.records.values() for queue in queues.values())
        if sum(len(record.key or b"") + len(record.value or b"") for record in records) >= _BYTES_MAX:
            return set(queues)

        return {
            partition
            for partition, queue in queues.items()
            if len(queue.records) >= min(queue.postponed_max if queue.is_postponed else inf, _QUEUE_MAX)
        }

    def failure_of(self, record: RawRecord) -> FailedAttempt | None:
        return self._queues[partition_of(record)].failures.get(record.offset)

    def failure_at(self, partition: TopicPartition, offset: int) -> FailedAttempt | None:
        return self._queues.get(partition, _Queue()).failures.get(offset)

    def is_skipped(self, record: RawRecord) -> bool:
        return record.offset in self._queues[partition_of(record)].skipped

    def filter_already_finished(self, records: Sequence[RawRecord]) -> list[RawRecord]:
        """Return the records in `records` that a previous task already finished."""
        finished: list[RawRecord] = []
        for partition, run in _by_partition(records):
            if (earlier := self._queues[partition].earlier).ranges:
                finished += filter(earlier.covers, run)
        return finished

    def finished_ranges(self, partition: TopicPartition, position: int) -> HandledRanges:
        """Return the offset ranges after `position` that finished ahead of a waiting record."""
        queue = self._queues.get(partition, _Queue())
        ranges = []
        start = position
        for offset in takewhile(lambda offset: offset < queue.finished_end, queue.records):
            if not queue.earlier.covers(queue.records[offset]):
                ranges.append(range(start, offset))
                start = offset + 1

        end = max(start, queue.finished_end)
        ranges.append(range(start, end))
        # Drop the earlier ranges if the leader epoch has advanced, as their offsets may hold other records.
        if queue.leader_epoch <= queue.earlier.leader_epoch:
            ranges += [range(max(offsets.start, end), offsets.stop) for offsets in queue.earlier.ranges]

        return HandledRanges(ranges, max(queue.leader_epoch, queue.earlier.leader_epoch))

    # --- events ----------------------------------------------------------------------------------

    def resume(self, partition: TopicPartition, earlier: HandledRanges) -> None:
        """Resume a newly assigned partition, given the `finished_ranges` from its last commit."""
        self._queues.setdefault(partition, _Queue()).earlier = earlier

    def add(self, fetched: Sequence[RawRecord]) -> None:
        for partition, records in _by_partition(fetched):
            if partition in self._queues and records[0].offset < self._queues[partition].end:
                self.forget(partition)  # the log was truncated or the topic recreated
            queue = self._queues.setdefault(partition, _Queue())
            queue.records.update(zip(map(attrgetter("offset"), records), records, strict=True))
            queue.end = records[-1].offset + 1

    def add_replay(self, record: RawRecord) -> None:
        """Queue a replayed record behind all the others, regardless of its offset."""
        self._queues.setdefault(partition_of(record), _Queue()).records[record.offset] = record

    def take(self, now_s: float) -> list[RawRecord]:
        """Return the next batch, if one is due. A record stays in the backlog until `finish`."""
        if self.has_failed:
            self._check_invariants()
        else:
            self._sizes.grow(self._batch_size)

        self.is_batch_postponed = False
        batch = self._choose(now_s)
        self._batch_size = len(batch)
        if batch:
            self._taken_s = now_s
            self.has_failed = False
        return batch

    def begin(self, records: Sequence[RawRecord], now_s: float) -> None:
        """Mark the start of an attempt. Only the first record in each partition is tracked."""
        for partition, (first, *_) in _by_partition(records):
            assert first.offset in self._queues[partition].records, "a finished record is not tried again"
            self._queues[partition].begun.add(first.offset)
            self.watch.begin(partition, first.offset, int(now_s * 1000))

    def finish(self, finished: Sequence[RawRecord], now_s: float) -> dict[TopicPartition, int]:
        """Remove records that were written, dropped or dead-lettered, and return the new positions."""
        positions = {}
        for partition, records in _by_partition(finished):
            queue = self._queues[partition]
            self.begin(records, now_s)  # overtaking a waiting record counts as progress
            for record in records:
                del queue.records[record.offset]
            for offset in queue.begun.intersection(map(attrgetter("offset"), records)):
                self.watch.finish(partition, offset, int(now_s * 1000))
                queue.begun.remove(offset)
                queue.skipped.discard(offset)
                queue.failures.pop(offset, None)

            queue.finished_end = max(queue.finished_end, records[-1].offset + 1)
            queue.leader_epoch = max(queue.leader_epoch, records[-1].leader_epoch)
            positions[partition] = next(iter(queue.records), queue.end)

            self._successes += 1
            self._backoff.end()
            if self.is_batch_postponed or queue.is_postponed:
                self._postponed_retries = 0
                self._postponed_due_s = now_s
        return positions

    def delay(
        self,
        record: RawRecord,
        error: Exception,
        decision: Decision,
        now_s: float,
        *,
        is_in_order: bool = False,
        is_repeatable: bool = True,
    ) -> None:
        """Schedule a retry for a record that failed on its own. One that isn't repeatable awaits a skip."""
        assert decision.action is not Action.GIVE_UP, "a record that is given up on must be finished instead"
        previous = self.failure_of(record)
        delay_s = decision.delay_ms / 1000
        if decision.outages > 1:  # nothing else is written while a call is timing out
            delay_s = max(delay_s, now_s - self._taken_s)
        due_s = now_s + min(delay_s, self._settings.delay_ms_max / 1000) if is_repeatable else inf
        self._queues[partition_of(record)].failures[record.offset] = FailedAttempt(
            error, decision, due_s, self._successes, is_in_order
        )

        self._fail([record], error, now_s)
        # If other records have succeeded since this one last failed, the outage only affects this record.
        if decision.action is Action.WAIT and (previous is None or previous.successes == self._successes):
            self._sizes.shrink()
            self._back_off(error, now_s)

    def split(self, records: Sequence[RawRecord], error: Exception, now_s: float, *, is_outage: bool) -> None:
        """Handle a failed `write` of several records. This doesn't count as an attempt for any of them."""
        self._sizes.shrink(records)
        self._fail(records, error, now_s)
        if is_outage:
            self._back_off(error, now_s)

    def fail_flush(self, starts: Mapping[TopicPartition, int], error: Exception, began_s: float) -> None:
        """Handle a failed flush. The records at `starts` count as waiting since the flush began."""
        for partition, offset in starts.items():
            self._queues[partition].begun.add(offset)
            self.watch.begin(partition, offset, int(began_s * 1000))
            self.watch.fail(partition, offset, error)

    def postpone(self, postponed: Sequence[RawRecord], error: Exception, now_s: float) -> None:
        """Defer records that depend on other records.

        The retries are spaced out so that they take up at most half of the task's time.
        """
        self._fail(postponed, error, now_s)
        for partition, records in _by_partition(postponed):
            queue = self._queues[partition]
            queue.is_postponed = True
            queue.postponed_max = max(2 * len(queue.records), _POSTPONED_MIN)
            queue.failures.pop(records[0].offset, None)
        if self.is_batch_postponed:
            self._postponed_due_s = max(self._postponed_due_s, now_s + (now_s - self._taken_s))

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Make `take` return a waiting record immediately, on its own.

        Does nothing if the record isn't waiting.
        """
        if self.watch.is_unfinished(partition, offset):
            self._queues[partition].skipped.add(offset)

    def rewind(self, partition: TopicPartition, offset: int) -> None:
        """Prepare to fetch a partition again from `offset`, remembering its records' failures."""
        old = self._queues.get(partition, _Queue())
        begun = {waiting for waiting in old.begun if waiting >= offset}
        failures = {failed: failure for failed, failure in old.failures.items() if failed in begun}
        self._queues[partition] = _Queue(begun=begun, failures=failures, skipped=old.skipped & begun)
        self.watch.keep_only(lambda watched, waiting: watched != partition or waiting in begun)

    def forget(self, partition: TopicPartition) -> None:
        self._queues.pop(partition, None)
        self.watch.keep_only(lambda watched, _: watched != partition)

    # --- choosing the next batch -----------------------------------------------------------------

    def _choose(self, now_s: float) -> list[RawRecord]:
        for queue in self._queues.values():
            if skipped := queue.skipped & queue.records.keys():
                return [queue.records[min(skipped)]]

        if now_s < self._next_try_s:
            return []
        untried = self._sizes.take(list(islice(self._untried(), self._settings.batch_size_max)))
        if untried and self.has_failed:
            return untried

        due_s, record = min(self._retries(), key=itemgetter(0), default=(inf, None))
        if record is not None and due_s <= now_s:
            return [record]
        return self._take_postponed(now_s) or untried

    def _take_postponed(self, now_s: float) -> list[RawRecord]:
        queues = [queue for queue in self._queues.values() if queue.is_postponed]
        if not queues or now_s < self._postponed_due_s:
            return []

        self._postponed_retries += 1
        delay_ms = min(OUTAGE_BACKOFF.without_jitter_ms(self._postponed_retries), self._settings.delay_ms_max)
        self._postponed_due_s = now_s + delay_ms / 1000
        self.is_batch_postponed = True
        for queue in queues:
            queue.is_postponed = False
        return [record for queue in queues for record in self._not_held(queue)]

    def _untried(self) -> Iterator[RawRecord]:
        """Return the records that haven't failed individually and aren't held back by another record."""
        queues = (queue for queue in self._queues.values() if not queue.is_postponed)
        return chain.from_iterable(map(self._not_held, queues))

    def _not_held(self, queue: _Queue) -> Iterator[RawRecord]:
        held_keys = set()
        for offset, record in queue.records.items():
            if offset in queue.failures:
                if self._holds_partition(queue.failures[offset]):
                    return
                held_keys.add(record.key)
            elif record.key not in held_keys:
                yield record

    def _retries(self) -> Iterator[tuple[float, RawRecord]]:
        """Yield (next attempt time, record) for each failed record that no earlier record holds back."""
        for queue in filter(attrgetter("failures"), self._queues.values()):
            unseen = set(queue.failures)
            earlier_keys = set()
            for offset, record in queue.records.items():
                if offset in queue.failures and record.key not in earlier_keys:
                    yield queue.failures[offset].due_s, record
                unseen.discard(offset)
                if not unseen or self._holds_partition(queue.failures.get(offset)):
                    break
                earlier_keys.add(record.key)

    def _holds_partition(self, failure: FailedAttempt | None) -> bool:
        return self._settings.keeps_partition_order or (failure is not None and failure.is_in_order)

    @property
    def _next_try_s(self) -> float:
        return min(self._backoff.next_try_s, self._failed_s + self._settings.delay_ms_max / 1000)

    def _back_off(self, error: Exception, now_s: float) -> None:
        self.outage_error = error
        self._failed_s = now_s
        self._backoff.fail(self._backoff.start(now_s), now_s)

    def _fail(self, failed: Sequence[RawRecord], error: Exception, now_s: float) -> None:
        self.has_failed = True
        self.begin(failed, now_s)
        for partition, (first, *_) in _by_partition(failed):
            self.watch.fail(partition, first.offset, error)
            self._queues[partition] = self._queues.pop(partition)  # move this partition to the back

    def _check_invariants(self) -> None:
        for queue in self._queues.values():
            assert queue.failures.keys() <= queue.begun, "the progress watch must track every failed record"
            assert queue.skipped <= queue.begun, "only a record that has begun can be skipped"


def partition_of(record: RawRecord) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)


def _by_partition(records: Iterable[RawRecord]) -> Iterator[tuple[TopicPartition, list[RawRecord]]]:
    for place, run in groupby(records, attrgetter("topic", "partition")):
        yield TopicPartition(*place), list(run)
