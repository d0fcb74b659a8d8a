"""Decides which records a sink gets next, while other records wait.

1. A failed record holds its key, or its partition if the sink keeps that order or raises `RetryInOrder`.
2. After a batch has failed, each of its records gets a `write` of its own. That finds the record that causes
   the error, and a record that the target has taken already is repeated only once.
3. An outage slows all records down. After a failure, the next try goes to another key or partition. A record
   that meets an outage again waits at least as long as its attempt took, so other records get half the time.
4. A postponed record holds its partition until the next retry. The sink then gets all records of these
   partitions in one batch, because a record may need a later one.
5. The position of a partition is the offset of its first unfinished record.

A record stays in its partition's `_Queue.records` from `add` until `finish`, also during a `write`. It moves
to no other collection: `take` derives its state each time, and the first row that applies counts.

    State      Condition                             `take` returns it
    skipped    its offset is in `skipped`            alone and at once, for its dead letter
    held       an earlier record holds it (rule 1)   not yet
    failed     its offset is in `failures`           alone, when its delay has passed
    postponed  its queue `is_postponed`              with all postponed records (rule 4)
    untried    otherwise                             in a batch, or alone after `split` (rule 2)

The caller reports the outcome of an attempt with `finish`, `delay` (failed), `postpone` or `split` (untried
again). A finished record may still be in the sink's buffer. If that is lost, `rewind` empties the queue, and
the records are fetched and added again.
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
    """The order that a sink keeps, and the limits of its task."""

    keeps_partition_order: bool
    first_batch_size: int
    batch_size_max: int
    delay_ms_max: int
    stall_timeout_ms: int


class FailedAttempt(NamedTuple):
    """The last failure of a record that will be tried again."""

    error: Exception
    decision: Decision
    due_s: float
    successes: int
    """The number of the backlog's successes at that time."""
    is_in_order: bool
    """Whether the record holds its partition, whatever order the sink keeps."""


@dataclass(slots=True)
class _Queue:
    """The unfinished records of one partition. All collections are by offset."""

    records: dict[int, RawRecord] = field(default_factory=dict)
    """In the order of their offsets, so the first is the position. Replays are in the order of arrival."""
    end: int = 0
    """The offset after the last fetched record. It is the position while `records` is empty."""
    finished_end: int = 0
    """The offset after the highest finished record. The `records` below it were overtaken."""
    leader_epoch: int = -1
    """The highest epoch of a finished record."""
    earlier: HandledRanges = field(default_factory=HandledRanges)
    """The records that an earlier task has finished."""
    begun: set[int] = field(default_factory=set)
    """Exactly the offsets that the progress watch has for this partition.

    After `fail_flush` or `rewind`, an offset can be missing in `records`: its stall continues while the
    record is fetched again.
    """
    failures: dict[int, FailedAttempt] = field(default_factory=dict)
    """The records that have failed alone. All are in `begun`, because `finish` cleans up only those."""
    skipped: set[int] = field(default_factory=set)
    """The records that an operator has skipped. All are in `begun` too."""
    is_postponed: bool = False
    postponed_max: int = _POSTPONED_MIN
    """How far to read ahead while the queue is postponed. It doubles with each retry that does not help."""


