"""Follows the offsets of groups over time, to tell a group that stands still from one that is behind."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from ottla.overview.groups import GroupProgress, GroupsState
from ottla.protocol.ids import TopicPartition

_WINDOW_MS: Final = 60_000
"""Rates are measured over one to two of these."""


class Totals(NamedTuple):
    """The sums of a group's positions and of the ends of its partitions at one time."""

    at_ms: int
    processed: int
    written: int


class Movement(NamedTuple):
    """How a group has moved while it was watched."""

    waiting_since_ms: Mapping[TopicPartition, tuple[int, int]]
    """For each partition with a lag: the position of the group, and when it was first seen there."""
    partitions: int
    """Number of partitions in the totals."""
    first: Totals
    middle: Totals
    last: Totals

    def standstill_ms(self, partition: TopicPartition, position: int, now_ms: int) -> int:
        """Return for how long the group has been seen at this position with records waiting."""
        seen_at, since_ms = self.waiting_since_ms.get(partition, (None, now_ms))
        return now_ms - since_ms if seen_at == position else 0


Movements = Mapping[str, Movement]
"""By group."""


def moved(before: Movements, state: GroupsState) -> Movements:
    """Return the movements after another look at the groups. Groups that are gone are forgotten."""
    return {each.listing.id: _moved(before.get(each.listing.id), each, state.now_ms) for each in state.groups}


def _moved(before: Movement | None, group: GroupProgress, now_ms: int) -> Movement:
    waiting: dict[TopicPartition, tuple[int, int]] = {}
    count = processed = written = 0
    for name, each in group.partitions.items():
        if each.lag is None or each.end is None:
            continue
        position = each.end - each.lag
        count += 1
        processed += position
        written += each.end
        if each.lag:
            waited_ms = 0 if before is None else before.standstill_ms(name, position, now_ms)
            waiting[name] = position, now_ms - waited_ms
    now = Totals(now_ms, processed, written)
    if before is None or before.partitions != count or processed < before.last.processed:
        return Movement(waiting, count, now, now, now)
    if now_ms - before.middle.at_ms >= _WINDOW_MS:
        return Movement(waiting, count, before.middle, now, now)
    return Movement(waiting, count, before.first, before.middle, now)
