"""Schedules records for a handler, bypassing records that are blocked by a retry or by their key.

From `add` until `remove`, a record is in exactly one of these states:

    State               Kept in                Waits for                        Next state
    queued              only `_by_key`         the earlier records of its key   ready, batched
    ready               `_ready`               a slot                           running, batched, paused
    running             `_in_slots`            the end of its attempt           removed, delayed, writing
    writing             `_writing`             acknowledgements of its writes   removed, delayed, running
    batched             `_batches`             the first record of its batch    removed
    delayed             `_delayed`             the time of its next attempt     ready, ready after outage
    ready after outage  `_ready_after_outage`  a slot                           running
    paused              `_paused`              `resume`                         ready

Three operations move records backwards. `requeue` returns a batch's records to ready or queued, `pause` sets
a running record aside, and `end_delays` makes records ready that are delayed or ready after an outage.

The first record for a key is never queued, and all later ones are either queued or in its batch, which
preserves the order within each key. For example, given one slot and the records a1, a2 and b1: if a1 fails
and is delayed, b1 takes the slot, while a2 stays queued until a1 is removed.

Every record passes through its key's queue, even if it never waits. Bypassing the queue is faster, but then a
key's records can wait in four places, and it is hard to see that they stay in order.
"""

from collections import deque
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from heapq import heapify, heappop, heappush
from itertools import chain, count, islice
from typing import Final

from ottla.client.core.batch_sizes import BatchSizes
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import NOT_FAILED, Action, Decision
from ottla.client.core.producer.batch import record_size
from ottla.client.core.shared_backoff import SharedBackoff

_BYTES_MAX: Final = 64 * 2**20


@dataclass(slots=True, eq=False)
class PendingRecord:
    """A record that has been read but not yet finished."""

    record: RawRecord
    key: Hashable
    """The ordering key. Records with the same key are handled one at a time, in order."""
    number: int
    """A sequence number that reflects the order in which records were read."""
    added_s: float
    size_bytes: int
    is_ready: bool = False
    """Whether the record is in the ready heap."""
    decision: Decision = NOT_FAILED
    is_handled: bool = False
    """Set once the handler has returned and its writes are acknowledged. A replay may still need its
    receipt."""
    final_error: Exception | None = None
    """Set once we have given up on the record, and all that remains is to write its dead letter."""
    backoff_round: int = 0
    """The result of `SharedBackoff.start` for the last attempt."""
    progress_at_outage: int | None = None
    """The backlog's progress count when an outage last delayed the record, or None if the last delay had
    another cause.

    If the count has grown by the time of the record's next outage, other records are getting through, so the
    shared back-off isn't needed.
    """

    @property
    def is_open(self) -> bool:
        """Whether the record still needs to be passed to the handler."""
        return not self.is_handled and self.final_error is None


