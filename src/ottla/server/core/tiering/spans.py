"""Maps offset ranges to the remote segments that hold them, indexed for readers' lookups."""

from bisect import bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import takewhile
from math import inf
from typing import NamedTuple

from ottla.server.core.tiering.records import RemoteSegmentMetadata


class Span(NamedTuple):
    """The offsets from `start` up to `end`, and their remote segment (None if they are missing)."""

    start: int
    end: int
    copy: RemoteSegmentMetadata | None

    @property
    def base_offset(self) -> int:
        return self.start if self.copy is None else self.copy.base_offset

    @property
    def size(self) -> int:
        """This span's share of the remote segment's bytes, so that overlaps are only counted once."""
        copy = self.copy
        return (
            0
            if copy is None
            else estimate_bytes_from(copy.size, copy.base_offset, copy.end_offset, self.start)
        )

    @property
    def max_timestamp(self) -> int:
        return -1 if self.copy is None else self.copy.max_timestamp


class Spans:
    """A sequence of spans that only changes at its ends. All of its lists are in offset order."""

    def __init__(self) -> None:
        self.all: list[Span] = []
        self.gaps: list[Span] = []
        """The spans that have no remote segment."""
        self.with_aborts: list[Span] = []
        """The spans that may contain abort markers."""
        self.peaks: list[Span] = []
        """The spans whose timestamp is larger than every earlier span's, as in a time index."""
        self.size = 0
        self._lists = self.all, self.gaps, self.with_aborts, self.peaks

    def extend(self, spans: Sequence[Span]) -> None:
        self.all += spans
        self.gaps += (span for span in spans if span.copy is None)
        self.with_aborts += (span for span in spans if span.copy is None or span.copy.has_aborts)
        self.peaks += _peaks(spans, above=self.peaks[-1].max_timestamp if self.peaks else -1)
        self.size += sum(span.size for span in spans)

    def pop_from(self, offset: int) -> list[Span]:
        """Remove and return the spans that end after `offset`."""
        removed = self.all[count_until(self.all, offset) :]
        self.size -= sum(span.size for span in removed)
        for spans in self._lists:
            del spans[count_until(spans, offset) :]
        return removed

    def drop_below(self, offset: int) -> None:
        """Remove all offsets below `offset`."""
        if not self.all or offset <= self.all[0].start:
            return

        self.size -= sum(span.size for span in self.all[: count_until(self.all, offset) + 1])
        for spans in self._lists:
            del spans[: count_until(spans, offset)]
            if spans and spans[0].start < offset:
                spans[0] = spans[0]._replace(start=offset)
        self.size += self.all[0].size if self.all else 0

        # A peak that was just removed may have been hiding lower peaks between it and the next peak.
        next_peak = self.peaks[0].start if self.peaks else inf
        self.peaks[:0] = _peaks(takewhile(lambda span: span.start < next_peak, self.all), above=-1)


def count_until(spans: Sequence[Span], offset: int) -> int:
    """Return how many spans end at or before `offset`."""
    return bisect_right(spans, offset, key=lambda span: span.end)


def estimate_bytes_from(size: int, base_offset: int, end_offset: int, start: int) -> int:
    """Estimate how many of a segment's bytes are at or after offset `start`."""
    return size * (end_offset - max(start, base_offset)) // max(end_offset - base_offset, 1)


def _peaks(spans: Iterable[Span], above: int) -> Iterator[Span]:
    for span in spans:
        if span.max_timestamp > above:
            above = span.max_timestamp
            yield span
