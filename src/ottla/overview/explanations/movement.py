"""Tracks group offsets over time, to tell a stalled group from one that is merely lagging."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.overview.groups import LATE_MS, GroupProgress, GroupsState, PartitionProgress
from ottla.protocol.ids import TopicPartition

SHORT_WATCH_MS: Final = 6_000
"""Long enough for a consumer to commit, because it exceeds the default `auto.commit.interval.ms`."""
LONG_WATCH_MS: Final = 45_000
"""Long enough for a Streams application to commit, given its default `commit.interval.ms`."""
_WINDOW_MS: Final = 60_000
"""The window length for measuring rates. Each measurement spans between one and two windows."""


class Totals(NamedTuple):
    """A sample of a group's positions and end offsets, each summed over all of its partitions."""

    at_ms: int
    processed: int
    written: int


class Movement(NamedTuple):
    """How a group's offsets have changed while it was being watched."""

    waiting_since_ms: Mapping[TopicPartition, tuple[int, int]]
    """For each lagging partition, the group's position and when it was first seen there."""
    patience_ms: int
    """How long a member can go without making progress before it counts as stuck."""
    partitions: int
    """The number of partitions included in the totals."""
    first: Totals
    middle: Totals
    last: Totals

    def stalled_ms(self, partition: TopicPartition, progress: PartitionProgress, now_ms: int) -> int:
        """Return how long the group has been at this position while records were waiting."""
        position, since_ms = self.waiting_since_ms.get(partition, (None, now_ms))
        return now_ms - since_ms if position == _position(progress) else 0

    def is_stuck(self, partition: TopicPartition, progress: PartitionProgress, now_ms: int) -> bool:
        """Return whether the offset is stuck at a late record, whether or not the group has members."""
        standstill_ms = self.stalled_ms(partition, progress, now_ms)
        is_late = progress.is_late or standstill_ms >= LATE_MS  # timestamps can be in the future
        return is_late and standstill_ms >= self.patience_ms and not progress.may_be_marker


Movements = Mapping[str, Movement]
"""Each group's `Movement`, by group id."""


def moved(before: Movements, state: GroupsState, patience_ms: int = SHORT_WATCH_MS) -> Movements:
    """Update each group's `Movement` with the offsets in `state`, dropping any deleted groups."""
    return {
        group.listing.id: _update_movement(before.get(group.listing.id), group, state.now_ms, patience_ms)
        for group in state.groups
    }


def _position(progress: PartitionProgress) -> int | None:
    """Return the offset that a lagging group has reached, or None if it isn't lagging.

    As in the monitoring alert, a member that joins the group doesn't count as progress.
    """
    if not progress.lag or progress.end is None:
        return None
    return progress.end - progress.lag


def _update_movement(
    before: Movement | None, group: GroupProgress, now_ms: int, patience_ms: int
) -> Movement:
    waiting = {
        name: (position, now_ms - (before.stalled_ms(name, progress, now_ms) if before else 0))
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
