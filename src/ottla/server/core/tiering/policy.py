"""Decides what a tiered partition's leader uploads and deletes (`RLMCopyTask`, `RLMExpirationTask`)."""

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.retention import has_expired
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.core.tiering.spans import Span, estimate_bytes_from


class ClosedSegment(NamedTuple):
    """A local segment, and the offset at which the next one starts."""

    segment: Segment
    end_offset: int


def uncopied_segments(log: PartitionLog, history: History) -> list[ClosedSegment]:
    """Return the closed segments that contain records not yet in the store, oldest first."""
    closed = (ClosedSegment(segment, after.base_offset) for segment, after in pairwise(log.segments))
    return [
        candidate
        for candidate in closed
        if candidate.end_offset > max(history.copied_end, log.log_start_offset)
    ]


def due_for_copy(log: PartitionLog, history: History, stable_end: int, now_ms: int) -> list[ClosedSegment]:
    """Return the segments to copy now. `stable_end` is the last stable offset.

    A segment is due once it has been flushed, and is either old enough or followed by enough bytes
    (KIP-1241).
    """
    config = log.config
    waiting = [] if config.remote_log_copy_disable else uncopied_segments(log, history)
    lag_ms = config.local_ms if config.remote_copy_lag_ms < 0 else config.remote_copy_lag_ms
    lag_bytes = config.local_bytes if config.remote_copy_lag_bytes < 0 else config.remote_copy_lag_bytes
    newer_bytes = log.segments.active.size + sum(segment.size for segment, _ in waiting)

    for count, (segment, end_offset) in enumerate(waiting):
        newer_bytes -= segment.size
        is_young = lag_ms < 0 or 0 <= now_ms - segment.largest_timestamp < lag_ms
        is_early = is_young and not 0 <= lag_bytes <= newer_bytes
        if is_early or end_offset > min(stable_end, log.recovery_point):
            return waiting[:count]
    return waiting


def start_after_retention(log: PartitionLog, history: History, high_watermark: int, now_ms: int) -> int:
    """Return the log start offset that results from applying `retention.ms` and `retention.bytes`.

    Local records only expire after they have been copied, unless `remote.log.copy.disable` is set.
    """
    config = log.config
    start: int = log.log_start_offset
    size = history.spans.size - sum(span.size for span in history.local_spans)
    size += sum(part.size for part in _parts(log, history.local_spans))

    for part, _ in pairwise(_parts(log, history.spans.all)):
        is_expired = size > config.kept_bytes and has_expired(part, config.retention_ms, now_ms)
        size -= part.size
        if not (config.deletes and (is_expired or 0 <= config.retention_bytes <= size)):
            break
        if part.end_offset > high_watermark or not (part.is_copied or config.remote_log_copy_disable):
            break
        start = max(start, part.end_offset)
    return start


def start_after_deletions(log: PartitionLog, history: History) -> int:
    """Return the correct log start offset, in case this replica missed an earlier leader's deletions.

    Offsets that are missing for any other reason stay in the log, so that readers get an error rather than
    silently skipping them.
    """
    spans = history.spans.all
    if not spans or spans[0].copy is not None:
        return log.log_start_offset
    first_epoch_start = next((entry.start_offset for entry in log.epochs.entries()), 0)
    return min(spans[0].end, max(history.copies.expired_until, first_epoch_start))


def deletable_remote_segments(history: History, log_start: int) -> list[RemoteSegmentMetadata]:
    """Return the remote segments that should be deleted.

    An unfinished segment is kept until other segments cover its records. This is because an earlier leader
    may still finish the upload, and replicas could then delete their local segments before the remote
    segment's deletion is recorded.
    """
    copies = history.copies
    unfinished = [
        copy
        for copy in copies.unfinished.values()
        if copy.state is CopyState.DELETING or copy.end_offset <= max(log_start, history.copied_end)
    ]
    return unfinished + copies.finished[: copies.count_until(log_start)]


class _Part(NamedTuple):
    end_offset: int
    size: int
    largest_timestamp: int
    last_write_ms: int
    is_copied: bool


def _parts(log: PartitionLog, spans: Sequence[Span]) -> Iterator[_Part]:
    """Yield the log's remote parts and then its local parts, without overlaps. The active segment is last."""
    position: int = log.log_start_offset
    for span in spans:
        if span.start > max(position, log.local_start_offset):
            break
        if (copy := span.copy) is not None:
            yield _Part(span.end, span.size, copy.max_timestamp, copy.last_write_ms, is_copied=True)
        position = span.end

    ends = [*log.segments.base_offsets[1:], log.log_end_offset]
    for segment, end in zip(log.segments, ends, strict=True):
        if end > position or segment is log.segments.active:
            size = estimate_bytes_from(segment.size, segment.base_offset, end, position)
            yield _Part(end, size, segment.largest_timestamp, segment.last_write_ms, is_copied=False)
