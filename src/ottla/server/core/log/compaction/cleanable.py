"""Decides which part of a log can be compacted, and which log goes first (`LogCleanerManager`)."""

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from ottla.protocol.ids import Offset
from ottla.server.core.log.config import FOREVER
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.state_machine.now import Now


class Cleanable(NamedTuple):
    """A log, and the range of offsets in it that can be compacted.

    Records below `first_dirty_offset` have already been compacted. Records at or above
    `first_uncleanable_offset` are too recent, belong to an open transaction, or are in the active segment.
    """

    log: PartitionLog
    first_dirty_offset: int
    first_uncleanable_offset: int
    clean_bytes: int
    cleanable_bytes: int
    must_clean: bool
    """Whether a record has been dirty for longer than `max.compaction.lag.ms`."""
    checkpoint_invalid: bool
    """Whether the checkpointed offset lies outside the log and must be replaced by `first_dirty_offset`."""
    is_fully_replicated: bool
    """Whether all assigned replicas are in sync, so that tombstones and markers may expire."""

    @property
    def ratio(self) -> float:
        total = self.clean_bytes + self.cleanable_bytes
        return self.cleanable_bytes / total if total else 0.0

    @property
    def is_due(self) -> bool:
        if self.must_clean and self.cleanable_bytes > 0:
            return True
        return self.ratio > self.log.config.min_cleanable_dirty_ratio


def cleanable(
    log: PartitionLog,
    checkpoint: int | None,
    high_watermark: Offset,
    now: Now,
    *,
    is_fully_replicated: bool = True,
) -> Cleanable:
    """Return the dirty part of `log`, given that it has been compacted up to `checkpoint`."""
    start = log.log_start_offset if checkpoint is None else checkpoint
    invalid = not log.log_start_offset <= start <= log.log_end_offset
    first_dirty = log.log_start_offset if invalid else start

    bound = min(
        log.last_stable_offset(high_watermark),
        log.segments.active.base_offset,
        _first_recent_offset(log, first_dirty, now.wall_ms),
    )
    first_uncleanable = _segment_with(log, max(first_dirty, bound)).base_offset

    dirty = log.segments.between(min(first_dirty, first_uncleanable), first_uncleanable)
    clean = log.segments.between(-1, first_dirty) if first_dirty > log.segments.first.base_offset else []
    return Cleanable(
        log,
        first_dirty,
        first_uncleanable,
        clean_bytes=sum(segment.size for segment in clean),
        cleanable_bytes=sum(segment.size for segment in dirty),
        must_clean=_waited_too_long(log, first_dirty, now.wall_ms),
        checkpoint_invalid=invalid,
        is_fully_replicated=is_fully_replicated,
    )


def pick_log_to_compact(candidates: Iterable[Cleanable]) -> Cleanable | None:
    """Pick the log to compact next: overdue logs first, and then by highest dirty ratio."""
    due = (candidate for candidate in candidates if candidate.is_due)
    return max(due, key=lambda candidate: (candidate.must_clean, candidate.ratio), default=None)


def must_roll(log: PartitionLog, now: Now) -> bool:
    """Return whether records have been in the active segment for longer than `max.compaction.lag.ms`.

    The active segment is never compacted, and an idle partition has no appends that would trigger a roll.
    """
    active = log.segments.active
    if not log.config.has_compaction_deadline or not active.size or log.changes.is_truncating:
        return False
    return now.wall_ms - active.in_use_since_ms > log.config.max_compaction_lag_ms


def _inactive_from(log: PartitionLog, offset: int) -> Iterator[Segment]:
    """Return the inactive segments, starting with the segment that contains `offset`."""
    active = log.segments.active
    return (segment for segment in log.segments.between(offset, active.base_offset) if segment is not active)


def _segment_with(log: PartitionLog, offset: int) -> Segment:
    """Return the segment that contains `offset`."""
    return next(_inactive_from(log, offset), log.segments.active)


def _first_recent_offset(log: PartitionLog, first_dirty: int, now_ms: int) -> int:
    lag = log.config.min_compaction_lag_ms
    if lag <= 0:
        return FOREVER
    for segment in _inactive_from(log, first_dirty):
        if segment.largest_timestamp > now_ms - lag:
            return segment.base_offset
    return FOREVER


def _waited_too_long(log: PartitionLog, first_dirty: int, now_ms: int) -> bool:
    limit_ms = now_ms - max(log.config.max_compaction_lag_ms, 0)
    return any(
        0 < segment.first_timestamp < limit_ms or segment.in_use_since_ms < limit_ms
        for segment in _inactive_from(log, first_dirty)
    )
