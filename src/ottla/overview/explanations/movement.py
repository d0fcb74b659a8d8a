"""Tracks the offsets of groups over time, to distinguish a stalled group from a lagging group."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.overview.groups import GroupProgress, GroupsState, PartitionProgress
from ottla.protocol.ids import TopicPartition

SHORT_WATCH_MS: Final = 6_000
"""A watch period in which a consumer should commit: longer than the default `auto.commit.interval.ms`."""
LONG_WATCH_MS: Final = 45_000
"""A watch period in which a Streams application should commit: longer than its default `commit.interval.ms`.
"""
_WINDOW_MS: Final = 60_000
"""Rates are measured over one to two windows of this length."""
_Stance = tuple[int, bool]
"""The position of a group in a partition, and whether a member has the partition."""


class Totals(NamedTuple):
    """The sum of a group's positions and the sum of its partitions' end offsets, at one time."""

    at_ms: int
    processed: int
    written: int


class Movement(NamedTuple):
    """How a group has moved while it was watched."""

    waiting_since_ms: Mapping[TopicPartition, tuple[_Stance, int]]
    """For each partition with a lag: the group's `_Stance`, and when it was first observed."""
    patience_ms: int
    """How long a member may stand still before it counts as stuck."""
    partitions: int
    """Number of partitions in the totals."""
    first: Totals
    middle: Totals
    last: Totals

    def standstill_ms(self, partition: TopicPartition, progress: PartitionProgress, now_ms: int) -> int:
        """Return for how long the group has been seen at this position with records waiting."""
        stance, since_ms = self.waiting_since_ms.get(partition, (None, now_ms))
        return now_ms - since_ms if stance == _stance(progress) else 0


Movements = Mapping[str, Movement]
"""The movements by group id."""


def moved(before: Movements, state: GroupsState, patience_ms: int = SHORT_WATCH_MS) -> Movements:
    """Return each group's `Movement`, updated with the offsets in `state`. Deleted groups are forgotten."""
    return {
        group.listing.id: _moved(before.get(group.listing.id), group, state.now_ms, patience_ms)
        for group in state.groups
    }


def _stance(progress: PartitionProgress) -> _Stance | None:
    if not progress.lag or progress.end is None:
        return None
    return progress.end - progress.lag, bool(progress.readers)


def _moved(before: Movement | None, group: GroupProgress, now_ms: int, patience_ms: int) -> Movement:
    waiting = {
        name: (stance, now_ms - (before.standstill_ms(name, progress, now_ms) if before else 0))
        for name, progress in group.partitions.items()
        if (stance := _stance(progress)) is not None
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
