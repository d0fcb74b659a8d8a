"""Which copies in the store have the records of one replica.

Copies can overlap, because each replica rolls its segments at other offsets. After an unclean election, a
copy can also have records that the log no longer has. Leader epochs show where a copy and the log diverge.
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
"""About ten milliseconds of work."""


class History:
    """The remote part of a log. It stays valid until the log is truncated."""

    def __init__(self, log: ReadableLog, copies: CopyList) -> None:
        self.copies = copies
        self.is_complete = False
        """Whether the last `update` has reached the end. Otherwise, the other attributes are not valid."""
        self.spans = Spans()
        """Below the local start of the log, they leave out no offset."""
        self.local_spans: list[Span] = []
        """The spans with records that are also on the disk."""
        self.copied_end: int = log.local_start_offset
        """The store has all local records below this offset, in copies that belong to the log as a whole."""
        self._log = log
        self._settled_end = 0
        """The copies that end at or before this offset are in `spans`. Appends can't change their spans."""
        self._revision = copies.revision
        self._expired_until = copies.expired_until

    def update(self) -> None:
        """Follow the changes of the log and of its copies. Call it again unless `is_complete`.

        It visits only the copies that are new, have expired, or have local records.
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
        """Drop the spans below the start of the log, or all spans after an irregular change of the list."""
        copies = self.copies
        start = self._log.log_start_offset
        if copies.revision != self._revision or copies.expired_until > max(self._expired_until, start):
            self.spans = Spans()
            self._settled_end = 0
        self._revision = copies.revision
        self._expired_until = copies.expired_until
        self.spans.start_at(start)

    def _merge(self, usable: list[Span], resume: int) -> None:
        """Cover the offsets from `resume` on again, and all earlier offsets that `usable` has."""
        replaced = self.spans.pop_from(min(resume, usable[0].start) if usable else resume)
        known = [span._replace(start=span.base_offset) for span in replaced if span.copy is not None]
        start = self.spans.all[-1].end if self.spans.all else self._log.log_start_offset
        self.spans.extend(list(_cover(sorted(known + usable), start, self._log.local_start_offset)))


def spans_between(
    copies: Iterable[RemoteSegmentMetadata], epochs: Sequence[EpochStart], start: int, end: int
) -> list[Span]:
    """Return the spans of all offsets from `start` up to `end`, in a log with these `epochs`.

    `copies` are finished, and in any order.
    """
    later = (copy for copy in copies if start < copy.end_offset)
    return list(_cover(_usable(later, epochs, end), start, end))


def _usable(
    copies: Iterable[RemoteSegmentMetadata], epochs: Sequence[EpochStart], log_end: int
) -> list[Span]:
    """Return the parts of copies that belong to a log, in the order of their starts."""
    reached = (copy for copy in copies if copy.base_offset < log_end)
    return sorted(Span(copy.base_offset, _shared_end(copy, epochs, log_end), copy) for copy in reached)


def _shared_end(copy: RemoteSegmentMetadata, epochs: Sequence[EpochStart], log_end: int) -> int:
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
