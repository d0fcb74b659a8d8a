"""Decides which record a handler gets next, while other records wait for a retry or for their key."""

from collections import deque
from collections.abc import Callable, Hashable, Iterator
from dataclasses import dataclass
from heapq import heapify, heappop, heappush
from itertools import chain, count
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.client.core.failure_policy import NOT_FAILED, Action, Decision
from ottla.client.core.producer.batch import record_size
from ottla.client.core.shared_backoff import SharedBackoff

_BYTES_MAX: Final = 64 * 2**20


@dataclass(slots=True, eq=False)
class PendingRecord:
    """A record that was read and is not finished."""

    record: RawRecord
    key: Hashable
    """Records with equal keys are handled one after the other."""
    number: int
    """The position in the order of reading."""
    decision: Decision = NOT_FAILED
    is_handled: bool = False
    """Set when the handler has returned, and its records are written. The receipt of a replay may remain."""
    final_error: Exception | None = None
    """Set when the record was given up, and only its dead letter remains to be written."""
    backoff_round: int = 0
    """The result of `SharedBackoff.start` for the last attempt."""
    outcomes_at_outage: int | None = None
    """How many attempts of other records had ended without an outage, at this record's last outage."""

    @property
    def is_open(self) -> bool:
        """Whether the record still needs a call of the handler."""
        return not self.is_handled and self.final_error is None


class Backlog:
    """The pending records of a consumer. The first record of each key is ready, running or delayed.

    A running record occupies one of `concurrency` slots. A delayed record holds only its key. While each
    attempt ends in an outage, a shared back-off limits the rate of all attempts.
    """

    def __init__(self, concurrency: int, records_max: int) -> None:
        self._concurrency = concurrency
        self._records_max = max(records_max, concurrency)
        self._numbers = count()
        self._by_key: dict[Hashable, deque[PendingRecord]] = {}
        self._ready: list[tuple[int, PendingRecord]] = []
        """A heap by number."""
        self._ready_after_outage: deque[PendingRecord] = deque()
        """These take turns with the other ready records, so that neither kind starves the other."""
        self._is_turn_of_outages = False
        self._delayed: list[tuple[float, int, PendingRecord]] = []
        """A heap by the time of the next attempt."""
        self._in_slots: set[PendingRecord] = set()
        self._writing: set[PendingRecord] = set()
        """Running records that have lent their slots. See `lend_slot`."""
        self._backoff = SharedBackoff()
        self._outcomes = 0
        """The number of attempts that have not ended in an outage."""
        self._count = 0
        self._bytes = 0

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[PendingRecord]:
        return chain.from_iterable(self._by_key.values())

    @property
    def wants_record(self) -> bool:
        """Whether another record could get the next turn, and the limits of memory allow it."""
        has_room = self._count < self._records_max and self._bytes < _BYTES_MAX
        return has_room and not self._ready and (self._has_free_slot or bool(self._ready_after_outage))

    @property
    def next_due_s(self) -> float | None:
        """When to call `start_next` again, unless a record is added or an attempt ends before."""
        times = [due_s for due_s, _, _ in self._delayed[:1]]
        if self._has_free_slot and (self._ready or self._ready_after_outage):
            times.append(self._backoff.next_try_s)
        return min(times, default=None)

    def add(self, record: RawRecord, key: Hashable) -> None:
        pending = PendingRecord(record, key, next(self._numbers))
        self._count += 1
        self._bytes += _size(record)
        if key not in self._by_key:
            self._by_key[key] = deque()
            heappush(self._ready, (pending.number, pending))
        elif self._by_key[key][0] in self._writing:
            self._in_slots.add(self._by_key[key][0])
        self._by_key[key].append(pending)

    def start_next(self, now_s: float) -> PendingRecord | None:
        """Return a record that may run now. Pass it to `delay`, `delay_after_failure` or `remove` later."""
        while self._delayed and self._delayed[0][0] <= now_s:
            _, number, pending = heappop(self._delayed)
            if pending.outcomes_at_outage is None:
                heappush(self._ready, (number, pending))
            else:
                self._ready_after_outage.append(pending)
        if not self._has_free_slot or now_s < self._backoff.next_try_s:
            return None
        if self._ready and (
            self._backoff.is_active or not (self._ready_after_outage and self._is_turn_of_outages)
        ):
            _, pending = heappop(self._ready)
        elif self._ready_after_outage:
            pending = self._ready_after_outage.popleft()
        else:
            return None
        assert self._by_key[pending.key][0] is pending, "only the first record of a key runs"
        self._is_turn_of_outages = pending.outcomes_at_outage is None
        pending.backoff_round = self._backoff.start(now_s)
        self._in_slots.add(pending)
        return pending

    def lend_slot(self, pending: PendingRecord) -> None:
        """Let the next record run, while a running record only waits for its writes.

        The record takes the slot back when a record with its key is added. So no later record overtakes that
        one, and a concurrency of 1 keeps the order of the partition.
        """
        if len(self._by_key[pending.key]) == 1:
            self._in_slots.remove(pending)
            self._writing.add(pending)

    def delay(self, pending: PendingRecord, until_s: float) -> None:
        """Let a running record, and all later records of its key, wait."""
        self._free_slot(pending)
        self._end_backoff()
        pending.outcomes_at_outage = None
        heappush(self._delayed, (until_s, pending.number, pending))

    def delay_after_failure(self, pending: PendingRecord, now_s: float) -> None:
        """Let a running record wait as its `decision` says. An outage also slows down all other records.

        If other records have succeeded since this record's last outage, only this record is slowed down.
        """
        if pending.decision.action is not Action.WAIT:
            self.delay(pending, now_s + pending.decision.delay_ms / 1000)
            return
        self._free_slot(pending)
        if pending.outcomes_at_outage in (None, self._outcomes):
            self._backoff.fail(pending.backoff_round, now_s)
        pending.outcomes_at_outage = self._outcomes
        heappush(self._delayed, (now_s + pending.decision.delay_ms / 1000, pending.number, pending))

    def end_delays(self, applies_to: Callable[[PendingRecord], bool]) -> None:
        """Let some delayed records run at once, because they need no call of the handler any more."""
        waiting = (*(pending for _, _, pending in self._delayed), *self._ready_after_outage)
        ended = dict.fromkeys(filter(applies_to, waiting))
        if ended:
            self._delayed = [entry for entry in self._delayed if entry[2] not in ended]
            heapify(self._delayed)
            self._ready_after_outage = deque(
                pending for pending in self._ready_after_outage if pending not in ended
            )
            for pending in ended:
                heappush(self._ready, (pending.number, pending))
            self._end_backoff()

    def remove(self, pending: PendingRecord) -> None:
        """Forget a running record. The next record of its key becomes ready."""
        self._free_slot(pending)
        self._end_backoff()
        self._count -= 1
        self._bytes -= _size(pending.record)
        of_key = self._by_key[pending.key]
        of_key.popleft()
        if of_key:
            heappush(self._ready, (of_key[0].number, of_key[0]))
        else:
            del self._by_key[pending.key]
        assert self._by_key or not (self._count or self._bytes), "an empty backlog uses no memory"

    @property
    def _has_free_slot(self) -> bool:
        return len(self._in_slots) < self._concurrency

    def _free_slot(self, pending: PendingRecord) -> None:
        assert pending in self._in_slots or pending in self._writing, "only a running record has an outcome"
        self._in_slots.discard(pending)
        self._writing.discard(pending)

    def _end_backoff(self) -> None:
        self._outcomes += 1
        self._backoff.end()


def _size(record: RawRecord) -> int:
    return record_size(record.key, record.value, record.headers)
