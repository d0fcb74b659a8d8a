"""Which copies in the store have the records of one replica.

Copies can overlap, because each replica rolls its segments at other offsets. After an unclean election, a
copy can also have records that the log no longer has. Leader epochs show where a copy and the log diverge.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from ottla.server.core.log.leader_epochs import EpochStart
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.tiering.records import CopyState, SegmentCopy


class Span(NamedTuple):
    """The offsets from `start` up to `end`, and the copy that has them. Without a copy, they are missing."""

    start: int
    end: int
    copy: SegmentCopy | None

    @property
    def base_offset(self) -> int:
        return self.start if self.copy is None else self.copy.base_offset

    @property
    def size(self) -> int:
        """The share of the copy's bytes that these offsets have, so that overlaps count once."""
        copy = self.copy
        return 0 if copy is None else share_of(copy.size, copy.base_offset, copy.end_offset, self.start)


class History:
    """The remote part of a log at one moment. It stays valid until the log is truncated."""

    def __init__(self, log: ReadableLog, copies: Sequence[SegmentCopy]) -> None:
        """`copies` are in the order of their base offsets, and in any state."""
        epochs = log.epochs.entries()
        usable = [
            Span(copy.base_offset, _shared_end(copy, epochs, log.log_end_offset), copy)
            for copy in copies
            if copy.state is CopyState.FINISHED
        ]
        self.spans = list(_cover(usable, log.log_start_offset, log.local_start_offset))
        """In the order of their offsets. Below the local start of the log, they leave out no offset."""
        self.local_spans = [span for span in self.spans if span.end > log.local_start_offset]
        """The spans with records that are also on the disk."""
        self.copied_end: int = log.local_start_offset
        """The store has all local records below this offset, in copies that belong to the log as a whole."""
        for start, end, copy in usable:
            if copy is not None and end == copy.end_offset and start <= self.copied_end:
                self.copied_end = max(self.copied_end, end)

    @property
    def size(self) -> int:
        return sum(span.size for span in self.spans)


def spans_between(
    copies: Iterable[SegmentCopy], epochs: Sequence[EpochStart], start: int, end: int
) -> list[Span]:
    """Return the spans of all offsets from `start` up to `end`, in a log with these `epochs`.

    `copies` are finished, and in any order.
    """
    overlapping = (copy for copy in copies if start < copy.end_offset and copy.base_offset < end)
    usable = (Span(copy.base_offset, _shared_end(copy, epochs, end), copy) for copy in overlapping)
    return list(_cover(sorted(usable), start, end))


def share_of(size: int, base_offset: int, end_offset: int, start: int) -> int:
    """Estimate how many bytes of a segment are at or after the offset `start`."""
    return size * (end_offset - max(start, base_offset)) // max(end_offset - base_offset, 1)


def _shared_end(copy: SegmentCopy, epochs: Sequence[EpochStart], log_end: int) -> int:
    """Return the offset below which a copy has the records of the log with these `epochs`.

    Logs that have the same epoch at an offset have the same records up to there.
    """
    if not epochs or copy.end_offset <= epochs[0].start_offset:
        return min(copy.end_offset, log_end)  # the log knows nothing that contradicts the copy
    first = bisect_left(epochs, copy.epochs[0].epoch, key=lambda entry: entry.epoch)
    last = bisect_left(epochs, copy.epochs[-1].epoch, key=lambda entry: entry.epoch)
    of_log = _ranges(epochs[first : last + 2], log_end)
    shared_end = copy.base_offset
    for epoch, offsets in _ranges(copy.epochs, copy.end_offset).items():
        own = of_log.get(epoch, range(0))
        if max(own.start, offsets.start) < min(own.stop, offsets.stop):
            shared_end = min(own.stop, offsets.stop)
    return shared_end


def _ranges(epochs: Sequence[EpochStart], end_offset: int) -> dict[int, range]:
    bounds = pairwise([*epochs, EpochStart(-1, end_offset)])
    return {entry.epoch: range(entry.start_offset, after.start_offset) for entry, after in bounds}


def _cover(usable: Sequence[Span], start: int, local_start: int) -> Iterator[Span]:
    """Yield few spans that cover the offsets from `start` on. `usable` is in the order of the starts."""
    position = start
    best: Span | None = None
    """Of the spans that start at or before `position`, the one that reaches farthest."""
    for span in [*usable, None]:
        next_start = local_start if span is None else span.start
        if span is None or next_start > position:
            if best is not None and best.end > position:
                yield best._replace(start=position)
                position = best.end
            if position < min(next_start, local_start):
                yield Span(position, min(next_start, local_start), None)
            position = max(position, next_start)
        if span is not None and (best is None or span.end > best.end):
            best = span
