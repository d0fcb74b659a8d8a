"""Works out which remote segments hold a replica's records.

Remote segments can overlap, because each replica rolls its segments at different offsets. After an unclean
election, a remote segment can also contain records that are no longer in the log. Leader epochs reveal where
the remote segment and the log diverge.
"""

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import Final

from ottla.server.core.log.leader_epochs import EpochStart
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.core.tiering.spans import Span, Spans, count_until

_COPIES_PER_STEP: Final = 1_000
"""How many copies to process in one step, which takes about ten milliseconds."""


class History:
    """A view of the remote part of a log, which stays valid until the log is truncated."""

    def __init__(self, log: ReadableLog, copies: CopyList) -> None:
        self.copies = copies
        self.is_complete = False
        """Whether the last `update` ran to completion. If not, the other attributes aren't valid."""
        self.spans = Spans()
        """The log's remote offset ranges, which cover every offset below the local log start."""
        self.local_spans: list[Span] = []
        """The spans whose records are also still on local disk."""
        self.copied_end: int = log.local_start_offset
        """All local records below this offset have been uploaded, and the remote segments that hold them
        match the log completely."""
        self._log = log
        self._settled_end = 0
        """Remote segments that end at or before this offset are already in `spans`, and appends can't change
        their spans."""
        self._revision = copies.revision
        self._expired_until = copies.expired_until

    def update(self) -> None:
        """Catch up with changes to the log and its remote segments. Repeat until `is_complete`.

        This only visits remote segments that are new, have expired, or overlap local records.
        """
        log = self._log
        copies = self.copies
        self._drop_outdated()

        resume = max(self._settled_end, log.log_start_offset)
        first = copies.count_until(resume)
        remote_count = copies.count_until(log.local_start_offset)
        self.is_complete = remote_count - first <= _COPIES_PER_STEP
        if first < remote_count:
            self._settled_end = copies.finished[min(remote_count, first + _COPIES_PER_STEP) - 1].end_offset

        stop = None if self.is_complete else copies.count_until(self._settled_end)
        usable = _usable(copies.finished[first:stop], log.epochs.entries(), log.log_end_offset)
        self._merge(usable, resume)

        self.local_spans = self.spans.all[count_until(self.spans.all, log.local_start_offset) :]
        self.copied_end = log.local_start_offset
        for start, end, copy in usable:
            if copy is not None and end == copy.end_offset and start <= self.copied_end:
                self.copied_end = max(self.copied_end, end)

    def _drop_outdated(self) -> None:
        """Drop the spans below the log start, or all of them if the list changed out of order."""
        copies = self.copies
        start = self._log.log_start_offset
        if copies.revision != self._revision or copies.expired_until > max(self._expired_until, start):
            self.spans = Spans()
            self._settled_end = 0
        self._revision = copies.revision
        self._expired_until = copies.expired_until
        self.spans.drop_below(start)

    def _merge(self, usable: list[Span], resume: int) -> None:
        """Recompute the spans from `resume` onwards, and for any earlier offsets in `usable`."""
        replaced = self.spans.pop_from(min(resume, usable[0].start) if usable else resume)
        known = [span._replace(start=span.base_offset) for span in replaced if span.copy is not None]
        start = self.spans.all[-1].end if self.spans.all else self._log.log_start_offset
        self.spans.extend(list(_cover(sorted(known + usable), start, self._log.local_start_offset)))


def spans_between(
    copies: Iterable[RemoteSegmentMetadata], epochs: Sequence[EpochStart], start: int, end: int
) -> list[Span]:
    """Return spans that cover the offsets from `start` up to `end`, for a log with these `epochs`.

    `copies` must all be finished, but can be in any order.
    """
    later = (copy for copy in copies if start < copy.end_offset)
    return list(_cover(_usable(later, epochs, end), start, end))


def _usable(
    copies: Iterable[RemoteSegmentMetadata], epochs: Sequence[EpochStart], log_end: int
) -> list[Span]:
    """Return the part of each remote segment that matches the log, sorted by start offset."""
    reached = (copy for copy in copies if copy.base_offset < log_end)
    return sorted(Span(copy.base_offset, _shared_end(copy, epochs, log_end), copy) for copy in reached)


def _shared_end(copy: RemoteSegmentMetadata, epochs: Sequence[EpochStart], log_end: int) -> int:
    """Return the offset up to which a remote segment agrees with a log that has these `epochs`.

    If two logs have the same epoch at an offset, their records are identical up to that offset.
    """
    if not epochs or copy.end_offset <= epochs[0].start_offset:
        return min(copy.end_offset, log_end)  # nothing in the log contradicts the remote segment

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
    """Cover the offsets from `start` onwards with few spans. `usable` must be sorted by start."""
    position = start
    best: Span | None = None
    """The farthest-reaching span that starts at or before `position`."""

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
