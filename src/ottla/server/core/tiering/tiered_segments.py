"""Presents a log's remote and local segments to readers as a single sequence."""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator

from ottla.protocol.ids import TopicPartition
from ottla.server.core.log.readable_log import ReadableLog
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.transaction_index import AbortedTransaction, collect_aborted
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.remote_segment import CopySource, MissingSegment, RemoteSegment
from ottla.server.core.tiering.spans import Span, count_until


class TieredSegments:
    """`ReadableSegments` for a tiered log. Local reads never touch the history or the store."""

    def __init__(self, log: ReadableLog, history: Callable[[], History], source: CopySource) -> None:
        """Create the view. Calling `history` raises RemoteRead until the log's history is known."""
        self._log = log
        self._local = log.segments
        self._history = history
        self._source = source

    @property
    def active(self) -> Segment:
        return self._local.active

    @property
    def first(self) -> Segment:
        return self._local.first

    def floor(self, offset: int) -> Segment | None:
        if offset >= self.first.base_offset:
            return self._local.floor(offset)
        return self._segment(next(self._spans_from(offset)))

    def higher(self, offset: int) -> Segment | None:
        if offset >= self.first.base_offset:
            return self._local.higher(offset)
        later = (span for span in self._spans_from(offset) if span.base_offset > offset)
        return next(map(self._segment, later), self.first)

    def aborted_transactions(self, start: int, end: int) -> list[AbortedTransaction]:
        overlapping: list[AbortedTransaction] = []
        for span in self._spans_from(start, with_aborts=True):
            aborted, is_complete = collect_aborted(self._segment(span).aborted(start), start, end)
            overlapping += aborted
            if is_complete:
                break
        else:
            overlapping += self._local.aborted_transactions(start, end)
        # Deduplicate, since segments can overlap.
        return list({entry.last_offset: entry for entry in overlapping}.values())

    def reaching(self, timestamp: int, start: int) -> Iterator[Segment]:
        for span in self._spans_from(self._skip_older(timestamp, start)):
            if span.copy is None or span.copy.max_timestamp >= timestamp:
                yield self._segment(span)
        yield from self._local.reaching(timestamp, start)

    def newest(self) -> Segment:
        local_base = self.first.base_offset
        peaks = self._history().spans.peaks if self._log.log_start_offset < local_base else []
        count = bisect_left(peaks, local_base, key=lambda span: span.base_offset)
        candidates = [*map(self._segment, peaks[max(count - 1, 0) : count]), self._local.newest()]
        return max(candidates, key=lambda segment: segment.max_timestamp)

    def last_copied_offset(self) -> int:
        return next((span.end - 1 for span in reversed(self._history().spans.all) if span.copy), -1)

    def _skip_older(self, timestamp: int, start: int) -> int:
        """Return the first offset from `start` whose span may contain `timestamp` or a later time."""
        local_base = self.first.base_offset
        if start >= local_base:
            return start

        spans = self._history().spans
        index = bisect_left(spans.peaks, timestamp, key=lambda span: span.max_timestamp)
        candidates = spans.peaks[index : index + 1] + spans.gaps[:1]
        return max(start, min((span.base_offset for span in candidates), default=local_base))

    def _spans_from(self, offset: int, *, with_aborts: bool = False) -> Iterator[Span]:
        """Yield the spans from the one that contains `offset` up to the first local segment."""
        local_base = self.first.base_offset
        if offset < local_base:
            spans = self._history().spans.with_aborts if with_aborts else self._history().spans.all
            floor = bisect_right(spans, offset, key=lambda span: span.base_offset) - 1
            first = max(floor, count_until(spans, offset))
            for index in range(first, len(spans)):
                if spans[index].base_offset >= local_base:
                    return
                yield spans[index]

    def _segment(self, span: Span) -> Segment:
        if span.copy is not None:
            return RemoteSegment(span.copy, span.end, self._source)
        return MissingSegment(span.start, describe_gap(span, self._log.partition))


def describe_gap(gap: Span, partition: TopicPartition) -> str:
    return (
        f"__remote_log_metadata does not list a copy of offsets {gap.start} to {gap.end - 1} of "
        f"{partition}. To accept their loss, delete the records before {gap.end}."
    )
