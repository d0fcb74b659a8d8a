"""Buffers an input partition's records in one FIFO queue, or *lane*, per upstream task.

Several tasks write to the same repartition topic, each at its own pace. In an ordered topic, every writer
adds a header with its partition number, so the reader can separate the writers and merge them by timestamp.
One extra lane takes the records without that header. Unordered inputs use only the extra lane.

Invariants:

- Each lane receives its writer's records once, in offset order and without gaps.
- The committed offset is the lowest unprocessed offset in any lane. Each lane's own offset is committed with
  it, as metadata.
- Lanes are bounded. A full lane ignores further records, and the consumer fetches those records again once
  the lane is empty. Pausing the whole partition instead would cut off the slow writer that the merge is
  waiting for.

For example, offsets 0 to 3 come from writers A, B, A and B, and the task has processed B's records. The task
commits offset 0, and notes that B is at 4. After a restart, B's lane ignores offsets 1 and 3.

Processing in offset order would let the fastest writer advance stream time, and close windows that the other
writers are still filling. That approach once dropped three quarters of a perfectly ordered backlog as late
records.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Container, Sequence
from dataclasses import dataclass, field
from enum import IntFlag
from heapq import merge
from itertools import takewhile
from operator import attrgetter
from typing import Final, NamedTuple

from ottla.client.core.consumer.record import ConsumerRecord, RawRecord
from ottla.protocol.records.records import Header

WRITERS_MAX: Final = 400
"""The maximum number of writers. With more lanes, their offsets might not fit in a commit's metadata
(`offset.metadata.max.bytes`)."""
_WRITER: Final = "__writer"
_LANE_OF_HEADER: Final[dict[Header, int]] = {
    (_WRITER, b"%d" % writer): 1 + writer for writer in range(WRITERS_MAX)
}
_ORDERED_RECORDS_MAX = 100_000
"""The record limit that an ordered partition's lanes share."""
_UNORDERED_RECORDS_MAX: Final = 20_000
"""This limit is high, because pausing a partition discards the rest of a fetch."""
_BYTES_MAX: Final = 32 * 2**20
"""The limit on the total size of the values in a partition's lanes."""
_offset_of: Final = attrgetter("offset")


class Hold(IntFlag):
    """The reasons why records in other queues must wait while this queue is empty."""

    NOTHING = 0
    FETCH = 1
    """The partition has more records, which may be older."""
    CHECK = 2
    """The writer may still write an older record, unless a check has ruled that out (`order_checks.py`)."""


class Queue(NamedTuple):
    """Records that must be processed in this order."""

    records: Sequence[RawRecord]
    when_empty: Hold


@dataclass(slots=True)
class _Lane:
    read_to: int
    """All of the lane's records before this offset have been queued or processed."""
    records: list[RawRecord] = field(default_factory=list)
    size_bytes: int = 0
    is_full: bool = False

    @property
    def first_unprocessed(self) -> int:
        return self.records[0].offset if self.records else self.read_to


def writer_header(partition: int) -> Header:
    """Return the header that a partition's task adds to the records it writes to an ordered topic."""
    return _WRITER, b"%d" % partition


def without_writer(record: RawRecord) -> RawRecord:
    """Strip the writer header, returning the record as the steps should see it."""
    has_writer = record.headers and record.headers[-1] in _LANE_OF_HEADER
    return record._replace(headers=record.headers[:-1]) if has_writer else record


