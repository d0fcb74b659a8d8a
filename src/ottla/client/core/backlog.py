"""Schedules records for a handler, bypassing records that are blocked by a retry or by their key.

A *job* is the records of one handler call. From its start until it is removed or dissolved, a job *holds*
their ordering keys, so no later record with one of those keys can start. A record that isn't in a job waits
in one of these places:

    `_next`      the records that will form the next job, oldest first
    `_ready`     records that wait for room in `_next`. A job may still hold their keys
    `_blocked`   records that stepped aside because a job held their key
    `_paused`    records that stepped aside because their partition is paused

Most records go straight to `_next`, and never wait anywhere else. Only jobs have states:

    State               Kept in                Waits for                        Next state
    running             `_running`             the end of its attempt           removed, delayed, writing
    writing             `_writing`             acknowledgements of its writes   removed, delayed, running
    delayed             `_delayed`             the time of its next attempt     due, due after outage
    due                 `_due`                 a slot                           running
    due after outage    `_due_after_outage`    a slot                           running

Only a job with a single record can be writing or delayed. A running job can also be *dissolved*, which
returns its records to `_ready`. That happens to a batch that doesn't finish (`requeue`), and to any job
whose first attempt finds its partition paused (`pause`).

A key's waiting records can be in several places at once. Three rules keep them in order:

1. Records leave `_ready` oldest first, and a new record is only read while `_ready` is empty.
2. A key's oldest blocked record moves to `_ready` whenever the key is released, or one of its records moves
   to `_next`. So if no job holds a key, the record whose turn is next is never in `_blocked`.
3. Releasing a key or ending a pause makes older records ready, so `_next` is then rebuilt from `_ready`.

For example, given one slot and the records a1, a2, a3 and b1: if a1 fails and is delayed, a2 and a3 step
aside, and b1 takes the slot. Removing a1 unblocks a2, and choosing a2 for the next job unblocks a3.

It would be simpler to unblock all of a key's records at once. But all except one would step aside again, so a
long queue behind one key would take quadratic time.
"""

from collections import deque
from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass
from heapq import heapify, heappop, heappush
from itertools import chain, count
from typing import Final, NamedTuple

from ottla.client.core.batch_sizes import BatchSizes
from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import NOT_FAILED, Action, Decision
from ottla.client.core.producer.batch import record_size
from ottla.client.core.shared_backoff import SharedBackoff
from ottla.protocol.ids import TopicPartition

_BYTES_MAX: Final = 64 * 2**20


class _Entry(NamedTuple):
    """A record that has been read but not yet finished. Entries sort from oldest to newest."""

    number: int
    """A unique sequence number that reflects the order in which records were read."""
    record: RawRecord
    key: Hashable
    """The ordering key. Records with the same key are handled one job at a time, in order."""
    added_s: float
    size_bytes: int
    runs_alone: bool
    """Whether the record must not share a job with other records."""


@dataclass(slots=True, eq=False)
class Job:
    """The records of one handler call. A job with a single record also tracks that record's attempts."""

    entries: list[_Entry]
    records: list[RawRecord]
    decision: Decision = NOT_FAILED
    is_handled: bool = False
    """Set once the handler has returned and its writes are acknowledged. A replay may still need its
    receipt."""
    final_error: Exception | None = None
    """Set once we have given up on the record, and all that remains is to write its dead letter."""
    backoff_round: int = 0
    """The result of `SharedBackoff.start` for the last attempt."""
    progress_at_outage: int | None = None
    """The backlog's progress count when an outage last delayed the job, or None if the last delay had
    another cause.

    If the count has grown by the time of the job's next outage, other jobs are getting through, so the shared
    back-off isn't needed.
    """

    @property
    def record(self) -> RawRecord:
        """The record of a job that isn't a batch."""
        [record] = self.records
        return record

    @property
    def number(self) -> int:
        return self.entries[0].number

    @property
    def is_open(self) -> bool:
        """Whether the record still needs to be passed to the handler."""
        return not self.is_handled and self.final_error is None

    @property
    def is_untried(self) -> bool:
        return self.is_open and self.decision is NOT_FAILED


