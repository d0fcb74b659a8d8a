"""Tracks the offsets of groups over time, to distinguish a stalled group from a lagging group."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.overview.groups import LATE_MS, GroupProgress, GroupsState, PartitionProgress
from ottla.protocol.ids import TopicPartition

SHORT_WATCH_MS: Final = 6_000
"""A watch period in which a consumer should commit: longer than the default `auto.commit.interval.ms`."""
LONG_WATCH_MS: Final = 45_000
"""A watch period in which a Streams application should commit: longer than its default `commit.interval.ms`.
"""
_WINDOW_MS: Final = 60_000
"""Rates are measured over one to two windows of this length."""


class Totals(NamedTuple):
    """The sum of a group's positions and the sum of its partitions' end offsets, at one time."""

    at_ms: int
    processed: int
    written: int


class Movement(NamedTuple):
    """How a group has moved while it was watched."""

    waiting_since_ms: Mapping[TopicPartition, tuple[int, int]]
    """For each partition with a lag: the group's position, and when it was first observed."""
    patience_ms: int
    """How long a member may stand still before it counts as stuck."""
    partitions: int
    """Number of partitions in the totals."""
    first: Totals
    middle: Totals
    last: Totals

    def standstill_ms(self, partition: TopicPartition, progress: PartitionProgress, now_ms: int) -> int:
        """Return for how long the group has been seen at this position with records waiting."""
        position, since_ms = self.waiting_since_ms.get(partition, (None, now_ms))
        return now_ms - since_ms if position == _position(progress) else 0

    def is_stuck(self, partition: TopicPartition, progress: PartitionProgress, now_ms: int) -> bool:
        """Return whether the offset stands still at a late record, with or without members."""
        standstill_ms = self.standstill_ms(partition, progress, now_ms)
        is_late = progress.is_late or standstill_ms >= LATE_MS  # a timestamp can be in the future
        return is_late and standstill_ms >= self.patience_ms and not progress.may_be_marker


Movements = Mapping[str, Movement]
"""The movements by group id."""


def moved(before: Movements, state: GroupsState, patience_ms: int = SHORT_WATCH_MS) -> Movements:
    """Return each group's `Movement`, updated with the offsets in `state`. Deleted groups are forgotten."""
    return {
        group.listing.id: _moved(before.get(group.listing.id), group, state.now_ms, patience_ms)
        for group in state.groups
    }


def _position(progress: PartitionProgress) -> int | None:
    """Return the offset at which a group lags. As in the alert, a member that joins is no progress."""
    if not progress.lag or progress.end is None:
        return None
    return progress.end - progress.lag


def _moved(before: Movement | None, group: GroupProgress, now_ms: int, patience_ms: int) -> Movement:
    waiting = {
        name: (position, now_ms - (before.standstill_ms(name, progress, now_ms) if before else 0))
        for name, progress in group.partitions.items()
        if (position := _position(progress)) is not None
    }
    known = [
        (at.committed, at.end)
        for at in group.partitions.values()
        if at.committed is not None and at.end is not None
    ]
    now = Totals(now_ms, sum(offset for offset, _ in known), sum(end for _, end in known))
    if before is None or before.partitions != len(known) or now.processed < before.last.processed:
        window = now, now
    elif now_ms - before.middle.at_ms >= _WINDOW_MS:
        window = before.middle, now
    else:
        window = before.first, before.middle
    return Movement(waiting, patience_ms, len(known), *window, now)
