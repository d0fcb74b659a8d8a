"""Decides which segments to delete under a log's retention settings (`UnifiedLog`)."""

from collections.abc import Callable, Iterator
from enum import Enum
from typing import Final, NamedTuple, Protocol

from ottla.protocol.disk_reserve import kept_on_full_disk
from ottla.server.core.log.config import LogConfig
from ottla.server.core.log.segments.segment import Segment
from ottla.server.core.log.segments.segments import Segments

_WRITE_RETENTION_MS_MAX: Final = 7 * 24 * 60 * 60 * 1000
"""The longest time for which a write protects a segment whose records are past `retention.ms`."""


class Reason(Enum):
    """The reason for deleting segments."""

    LOG_START = "log start offset breach"
    RETENTION_BYTES = "log retention size breach"
    RETENTION_MS = "log retention time breach"
    LOCAL_BYTES = "local log retention size breach"
    LOCAL_MS = "local log retention time breach"


class Deletion(NamedTuple):
    """Records which segments were deleted, and why."""

    reason: Reason
    base_offsets: list[int]


class Aging(Protocol):
    """A local or remote segment's two wall-clock times, which together decide when it expires."""

    @property
    def largest_timestamp(self) -> int: ...

    @property
    def last_write_ms(self) -> int: ...


RetentionRule = Callable[[Segment, Segment | None], bool]
"""A predicate that takes a segment and its successor, and returns whether the segment should be deleted."""


def deletable_segments(
    segments: Segments, high_watermark: int, log_end: int, breached: RetentionRule
) -> list[Segment]:
    """Return the oldest segments that exceed a retention limit and contain only committed records.

    This means that the log start offset never passes the high watermark. An empty active segment is always
    kept.
    """
    deletable: list[Segment] = []
    for segment in segments:
        following = segments.higher(segment.base_offset)
        end = log_end if following is None else following.base_offset
        if end > high_watermark or not breached(segment, following):
            break
        if following is None and segment.size == 0:
            break
        deletable.append(segment)
    return deletable


def before_start(log_start: int) -> RetentionRule:
    """Return the rule for segments that end before the start of the log."""
    return lambda segment, following: following is not None and following.base_offset <= log_start


def size_retention_rule(retention_bytes: int, size: int) -> RetentionRule:
    """Return the `retention.bytes` rule: delete a segment if the rest of the log still fills the limit."""
    excess = size - retention_bytes

    def breached(segment: Segment, following: Segment | None) -> bool:
        nonlocal excess
        if excess < segment.size:
            return False
        excess -= segment.size
        return True

    return breached


def has_expired(segment: Aging, retention_ms: int, now_ms: int) -> bool:
    """Return whether a segment is past `retention.ms`, by its records' timestamps and by its last write.

    Kafka only looks at the timestamps, so it deletes imported records before anyone can read them.
    """
    if not 0 <= retention_ms < now_ms - segment.largest_timestamp:
        return False
    # A write far in the future was made by a wrong clock, and must not keep the segment until then.
    return abs(now_ms - segment.last_write_ms) > min(retention_ms, _WRITE_RETENTION_MS_MAX)


def must_roll_to_expire(active: Segment, config: LogConfig, now_ms: int) -> bool:
    """Return whether the active segment is due to roll by the clock, and only new writes are keeping it.

    Appends measure `segment.ms` by record timestamps, so they never roll a segment for a producer whose clock
    stands still.
    """
    if not (config.deletes and active.size and 0 <= config.retention_ms < now_ms - active.largest_timestamp):
        return False
    return now_ms - active.in_use_since_ms > config.roll_after_ms


def time_retention_rule(retention_ms: int, kept_bytes: int, size: int, now_ms: int) -> RetentionRule:
    """Return the rule for segments that are too old, or that compaction has emptied.

    The rule stops once the log has shrunk from `size` to `kept_bytes` or less.
    """

    def breached(segment: Segment, following: Segment | None) -> bool:
        nonlocal size
        if size <= kept_bytes:
            return False
        size -= segment.size
        return not segment.size or has_expired(segment, retention_ms, now_ms)

    return breached


def rules(
    config: LogConfig, log_start: int, size: Callable[[], int], now_ms: int, *, is_disk_full: bool
) -> Iterator[tuple[Reason, RetentionRule]]:
    """Yield the log's retention rules in order. Apply each one at once, so that the next sees the new size.

    A tiered log is different: its leader applies retention by advancing the log start offset (see
    `tiering/policy.py`).
    """
    yield Reason.LOG_START, before_start(log_start)
    if config.deletes and not config.remote_storage_enable:
        if 0 <= config.retention_bytes <= size():
            yield Reason.RETENTION_BYTES, size_retention_rule(config.retention_bytes, size())
        if config.retention_ms >= 0:
            kept_bytes = kept_on_full_disk(config.kept_bytes) if is_disk_full else config.kept_bytes
            yield Reason.RETENTION_MS, time_retention_rule(config.retention_ms, kept_bytes, size(), now_ms)


def local_rules(config: LogConfig, size: int, now_ms: int) -> list[tuple[Reason, RetentionRule]]:
    """Return the rules for deleting a tiered log's local segments once they have been copied."""
    applied = []
    if 0 <= config.local_bytes <= size:
        applied.append((Reason.LOCAL_BYTES, size_retention_rule(config.local_bytes, size)))
    if config.local_ms >= 0:
        applied.append(
            (
                Reason.LOCAL_MS,
                lambda segment, _: not segment.size or segment.local_age_ms(now_ms) > config.local_ms,
            )
        )
    return applied
