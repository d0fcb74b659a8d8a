"""Decides which records a task processes next."""

from collections.abc import Callable, Mapping, Sequence
from heapq import merge
from itertools import islice
from operator import attrgetter, itemgetter
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.streams.state.stores.segments import TIME_MAX
from ottla.streams.tasks.lanes import Hold, Lanes
from ottla.streams.tasks.table_waits import TableWait

partition_of: Final = itemgetter(0, 1)
"""Returns a record's topic and partition."""


class WaitingRecords:
    """Merges the records fetched from a task's input partitions, so that the oldest is processed first."""

    def __init__(
        self, lanes: Mapping[TopicPartition, Lanes], timestamp_of: Callable[[RawRecord], int] | None = None
    ) -> None:
        self.lanes = lanes
        self.table_waits: dict[TopicPartition, TableWait] = {}
        """For each input that feeds a stream-table join, the wait that holds back the other side."""
        self._timestamp_of = timestamp_of or attrgetter("timestamp")
        self._covered = {partition.topic: 0 for partition in lanes}
        """For each topic, the offset below which the last check covers records."""
        self._held_ms = TIME_MAX
        """The timestamp below which the last check covers records."""
        self.first: RawRecord | None = None
        """The oldest record as of the last `ready` call, whether or not it was ready."""
        self.uncovered_ms: int | None = None
        """If `ready` stopped at a record because no check covers it, that record's timestamp."""

    @property
    def needs_check(self) -> bool:
        return self.uncovered_ms is not None

    @property
    def is_held(self) -> bool:
        """Whether the oldest record is waiting for an upstream task, or for a join's other side."""
        first = self.first
        awaits_rows = first is not None and any(wait.holds(first) for wait in self.table_waits.values())
        return self.needs_check or awaits_rows

    def __bool__(self) -> bool:
        return any(lanes.count for lanes in self.lanes.values())

    def ready(self, is_at_end: Callable[[TopicPartition], bool], count_max: int) -> Sequence[RawRecord]:
        """Return up to `count_max` records that can be processed now, oldest first.

        A partition may have older records that haven't been fetched yet, in which case the other partitions'
        records wait for them (KIP-695). `is_at_end` returns whether a partition has been fully fetched.
        Records similarly wait for a writer whose lane is empty, and for a `TableWait`.
        """
        ready = self._merge(is_at_end, count_max)
        for table, wait in self.table_waits.items():
            if wait.has_uncovered:
                ready = _before_held(ready, wait, table.topic, queued_rows=self.lanes[table].count)
        return ready

    def _merge(self, is_at_end: Callable[[TopicPartition], bool], count_max: int) -> Sequence[RawRecord]:
        self.first = None
        self.uncovered_ms = None
        if not self:
            return []

        hold = Hold.NOTHING
        filled = []
        holds_after = {}
        for partition, lanes in self.lanes.items():
            for records, when_empty in lanes.queues(count_max, is_at_end=is_at_end(partition)):
                if records:
                    filled.append(records)
                    holds_after[id(records[-1])] = when_empty
                else:
                    hold |= when_empty

        if len(filled) == 1 and not hold:  # fast path: the usual case needs no per-record work
            self.first = filled[0][0]
            return filled[0][:count_max]

        ready: list[RawRecord] = []
        awaits_check = Hold.CHECK in hold  # testing a flag for each record would be slow
        awaits_fetch = Hold.FETCH in hold
        for record in islice(merge(*filled, key=self._timestamp_of), count_max):
            self.first = self.first or record
            if awaits_check and not self._is_covered(record):
                self.uncovered_ms = self._timestamp_of(record)
                break
            if awaits_fetch:
                break
            ready.append(record)
            if id(record) in holds_after:
                awaits_check |= Hold.CHECK in holds_after[id(record)]
                awaits_fetch |= Hold.FETCH in holds_after[id(record)]
        return ready

    def _is_covered(self, record: RawRecord) -> bool:
        return record.offset < self._covered[record.topic] and (
            self._held_ms == TIME_MAX or self._timestamp_of(record) < self._held_ms
        )

    def cover(self, ends: Mapping[TopicPartition, int], held_ms: int) -> None:
        """Record a check's result: the inputs' end offsets when it started, and `Upstream.held_ms`."""
        self._held_ms = held_ms
        self._covered |= {partition.topic: end for partition, end in ends.items()}
        self.uncovered_ms = None

    def remove(self, processed: Sequence[RawRecord]) -> dict[TopicPartition, int]:
        """Remove `processed`, a prefix of what `ready` returned, and return the offsets to commit."""
        ids = set(map(id, processed))
        for lanes in self.lanes.values():
            lanes.remove(ids)
        return {partition: lanes.offset for partition, lanes in self.lanes.items()}


def _before_held(
    ready: Sequence[RawRecord], wait: TableWait, table: str, queued_rows: int
) -> Sequence[RawRecord]:
    """Return the records up to the first one that `wait` holds back.

    A record that precedes a queued table row is never held back.
    """
    for index, record in enumerate(ready):
        if record.topic == table:
            queued_rows -= 1
        elif not queued_rows and wait.holds(record):
            return ready[:index]
    return ready