class Backlog:
    """A consumer's pending records. All times are in seconds on a monotonic clock.

    A running job occupies one of `concurrency` slots, whereas a delayed job only holds its key. As long as
    every attempt ends in an outage, a shared back-off limits the overall rate of attempts.
    """

    def __init__(
        self,
        ordering_key: Callable[[RawRecord], Hashable],
        concurrency: int,
        records_max: int,
        batch_size: int | None = None,
        batch_wait_ms: int = 0,
    ) -> None:
        self.has_batches = batch_size is not None
        self._ordering_key = ordering_key
        self._sizes = BatchSizes(batch_size or 1, first_size=batch_size or 1)
        self._batch_wait_s = batch_wait_ms / 1000
        self._concurrency = concurrency
        self._records_max = max(records_max, concurrency)

        self._numbers = count()
        self._next: list[_Entry] = []
        self._ready: list[_Entry] = []
        """A heap. It is empty for as long as `_next` can grow."""
        self._blocked: dict[Hashable, list[_Entry]] = {}
        """A heap for each key. Empty heaps are removed, so old keys don't use memory."""
        self._paused: dict[tuple[str, int], list[_Entry]] = {}
        """The records of each paused partition. No ordering key spans partitions, so a pause can't split a
        key."""
        self._holders: dict[Hashable, Job] = {}
        """The job that holds each key."""

        self._running: set[Job] = set()
        """No job starts while there are `concurrency` or more.

        The limit can be exceeded, because a writing job moves back here without waiting for a free slot.
        """
        self._writing: set[Job] = set()
        """Jobs that gave up their slot through `release_slot_early`. No record is blocked by them."""
        self._delayed: list[tuple[float, int, Job]] = []
        """A heap ordered by the time of the next attempt, with the job's unique number as a tie-breaker."""
        self._due: list[tuple[int, Job]] = []
        """A heap ordered by number. These jobs and `_next` start oldest first."""
        self._due_after_outage: deque[Job] = deque()
        """Jobs whose outage delay has expired, in order of expiry. They all have `progress_at_outage` set.

        These jobs alternate with all others, so that neither group starves the other. During the shared
        back-off, the others take priority, because only a different record can show that the outage doesn't
        affect all records.
        """
        self._is_turn_of_outages = False

        self._backoff = SharedBackoff()
        self._progress_count = 0
        """Incremented whenever a job is removed, is delayed for a reason other than an outage, or has its
        delay cut short."""
        self._count = 0
        self._bytes = 0
        """`_count` and `_bytes` are totals over all records. Their limits are enforced by `wants_records`."""

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[RawRecord]:
        waiting = chain(self._next, self._ready, *self._blocked.values(), *self._paused.values())
        entries = chain(waiting, *(job.entries for job in self.jobs))
        return (entry.record for entry in sorted(entries))

    @property
    def jobs(self) -> list[Job]:
        return list(dict.fromkeys(self._holders.values()))

    @property
    def wants_records(self) -> bool:
        """Whether a newly added record could run next, and the memory limits leave room for it."""
        could_run = len(self._running) < self._concurrency or bool(self._due_after_outage)
        return could_run and self._next_can_grow

    @property
    def next_due_s(self) -> float | None:
        """When to call `start_next` again, unless a record is added or an attempt finishes first."""
        times = [self._delayed[0][0]] if self._delayed else []
        if len(self._running) < self._concurrency:
            if self._due or self._due_after_outage:
                times.append(self._backoff.next_try_s)
            elif self._next:
                times.append(max(self._backoff.next_try_s, self._batch_due_s))
        return min(times) if times else None

    # --- adding records and starting jobs --------------------------------------------------------

    def add(self, records: Iterable[RawRecord], now_s: float) -> int:
        """Take records from `records` for as long as `wants_records`, and return how many were taken."""
        assert self.wants_records, "new records are only read when they could run next"

        count_before = self._count
        for record in records:
            self._place(self._new_entry(record, now_s))
            if not self.wants_records:
                break
        return self._count - count_before

    def add_replay(self, record: RawRecord, now_s: float) -> None:
        """Add a replayed record, regardless of the limits."""
        heappush(self._ready, self._new_entry(record, now_s))
        self._fill_next()

    def start_next(self, now_s: float) -> Job | None:
        """Return a job to run now. Afterwards, report its outcome with one of the methods below."""
        while self._delayed and self._delayed[0][0] <= now_s:
            _, _, job = heappop(self._delayed)
            if job.progress_at_outage is None:
                heappush(self._due, (job.number, job))
            else:
                self._due_after_outage.append(job)

        if len(self._running) >= self._concurrency or now_s < self._backoff.next_try_s:
            return None
        if (chosen := self._choose(now_s)) is not None:
            self._is_turn_of_outages = chosen.progress_at_outage is None
            chosen.backoff_round = self._backoff.start(now_s)
            self._running.add(chosen)
        return chosen

    def _choose(self, now_s: float) -> Job | None:
        """Take the older of `_due`'s first job and `_next`, taking turns with `_due_after_outage`."""
        if self._due_after_outage and self._is_turn_of_outages and not self._backoff.is_active:
            return self._due_after_outage.popleft()

        is_next_due = bool(self._next) and now_s >= self._batch_due_s
        if self._due and not (is_next_due and self._next[0].number < self._due[0][0]):
            return heappop(self._due)[1]
        if is_next_due:
            return self._create_job()
        return self._due_after_outage.popleft() if self._due_after_outage else None

    def _create_job(self) -> Job:
        """Turn `_next` into a job that holds its keys, and begin to fill the following one."""
        job = Job(self._next, [entry.record for entry in self._next])
        for entry in job.entries:
            holder = self._holders.setdefault(entry.key, job)
            assert holder is job, "only one job holds a key"

        self._next = []
        self._fill_next()
        return job

    # --- outcomes of an attempt ------------------------------------------------------------------

    def release_slot_early(self, job: Job) -> None:
        """Free a single record's slot once its handler has returned, before its writes are acknowledged.

        If another record is blocked by this one, the job keeps its slot (or takes a slot again). Otherwise a
        concurrency of 1 wouldn't preserve partition order: given the records a1, a2 and b1, b1 would take the
        free slot while a2 was waiting for a1's writes.
        """
        [entry] = job.entries
        if entry.key not in self._blocked:
            self._running.remove(job)
            self._writing.add(job)

    def remove(self, job: Job) -> None:
        """Remove a finished job, and release its keys."""
        self._free_slot(job)
        self._count_progress()
        self._sizes.grow(len(job.entries))

        self._count -= len(job.entries)
        self._bytes -= sum([entry.size_bytes for entry in job.entries])
        self._release_keys(job)
        assert self._count or not (self._bytes or self._holders), "an empty backlog uses no memory"

    def isolate(self, batch: Job, records: Iterable[RawRecord]) -> None:
        """Make some of a running batch's records run alone once the batch is requeued."""
        ids = set(map(id, records))
        batch.entries = [entry._replace(runs_alone=id(entry.record) in ids) for entry in batch.entries]

    def requeue(self, job: Job, *, has_failed: bool) -> None:
        """Dissolve a running job, and make its records ready. After a failure, each one will run alone."""
        self._free_slot(job)
        if has_failed:
            self._sizes.shrink()
            self.isolate(job, job.records)

        for entry in job.entries:
            heappush(self._ready, entry)
        self._release_keys(job)
        self._check_invariants()

    def pause(self, job: Job, partitions: Iterable[TopicPartition]) -> None:
        """Dissolve a job that hasn't been tried, and set aside all records of `partitions` until `resume`.

        Delaying only this job would let the later records of its partition overtake it when the pause ends.
        """
        assert job.is_untried, "a retry keeps its job"
        self._count_progress()
        for partition in partitions:
            self._paused.setdefault(partition, [])
        self.requeue(job, has_failed=False)

    def resume(self) -> None:
        """Make the records of all paused partitions ready again."""
        while self._paused:
            for entry in self._paused.popitem()[1]:
                heappush(self._ready, entry)
        self._rebuild_next()

    def delay(self, job: Job, until_s: float) -> None:
        """Delay a running job, and with it all later records for the same key, until `until_s`."""
        self._free_slot(job)
        self._count_progress()
        job.progress_at_outage = None
        heappush(self._delayed, (until_s, job.number, job))
        self._check_invariants()

    def delay_after_failure(self, job: Job, now_s: float) -> None:
        """Delay a failed job according to its `decision`. An outage slows all other jobs too.

        If other jobs have succeeded since this job's last outage, only this job is slowed down.
        """
        self._sizes.shrink()
        self._rebuild_next()
        if job.decision.action is not Action.WAIT:
            self.delay(job, now_s + job.decision.delay_ms / 1000)
            return

        self._free_slot(job)
        is_first_outage = job.progress_at_outage is None
        if is_first_outage or job.progress_at_outage == self._progress_count:
            self._backoff.fail(job.backoff_round, now_s)
        job.progress_at_outage = self._progress_count
        heappush(self._delayed, (now_s + job.decision.delay_ms / 1000, job.number, job))
        self._check_invariants()

    def end_delays(self, applies_to: Callable[[Job], bool]) -> None:
        """Cut short the delays of matching jobs, which no longer need a handler call."""
        waiting = (*(job for _, _, job in self._delayed), *self._due_after_outage)
        ended = dict.fromkeys(filter(applies_to, waiting))
        if ended:
            self._delayed = [delayed for delayed in self._delayed if delayed[2] not in ended]
            heapify(self._delayed)
            self._due_after_outage = deque(job for job in self._due_after_outage if job not in ended)
            for job in ended:
                heappush(self._due, (job.number, job))
            self._count_progress()
        self._check_invariants()

    def _free_slot(self, job: Job) -> None:
        assert job in self._running or job in self._writing, "only a running job has an outcome"
        self._running.discard(job)
        self._writing.discard(job)

    def _count_progress(self) -> None:
        self._progress_count += 1
        self._backoff.end()

    # --- records that aren't in a job ------------------------------------------------------------

    def _new_entry(self, record: RawRecord, now_s: float) -> _Entry:
        size_bytes = record_size(record.key, record.value, record.headers)
        self._count += 1
        self._bytes += size_bytes
        return _Entry(
            next(self._numbers), record, self._ordering_key(record), now_s, size_bytes, record.is_replay
        )

    def _place(self, entry: _Entry) -> None:
        """Move the oldest unplaced record to `_next`, unless it must step aside."""
        if (holder := self._holders.get(entry.key)) is not None:
            heappush(self._blocked.setdefault(entry.key, []), entry)
            if holder in self._writing:  # see `release_slot_early`
                self._writing.remove(holder)
                self._running.add(holder)
        elif self._paused and (partition := (entry.record.topic, entry.record.partition)) in self._paused:
            self._paused[partition].append(entry)
        else:
            self._next.append(entry)
            if entry.key in self._blocked:
                assert entry < self._blocked[entry.key][0], "no record overtakes a blocked one of its key"
                self._unblock_oldest(entry.key)

    def _unblock_oldest(self, key: Hashable) -> None:
        heappush(self._ready, heappop(self._blocked[key]))
        if not self._blocked[key]:
            del self._blocked[key]

    def _release_keys(self, job: Job) -> None:
        for key in {entry.key for entry in job.entries}:
            del self._holders[key]
            if key in self._blocked:
                self._unblock_oldest(key)
        self._rebuild_next()

    def _rebuild_next(self) -> None:
        """Choose the next job's records again, after older ones became ready or the batch size changed."""
        while self._next:
            heappush(self._ready, self._next.pop())
        self._fill_next()

    def _fill_next(self) -> None:
        """Place ready records until `_next` is full, or until one that runs alone would have to share it."""
        while self._ready and len(self._next) < self._sizes.size:
            if self._next and (self._next[0].runs_alone or self._ready[0].runs_alone):
                break
            self._place(heappop(self._ready))

    @property
    def _next_can_grow(self) -> bool:
        """Whether a new record could join `_next`, within the memory limits."""
        if self._ready or self._count >= self._records_max or self._bytes >= _BYTES_MAX:
            return False
        return not self._next or (len(self._next) < self._sizes.size and not self._next[0].runs_alone)

    @property
    def _batch_due_s(self) -> float:
        """The time at which `_next` stops waiting for more records."""
        return self._next[0].added_s + self._batch_wait_s if self._next_can_grow else 0

    def _check_invariants(self) -> None:
        """Check that the collections agree.

        This check doesn't run for records that succeed on their first attempt.
        """
        states = (self._running, self._writing, self._delayed, self._due, self._due_after_outage)
        job_count = sum(map(len, states))
        assert job_count <= len(self._holders), "each job is in only one state, and holds a key"
        assert job_count == len(self._holders) or self.has_batches, "only a batch holds several keys"

        assert self._next or not self._ready, "the next job isn't empty while a record is ready"
        if not (self._next or self._paused):
            assert len(self._blocked) <= len(self._holders), "only a job blocks a key's oldest record"