class Lanes:
    """One partition's lanes. The consumer must start at `offset` and then follow `wanted_position`."""

    def __init__(self, offsets: Sequence[int] = (0,), writers: int = 0) -> None:
        """`offsets` come from the last commit. `writers` is 0 unless the topic is ordered."""
        self._lanes = [_Lane(offset) for offset in offsets]
        """The lane for records without a header, followed by one lane per writer."""
        self._writers = 0
        self.position = min(offsets)
        """The consumer's position."""
        self.is_paused = False
        """Whether the consumer has paused the partition."""
        self.count = 0
        """How many records are queued."""
        self._checked_end = 0
        """The partition's end offset as of the last check."""
        self.expect(writers, 0)

    @property
    def is_ordered(self) -> bool:
        return self._writers > 0

    @property
    def offsets(self) -> tuple[int, ...]:
        """The first unprocessed offset of each lane."""
        return tuple(lane.first_unprocessed for lane in self._lanes)

    @property
    def offset(self) -> int:
        """The partition's first unprocessed offset."""
        return min(self.offsets)

    @property
    def read_to(self) -> int:
        """The offset after the last fetched record. Unlike `position`, it never moves backwards."""
        return max(lane.read_to for lane in self._lanes)

    def expect(self, writers: int, end: int) -> None:
        """Record a check's result: the number of writers, and the partition's end offset."""
        self._writers = max(self._writers, writers)
        self._checked_end = end
        self._grow(1 + writers)

    def _grow(self, count: int) -> None:
        # Nothing has been read from a new writer yet, so its lane starts level with the headerless lane.
        self._lanes += [_Lane(self._lanes[0].read_to) for _ in range(count - len(self._lanes))]

    def add(self, records: Sequence[RawRecord], position: int) -> None:
        """Queue the records from a poll. `position` is the consumer's position after that poll."""
        by_lane = _split(records)
        self._grow(1 + max(by_lane, default=0))

        for index, lane in enumerate(self._lanes):
            # `self.position` is still where this poll began. A lane that is behind that position has missed
            # records, and must fetch the missed records before it accepts later ones.
            if lane.is_full or lane.read_to < self.position:
                continue
            if lane_records := by_lane.get(index):
                new = lane_records[bisect_left(lane_records, lane.read_to, key=_offset_of) :]
                lane.records += new
                lane.size_bytes += _size_of(new)
                self.count += len(new)
                lane.is_full = self._fill_level(lane) >= 1
            lane.read_to = max(lane.read_to, position)

        self.position = position

    def remove(self, processed: Container[int]) -> None:
        """Remove the records whose `id` is in `processed`. These records are at the front of their lanes."""
        for lane in self._lanes:
            if count := bisect_left(lane.records, True, key=lambda record: id(record) not in processed):
                lane.size_bytes -= _size_of(lane.records[:count])
                del lane.records[:count]
                self.count -= count
                lane.is_full &= self._fill_level(lane) >= 0.5

    def _fill_level(self, lane: _Lane) -> float:
        share = self._writers or 1
        records_max = _ORDERED_RECORDS_MAX if self._writers else _UNORDERED_RECORDS_MAX
        return share * max(len(lane.records) / records_max, lane.size_bytes / _BYTES_MAX)

    def wanted_position(self) -> int | None:
        """Return the offset from which the consumer must fetch, or None if it must pause.

        The consumer rewinds only for an empty lane, to refetch records as rarely as possible.
        """
        lanes = self._lanes[1:] if self._is_merging and self._is_read(self._lanes[0]) else self._lanes
        return min(
            (
                lane.read_to
                for lane in lanes
                if not lane.is_full and (lane.read_to >= self.position or not lane.records)
            ),
            default=None,
        )

    @property
    def _is_merging(self) -> bool:
        """Whether the lanes are merged by timestamp.

        This is false while any records without a header are queued, because those records must go first.
        """
        return self.is_ordered and not self._lanes[0].records

    def _is_read(self, lane: _Lane) -> bool:
        """Return whether no other lane has read further."""
        return all(lane.read_to >= other.read_to for other in self._lanes)

    def queues(self, count_max: int, *, is_at_end: bool) -> list[Queue]:
        """Return the queues that the task merges by timestamp, with at least their first `count_max` records.

        `is_at_end` says whether the consumer has returned every record in the partition.
        """
        if self._is_merging:
            return [Queue(lane.records, self._hold_of(index)) for index, lane in enumerate(self._lanes)]
        if len(self._lanes) == 1:
            lane = self._lanes[0]
            return [
                Queue(
                    lane.records, Hold.NOTHING if is_at_end and lane.read_to >= self.position else Hold.FETCH
                )
            ]
        return [self._in_offset_order(count_max, is_at_end=is_at_end)]

    def _hold_of(self, index: int) -> Hold:
        lane = self._lanes[index]
        if 1 <= index <= self._writers:
            return Hold.CHECK if lane.read_to >= self._checked_end else Hold.CHECK | Hold.FETCH
        return Hold.NOTHING if self._is_read(lane) else Hold.FETCH

    def _in_offset_order(self, count_max: int, *, is_at_end: bool) -> Queue:
        """Merge all lanes by offset, for records that another version of the application wrote."""
        end = min(lane.read_to for lane in self._lanes)
        if self.is_ordered:
            end = min(end, self._lanes[0].records[-1].offset + 1)

        fronts = merge(*(lane.records[:count_max] for lane in self._lanes), key=_offset_of)
        records = list(takewhile(lambda record: record.offset < end, fronts))
        is_complete = (
            is_at_end and not self.is_ordered and end >= self.position and len(records) == self.count
        )
        return Queue(records, Hold.NOTHING if is_complete else Hold.FETCH)


def _split(records: Sequence[RawRecord]) -> dict[int, Sequence[RawRecord]]:
    """Group records by lane index, stripping their writer headers."""
    if not any(map(attrgetter("headers"), records)):  # fast path: usually, no record has headers
        return {0: records}

    by_lane = defaultdict[int, list[RawRecord]](list)
    for record in records:
        headers = record.headers
        if headers and (index := _LANE_OF_HEADER.get(headers[-1])):
            # Equivalent to `record._replace(headers=headers[:-1])`, but saves two Python calls per record.
            by_lane[index].append(tuple.__new__(ConsumerRecord, (*record[:6], headers[:-1], *record[7:])))
        else:
            by_lane[0].append(record)
    return dict(by_lane)


def _size_of(records: Sequence[RawRecord]) -> int:
    values = map(attrgetter("value"), records)
    return sum(map(len, filter(None, values)))