class Backlog:
    """A consumer's pending records. All times are in seconds on a monotonic clock.

    A running record occupies one of `concurrency` slots, whereas a delayed record only blocks its key. As
    long as every attempt ends in an outage, a shared back-off limits the overall rate of attempts.

    A running batch is identified by its first record, and blocks the keys of all its records.
    """

    def __init__(
        self, concurrency: int, records_max: int, batch_size: int | None = None, batch_wait_ms: int = 0
    ) -> None:
        self.has_batches = batch_size is not None
        self._sizes = BatchSizes(batch_size or 1, first_size=batch_size or 1)
        self._batch_wait_s = batch_wait_ms / 1000
        self._concurrency = concurrency
        self._records_max = max(records_max, concurrency)

        self._numbers = count()
        self._by_key: dict[Hashable, deque[PendingRecord]] = {}
        """All records, in read order for each key. Empty queues are removed, so old keys don't use memory."""
        self._ready: list[tuple[int, PendingRecord]] = []
        """A heap ordered by `number`, so that the oldest record starts first. These are the records with
        `is_ready` set."""
        self._ready_count = 0
        """The number of ready records plus the records queued behind them. This is the size of the largest
        batch that could be formed."""
        self._batches: dict[PendingRecord, list[PendingRecord]] = {}
        """Batches of two or more records, keyed by their first record (the one that is in `_in_slots`).

        For each of its keys, a batch contains a contiguous prefix of that key's queue, so `remove` can pop
        from the left.
        """
        self._ready_after_outage: deque[PendingRecord] = deque()
        """Records whose outage delay has expired, in order of expiry. They all have `progress_at_outage` set.

        These records alternate with the records in `_ready`, so that neither group starves the other. During
        the shared back-off, `_ready` takes priority, because only a different record can show that the outage
        doesn't affect all records.
        """

        self._is_turn_of_outages = False
        self._delayed: list[tuple[float, int, PendingRecord]] = []
        """A heap ordered by the time of the next attempt, with the record's unique number as a
        tie-breaker."""
        self._paused: dict[tuple[str, int], list[PendingRecord]] = {}
        """The records of each paused partition that would otherwise be ready."""
        self._in_slots: set[PendingRecord] = set()
        """The running records. No new record starts while there are `concurrency` or more.

        The limit can be exceeded, because a writing record moves back here without waiting for a free slot.
        """
        self._writing: set[PendingRecord] = set()
        """Records that gave up their slot through `release_slot_early`. Each is the only record for its
        key."""

        self._backoff = SharedBackoff()
        self._progress_count = 0
        """Incremented whenever a record is removed, is delayed for a reason other than an outage, or has its
        delay cut short."""
        self._count = 0
        self._bytes = 0
        """`_count` and `_bytes` are totals over `_by_key`. Their limits are enforced by `wants_record`, not
        by `add`."""

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[PendingRecord]:
        return chain.from_iterable(self._by_key.values())

    @property
    def wants_record(self) -> bool:
        """Whether a newly added record could run next, and the memory limits leave room for it."""
        return self._batch_has_room and (self._has_free_slot or bool(self._ready_after_outage))

    @property
    def next_due_s(self) -> float | None:
        """When to call `start_next` again, unless a record is added or an attempt finishes first."""
        times = [self._delayed[0][0]] if self._delayed else []
        if self._has_free_slot and (self._ready or self._ready_after_outage):
            times.append(max(self._backoff.next_try_s, 0 if self._ready_after_outage else self._batch_due_s))
        return min(times) if times else None

    def add(self, record: RawRecord, key: Hashable, now_s: float) -> None:
        size_bytes = record_size(record.key, record.value, record.headers)
        pending = PendingRecord(record, key, next(self._numbers), now_s, size_bytes)
        self._count += 1
        self._bytes += size_bytes

        if key not in self._by_key:
            self._by_key[key] = deque([pending])
            self._make_ready(pending)
            return

        first = self._by_key[key][0]
        self._by_key[key].append(pending)
        self._ready_count += first.is_ready
        if first in self._writing:  # see `release_slot_early`
            self._writing.remove(first)
            self._in_slots.add(first)

    def start_next(self, now_s: float) -> PendingRecord | None:
        """Return a record to run now. Afterwards, pass it to `remove`, `pause` or a delay method."""
        while self._delayed and self._delayed[0][0] <= now_s:
            _, _, pending = heappop(self._delayed)
            if pending.progress_at_outage is None:
                self._make_ready(pending)
            else:
                self._ready_after_outage.append(pending)

        while self._paused and self._ready and _partition(self._ready[0][1]) in self._paused:
            pending = self._pop_ready()
            self._paused[_partition(pending)].append(pending)

        if not self._has_free_slot or now_s < self._backoff.next_try_s:
            return None

        if (
            self._ready
            and now_s >= self._batch_due_s
            and (self._backoff.is_active or not (self._ready_after_outage and self._is_turn_of_outages))
        ):
            pending = self._pop_ready()
        elif self._ready_after_outage:
            pending = self._ready_after_outage.popleft()
        else:
            return None

        assert self._by_key[pending.key][0] is pending, "only the first record of a key runs"
        self._is_turn_of_outages = pending.progress_at_outage is None
        pending.backoff_round = self._backoff.start(now_s)
        self._in_slots.add(pending)
        return pending

    def fill_batch(
        self, first: PendingRecord, may_join: Callable[[PendingRecord], bool]
    ) -> list[PendingRecord]:
        """Return a batch made up of a record that has just started and the ready records that can join it."""
        batch = [first]
        if not (self._may_share(first) and may_join(first)):
            return batch

        rest_by_key = {first.key: islice(self._by_key[first.key], 1, None)}
        successors: list[tuple[int, PendingRecord]] = []  # a heap holding the next record for each key
        while len(batch) < self._sizes.size:
            if (successor := next(rest_by_key[batch[-1].key], None)) is not None:
                heappush(successors, (successor.number, successor))
            _, pending = min([*successors[:1], *self._ready[:1]], default=(0, None))
            if pending is None or not (self._may_share(pending) and may_join(pending)):
                break
            if pending.is_ready:
                rest_by_key[pending.key] = islice(self._by_key[self._pop_ready().key], 1, None)
            else:
                heappop(successors)
            batch.append(pending)

        if len(batch) > 1:
            self._batches[first] = batch
        return batch

    def requeue(self, first: PendingRecord, *, has_failed: bool) -> None:
        """Make a running batch's records ready again. After a failure, each one will run on its own."""
        batch = self._batches.pop(first)
        self._free_slot(first)
        if has_failed:
            self._sizes.shrink(pending.record for pending in batch)
        self._release_keys(batch)
        self._check_invariants()

    def release_slot_early(self, pending: PendingRecord) -> None:
        """Free a record's slot once its handler has returned, before its writes are acknowledged.

        If another record is queued behind this one, this record keeps its slot (or takes a slot again).
        Otherwise a concurrency of 1 wouldn't preserve partition order: given the records a1, a2 and b1, b1
        would take the free slot while a2 was waiting for a1's writes.
        """
        if len(self._by_key[pending.key]) == 1 and pending not in self._batches:
            self._in_slots.remove(pending)
            self._writing.add(pending)

    def pause(self, pending: PendingRecord) -> None:
        """Set aside a running record that may not start yet, and the rest of its partition, until `resume`.

        Delaying only this record would let records with other keys overtake it when the pause ends.
        """
        self._free_slot(pending)
        self._count_progress()
        pending.progress_at_outage = None
        self._paused.setdefault(_partition(pending), []).append(pending)
        self._check_invariants()

    def resume(self) -> None:
        """Make the records of all paused partitions ready again."""
        for pending in chain.from_iterable(self._paused.values()):
            self._make_ready(pending)
        self._paused.clear()

    def delay(self, pending: PendingRecord, until_s: float) -> None:
        """Delay a running record, and with it all later records for the same key, until `until_s`."""
        self._free_slot(pending)
        self._count_progress()
        pending.progress_at_outage = None
        heappush(self._delayed, (until_s, pending.number, pending))
        self._check_invariants()

    def delay_after_failure(self, pending: PendingRecord, now_s: float) -> None:
        """Delay a failed record according to its `decision`. An outage slows all other records too.

        If other records have succeeded since this record's last outage, only this record is slowed down.
        """
        self._sizes.shrink()
        if pending.decision.action is not Action.WAIT:
            self.delay(pending, now_s + pending.decision.delay_ms / 1000)
            return

        self._free_slot(pending)
        is_first_outage = pending.progress_at_outage is None
        if is_first_outage or pending.progress_at_outage == self._progress_count:
            self._backoff.fail(pending.backoff_round, now_s)
        pending.progress_at_outage = self._progress_count
        heappush(self._delayed, (now_s + pending.decision.delay_ms / 1000, pending.number, pending))
        self._check_invariants()

    def end_delays(self, applies_to: Callable[[PendingRecord], bool]) -> None:
        """Cut short the delays of matching records, which no longer need a handler call."""
        waiting = (*(pending for _, _, pending in self._delayed), *self._ready_after_outage)
        ended = dict.fromkeys(filter(applies_to, waiting))
        if ended:
            self._delayed = [entry for entry in self._delayed if entry[2] not in ended]
            heapify(self._delayed)
            self._ready_after_outage = deque(
                pending for pending in self._ready_after_outage if pending not in ended
            )
            for pending in ended:
                self._make_ready(pending)
            self._count_progress()
        self._check_invariants()

    def remove(self, pending: PendingRecord) -> None:
        """Remove a finished record or batch, making the next record for each of its keys ready."""
        batch = self._batches.pop(pending, [pending])
        self._free_slot(pending)
        self._count_progress()
        self._sizes.grow(len(batch))

        self._count -= len(batch)
        for finished in batch:
            self._bytes -= self._by_key[finished.key].popleft().size_bytes
        self._release_keys(batch)
        assert self._by_key or not (self._count or self._bytes), "an empty backlog uses no memory"

    def _release_keys(self, batch: list[PendingRecord]) -> None:
        for key in {pending.key: None for pending in batch}:
            if self._by_key[key]:
                self._make_ready(self._by_key[key][0])
            else:
                del self._by_key[key]

    def _make_ready(self, pending: PendingRecord) -> None:
        assert not pending.is_ready, "a record is in the heap only once"
        heappush(self._ready, (pending.number, pending))
        pending.is_ready = True
        self._ready_count += len(self._by_key[pending.key])

    def _pop_ready(self) -> PendingRecord:
        _, pending = heappop(self._ready)
        pending.is_ready = False
        self._ready_count -= len(self._by_key[pending.key])
        return pending

    def _may_share(self, pending: PendingRecord) -> bool:
        is_untried = pending.decision is NOT_FAILED and pending.is_open
        return (
            self.has_batches
            and is_untried
            and not pending.record.is_replay
            and self._sizes.may_share(pending.record)
            and not (self._paused and _partition(pending) in self._paused)
        )

    @property
    def _batch_has_room(self) -> bool:
        has_memory = self._count < self._records_max and self._bytes < _BYTES_MAX
        return has_memory and self._ready_count < self._sizes.size

    @property
    def _batch_due_s(self) -> float:
        """The time at which the first ready record stops waiting for its batch to fill up."""
        _, first = self._ready[0]
        return first.added_s + self._batch_wait_s if self._batch_has_room and self._may_share(first) else 0

    @property
    def _has_free_slot(self) -> bool:
        return len(self._in_slots) < self._concurrency

    def _free_slot(self, pending: PendingRecord) -> None:
        assert pending in self._in_slots or pending in self._writing, "only a running record has an outcome"
        self._in_slots.discard(pending)
        self._writing.discard(pending)

    def _count_progress(self) -> None:
        self._progress_count += 1
        self._backoff.end()

    def _check_invariants(self) -> None:
        """Check that the collection sizes agree.

        This check doesn't run for records that succeed on their first attempt.
        """
        states = (self._ready, self._in_slots, self._writing, self._delayed, self._ready_after_outage)
        first_records = sum(map(len, (*states, *self._paused.values())))
        assert first_records <= len(self._by_key), "the first record of a key is in only one state"
        assert first_records == len(self._by_key) or self._batches, "only a batch holds several keys"
        assert len(self._ready) <= self._ready_count <= self._count, "each ready key counts its records"


def _partition(pending: PendingRecord) -> tuple[str, int]:
    return pending.record.topic, pending.record.partition
