"""A log's segments, ordered by base offset (`LogSegments`)."""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Iterator
from typing import Protocol

from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, collect_aborted


class ReadableSegments(Protocol):
    """The part of `Segments` that reads need. For a tiered log, this includes remote segments."""

    @property
    def active(self) -> Segment: ...
    @property
    def first(self) -> Segment: ...
    def floor(self, offset: int) -> Segment | None: ...
    def higher(self, offset: int) -> Segment | None: ...
    def aborted_transactions(self, start: int, end: int) -> list[AbortedTransaction]: ...
    def reaching(self, timestamp: int, start: int) -> Iterator[Segment]: ...
    def newest(self) -> Segment: ...
    def last_copied_offset(self) -> int: ...


class Segments:
    """One log's segments. An open log always has at least one, and the last one is active."""

    __slots__ = ("_bases", "_by_base", "active", "version")
    active: Segment

    def __init__(self) -> None:
        self._bases: list[int] = []
        self._by_base: dict[int, Segment] = {}
        self.version = 0
        """A counter that is incremented whenever a segment is added or removed."""

    def __len__(self) -> int:
        return len(self._bases)

    def __bool__(self) -> bool:
        return len(self) > 0

    def __iter__(self) -> Iterator[Segment]:
        return iter([self._by_base[base] for base in self._bases])

    def __contains__(self, segment: Segment) -> bool:
        return self._by_base.get(segment.base_offset) is segment

    def add(self, segment: Segment) -> None:
        """Add a segment, replacing any existing segment with the same base offset."""
        if segment.base_offset not in self._by_base:
            insort(self._bases, segment.base_offset)
        self._by_base[segment.base_offset] = segment
        self.version += 1
        self.active = self._by_base[self._bases[-1]]
        assert len(self._bases) == len(self._by_base), "each segment has its own base offset"

    def remove(self, segment: Segment) -> None:
        """Remove a segment, unless another segment has replaced it."""
        if self._by_base.get(segment.base_offset) is segment:
            self.version += 1
            del self._by_base[segment.base_offset]
            del self._bases[bisect_left(self._bases, segment.base_offset)]
            assert len(self._bases) == len(self._by_base), "a removed segment can't be found any more"
            if self._bases:
                self.active = self._by_base[self._bases[-1]]

    @property
    def base_offsets(self) -> list[int]:
        return list(self._bases)

    @property
    def first(self) -> Segment:
        return self._by_base[self._bases[0]]

    @property
    def size(self) -> int:
        return sum(segment.size for segment in self._by_base.values())

    def aborted_transactions(self, start: int, end: int) -> list[AbortedTransaction]:
        """Return the aborted transactions that overlap the offsets from `start` up to `end`.

        Their abort markers may lie after `end`.
        """
        overlapping: list[AbortedTransaction] = []
        segment: Segment | None = self.floor(start) or self.first
        while segment is not None:
            aborted, complete = collect_aborted(segment.aborted(start), start, end)
            overlapping += aborted
            segment = None if complete else self.higher(segment.base_offset)
        return overlapping

    def reaching(self, timestamp: int, start: int) -> Iterator[Segment]:
        """Yield the segments, from offset `start` onwards, that contain `timestamp` or a later time."""
        for segment in self.between(start, self.active.base_offset + 1):
            if segment.largest_timestamp >= timestamp:
                yield segment

    def newest(self) -> Segment:
        """Return the first segment with the largest timestamp."""
        return max(self, key=lambda segment: segment.max_timestamp)

    def last_copied_offset(self) -> int:
        """Return the last offset that is in tiered storage, or -1."""
        return -1

    def floor(self, offset: int) -> Segment | None:
        """Return the last segment that starts at or before `offset`."""
        slot = bisect_right(self._bases, offset)
        return self._by_base[self._bases[slot - 1]] if slot else None

    def higher(self, offset: int) -> Segment | None:
        """Return the first segment that starts after `offset`."""
        slot = bisect_right(self._bases, offset)
        return self._by_base[self._bases[slot]] if slot < len(self._bases) else None

    def between(self, start: int, end: int) -> list[Segment]:
        """Return the segments that cover the offsets from `start` to `end` - 1."""
        first = max(bisect_right(self._bases, start) - 1, 0)
        return [self._by_base[base] for base in self._bases[first : bisect_left(self._bases, end)]]
