"""Locates the bytes that a read should return (`LocalLog.read`, `LogSegment.read`).

Planning a read may look at batch headers, but never at records. A read that can't reach the end of the log
stops at an index entry, so that the next read doesn't need a search.
"""

from contextlib import suppress
from typing import NamedTuple

from ottla.host.ports import File
from ottla.protocol.ids import Offset
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import ReadableSegments


class OffsetOutOfRange(Exception):
    """The offset is before the start or after the end of the log."""


class Slice(NamedTuple):
    """A range of complete batches in a file. The next read should continue at `next_offset`."""

    segment: Segment
    position: int
    length: int
    next_offset: Offset

    @property
    def file(self) -> File:
        return self.segment.file

    def read(self) -> bytes:
        return self.segment.file.read(self.position, self.length) if self.length else b""


def plan_read(
    segments: ReadableSegments,
    start: Offset,
    max_bytes: int,
    end: Offset,
    log_end: int,
    min_one_message: bool,
) -> Slice:
    """Locate the batches from `start` up to `end`. The slice is empty if no batch fits.

    If `min_one_message` is true, the first batch is included even if it is larger than `max_bytes`.
    """
    active = segments.active  # most reads hit the active segment and don't need a search
    segment: Segment | None = active

    if start < end:
        if start < active.base_offset:
            segment = segments.floor(start) or segments.first
        while segment is not None:
            position = segment.position_of(start)
            following = None if segment is active else segments.higher(segment.base_offset)
            if following is None:
                size = segment.size
                limit = size if end >= log_end else segment.position_of(end)
            else:
                size = segment.size_before(following)
                limit = size if end >= following.base_offset else segment.position_of(end)
                max_bytes = min(max_bytes, segment.read_bytes_max)

            if position < size:
                if position >= limit:
                    break
                return _slice_within(
                    segment, position, start, limit, end, following, max_bytes, min_one_message
                )
            segment = following

    segment = segment or active
    return Slice(segment, segment.size, 0, start)


def _slice_within(
    segment: Segment,
    position: int,
    start: Offset,
    limit: int,
    end: Offset,
    following: Segment | None,
    max_bytes: int,
    min_one_message: bool,
) -> Slice:
    if limit - position <= max_bytes:
        bound = end if following is None else Offset(min(end, following.base_offset))
        segment.cache_position(bound, limit)
        return Slice(segment, position, limit - position, bound)

    cut = segment.index.position_at_or_below(position + max_bytes)
    if cut > position:
        with suppress(CorruptBatch):  # the batches before the damage can still be read
            return _slice_up_to(segment, position, cut)
    return _slice_batch_by_batch(segment, position, start, max_bytes, min_one_message)


def _slice_up_to(segment: Segment, position: int, cut: int) -> Slice:
    next_batch = segment.batch_at(cut)
    assert next_batch is not None, "an index entry points to a batch"
    next_offset = next_batch.header.base_offset
    segment.cache_position(next_offset, cut)
    return Slice(segment, position, cut - position, Offset(next_offset))


def _slice_batch_by_batch(
    segment: Segment, position: int, start: int, max_bytes: int, min_one_message: bool
) -> Slice:
    """Find the batches that fit by reading each header, because this range has no index entry."""
    length = 0
    next_offset = start
    try:
        for batch_position, header in segment.batches_from(position):
            if batch_position + header.size > position + max_bytes and (length or not min_one_message):
                break
            length = batch_position + header.size - position
            next_offset = header.last_offset + 1
            if length >= max_bytes:
                break
    except CorruptBatch:
        if not length:  # otherwise, the next read starts at the damage and reports it
            raise

    if length:
        segment.cache_position(next_offset, position + length)
    return Slice(segment, position, length, Offset(next_offset))