class SinkBacklog:
    """The records that a sink's task has fetched and not finished. All times are monotonic seconds."""

    def __init__(self, settings: BacklogSettings) -> None:
        self._settings = settings
        self._queues: dict[TopicPartition, _Queue] = {}
        """In the order in which `take` serves them. A failure moves its partition to the end (rule 3)."""
        self.watch = ProgressWatch(settings.stall_timeout_ms)
        self._sizes = BatchSizes(settings.batch_size_max, settings.first_batch_size)
        self._backoff = SharedBackoff()
        self._failed_s = 0.0
        """When the shared back-off last grew. It holds records for at most `delay_ms_max` from then."""
        self._successes = 0
        """Grows whenever records are finished. `delay` asks only whether it has changed between failures."""
        self._batch_size = 0
        self._taken_s = 0.0
        """When `take` last returned records, which is the start of their attempt."""
        self.has_failed = False
        """Whether a record of the last batch must be tried again."""
        self.is_batch_postponed = False
        """Whether the last batch is a retry of postponed records."""
        self._postponed_retries = 0
        """The number of retries of postponed records since one of them was finished."""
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
        """When `take` returns a batch, unless records are added or skipped before."""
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
        """Return the partitions of which no more records should be fetched."""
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

    def finished_earlier(self, records: Sequence[RawRecord]) -> list[RawRecord]:
        """Return the records that an earlier task has finished."""
        found: list[RawRecord] = []
        for partition, run in _by_partition(records):
            if (earlier := self._queues[partition].earlier).ranges:
                found += filter(earlier.covers, run)
        return found

    def finished_ranges(self, partition: TopicPartition, position: int) -> HandledRanges:
        """Return the finished records from a position on. They have overtaken a record that waits."""
        queue = self._queues.get(partition, _Queue())
        ranges = []
        start = position
        for offset in takewhile(lambda offset: offset < queue.finished_end, queue.records):
            if not queue.earlier.covers(queue.records[offset]):
                ranges.append(range(start, offset))
                start = offset + 1
        end = max(start, queue.finished_end)
        ranges.append(range(start, end))
        if queue.leader_epoch <= queue.earlier.leader_epoch:  # otherwise newer records have these offsets
            ranges += [range(max(offsets.start, end), offsets.stop) for offsets in queue.earlier.ranges]
        return HandledRanges(ranges, max(queue.leader_epoch, queue.earlier.leader_epoch))

    # --- events ----------------------------------------------------------------------------------

    def resume(self, partition: TopicPartition, earlier: HandledRanges) -> None:
        """Called with the `finished_ranges` of the last commit of a new partition."""
        self._queues.setdefault(partition, _Queue()).earlier = earlier

    def add(self, fetched: Sequence[RawRecord]) -> None:
        for partition, records in _by_partition(fetched):
            if partition in self._queues and records[0].offset < self._queues[partition].end:
                self.forget(partition)  # its log was truncated, or its topic was created again
            queue = self._queues.setdefault(partition, _Queue())
            queue.records.update(zip(map(attrgetter("offset"), records), records, strict=True))
            queue.end = records[-1].offset + 1

    def add_replay(self, record: RawRecord) -> None:
        """Add a record after all others, whatever its offset is."""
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
        """Called before an attempt. The first record of each partition stands for the others."""
        for partition, (first, *_) in _by_partition(records):
            assert first.offset in self._queues[partition].records, "a finished record is not tried again"
            self._queues[partition].begun.add(first.offset)
            self.watch.begin(partition, first.offset, int(now_s * 1000))

    def finish(self, finished: Sequence[RawRecord], now_s: float) -> dict[TopicPartition, int]:
        """Remove records that are written, dropped or dead letters. Returns the new positions."""
        positions = {}
        for partition, records in _by_partition(finished):
            queue = self._queues[partition]
            self.begin(records, now_s)  # so that a record that has overtaken another one counts as progress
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
    ) -> None:
        """Let a record wait that has failed by itself."""
        assert decision.action is not Action.GIVE_UP, "a record that is given up is finished"
        previous = self.failure_of(record)
        delay_s = decision.delay_ms / 1000
        if decision.outages > 1:  # no other record is written while a call runs into its timeout
            delay_s = max(delay_s, now_s - self._taken_s)
        due_s = now_s + min(delay_s, self._settings.delay_ms_max / 1000)
        self._queues[partition_of(record)].failures[record.offset] = FailedAttempt(
            error, decision, due_s, self._successes, is_in_order
        )
        self._fail([record], error, now_s)
        # If other records have succeeded since its last failure, the outage concerns only this record.
        if decision.action is Action.WAIT and (previous is None or previous.successes == self._successes):
            self._sizes.shrink()
            self._back_off(now_s)

    def split(self, records: Sequence[RawRecord], error: Exception, now_s: float, *, is_outage: bool) -> None:
        """Called when a `write` of several records has failed. None of them uses up an attempt."""
        self._sizes.shrink(records)
        self._fail(records, error, now_s)
        if is_outage:
            self._back_off(now_s)

    def fail_flush(self, starts: Mapping[TopicPartition, int], error: Exception, began_s: float) -> None:
        """Called when a flush has failed. The records at `starts` have waited since it began."""
        for partition, offset in starts.items():
            self._queues[partition].begun.add(offset)
            self.watch.begin(partition, offset, int(began_s * 1000))
            self.watch.fail(partition, offset, error)

    def postpone(self, postponed: Sequence[RawRecord], error: Exception, now_s: float) -> None:
        """Let records wait for other records. Their retries take at most half of the time."""
        self._fail(postponed, error, now_s)
        for partition, records in _by_partition(postponed):
            queue = self._queues[partition]
            queue.is_postponed = True
            queue.postponed_max = max(2 * len(queue.records), _POSTPONED_MIN)
            queue.failures.pop(records[0].offset, None)
        if self.is_batch_postponed:
            self._postponed_due_s = max(self._postponed_due_s, now_s + (now_s - self._taken_s))

    def skip(self, partition: TopicPartition, offset: int) -> None:
        """Let `take` return a waiting record at once, and alone. Other offsets have no effect."""
        if self.watch.is_unfinished(partition, offset):
            self._queues[partition].skipped.add(offset)

    def rewind(self, partition: TopicPartition, offset: int) -> None:
        """Called when a partition will be fetched again from `offset` on. Its failures still count."""
        old = self._queues.get(partition, _Queue())
        begun = {waiting for waiting in old.begun if waiting >= offset}
        failures = {failed: failure for failed, failure in old.failures.items() if failed in begun}
        self._queues[partition] = _Queue(begun=begun, failures=failures, skipped=old.skipped & begun)
        self.watch.keep_only(lambda watched, waiting: watched != partition or waiting in begun)

    def forget(self, partition: TopicPartition) -> None:
        self._queues.pop(partition, None)
        self.watch.keep_only(lambda watched, _: watched != partition)

    # --- the choice ------------------------------------------------------------------------------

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
        """Return the records that have not failed by themselves, and that no other record holds."""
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
        """Yield the failed records that no earlier record holds, each with the time of its next attempt."""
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

    def _back_off(self, now_s: float) -> None:
        self._failed_s = now_s
        self._backoff.fail(self._backoff.start(now_s), now_s)

    def _fail(self, failed: Sequence[RawRecord], error: Exception, now_s: float) -> None:
        self.has_failed = True
        self.begin(failed, now_s)
        for partition, (first, *_) in _by_partition(failed):
            self.watch.fail(partition, first.offset, error)
            self._queues[partition] = self._queues.pop(partition)  # the other partitions come first now

    def _check_invariants(self) -> None:
        for queue in self._queues.values():
            assert queue.failures.keys() <= queue.begun, "the progress watch knows each failed record"
            assert queue.skipped <= queue.begun, "only a record that has begun is skipped"


def partition_of(record: RawRecord) -> TopicPartition:
    return TopicPartition(record.topic, record.partition)


def _by_partition(records: Iterable[RawRecord]) -> Iterator[tuple[TopicPartition, list[RawRecord]]]:
    for place, run in groupby(records, attrgetter("topic", "partition")):
        yield TopicPartition(*place), list(run)
