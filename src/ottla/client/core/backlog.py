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
    """Set when the handler has returned. The receipt of a replay may remain to be written."""
    final_error: Exception | None = None
    """Set when the record was given up, and only its dead letter remains to be written."""


class Backlog:
    """The pending records of a consumer. The first record of each key is ready, running or delayed.

    A running record occupies one of `concurrency` slots. A record that waits for a retry frees its slot. A
    record that waits during an outage keeps it, so that the unavailable system is not flooded with calls.
    """

    def __init__(self, concurrency: int, records_max: int) -> None:
        self._concurrency = concurrency
        self._records_max = max(records_max, concurrency)
        self._numbers = count()
        self._by_key: dict[Hashable, deque[PendingRecord]] = {}
        self._ready: list[tuple[int, PendingRecord]] = []
        """A heap by number."""
        self._delayed: list[tuple[float, int, PendingRecord]] = []
        """A heap by the time of the next attempt."""
        self._in_slots: set[PendingRecord] = set()
        self._count = 0
        self._bytes = 0

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[PendingRecord]:
        return chain.from_iterable(self._by_key.values())

    @property
    def wants_record(self) -> bool:
        """Whether a slot is free, and the limits of memory allow another record."""
        has_room = self._count < self._records_max and self._bytes < _BYTES_MAX
        return has_room and len(self._in_slots) < self._concurrency

    @property
    def next_due_s(self) -> float | None:
        return self._delayed[0][0] if self._delayed else None

    def add(self, record: RawRecord, key: Hashable) -> None:
        pending = PendingRecord(record, key, next(self._numbers))
        self._count += 1
        self._bytes += _size(record)
        if key not in self._by_key:
            self._by_key[key] = deque()
            heappush(self._ready, (pending.number, pending))
        self._by_key[key].append(pending)

    def start_next(self, now_s: float) -> PendingRecord | None:
        """Return the oldest record that may run now. The caller must pass it to `delay` or `remove` later."""
        while self._delayed and self._delayed[0][0] <= now_s:
            _, number, pending = heappop(self._delayed)
            if pending in self._in_slots:
                return pending
            heappush(self._ready, (number, pending))
        assert len(self._in_slots) <= self._concurrency, "at most `concurrency` records run"
        if not self._ready or len(self._in_slots) == self._concurrency:
            return None
        _, pending = heappop(self._ready)
        self._in_slots.add(pending)
        return pending

    def delay(self, pending: PendingRecord, until_s: float) -> None:
        """Let a running record, and all later records of its key, wait."""
        assert pending in self._in_slots, "only a running record is delayed"
        if pending.decision.action is not Action.WAIT:
            self._in_slots.remove(pending)
        heappush(self._delayed, (until_s, pending.number, pending))

    def end_delays(self, applies_to: Callable[[RawRecord], bool]) -> None:
        """Make some of the delayed records due at once."""
        self._delayed = [
            (0 if applies_to(pending.record) else due_s, number, pending)
            for due_s, number, pending in self._delayed
        ]
        heapify(self._delayed)

    def remove(self, pending: PendingRecord) -> None:
        """Forget a running record. The next record of its key becomes ready."""
        self._in_slots.remove(pending)
        self._count -= 1
        self._bytes -= _size(pending.record)
        of_key = self._by_key[pending.key]
        assert of_key[0] is pending, "only the first record of a key runs"
        of_key.popleft()
        if of_key:
            heappush(self._ready, (of_key[0].number, of_key[0]))
        else:
            del self._by_key[pending.key]
        assert self._by_key or not (self._count or self._bytes), "an empty backlog uses no memory"


def _size(record: RawRecord) -> int:
    return record_size(record.key, record.value, record.headers)
