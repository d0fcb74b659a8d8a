"""Finds the groups and offsets that have been unused for a week, which is when Kafka would delete them.

They are kept, but monitoring stops treating their lag as a problem.
"""

from typing import Final, NamedTuple

from ottla.server.core.groups.context import GroupsContext

_UNUSED_MS: Final = 7 * 24 * 60 * 60 * 1000


class Abandoned(NamedTuple):
    """What has been unused for a week: the whole group, or only its offsets in some topics."""

    is_group: bool = False
    topics: tuple[str, ...] = ()


def find_abandoned(context: GroupsContext, group_id: str) -> Abandoned:
    group = context.find_group(group_id)
    assert group is not None, "only listed groups are checked"
    limit_ms = context.now.wall_ms - _UNUSED_MS

    # Members don't have to commit while their topics are quiet, so the week starts when the last one left.
    rebalance = context.soft.rebalances.get(group_id)
    if group.is_empty and max(group.loaded_change_ms, rebalance.since_ms if rebalance else 0) > limit_ms:
        return Abandoned()

    offsets = context.state.offsets_of(group_id).sorted_items()
    recent = {partition.topic for partition, committed in offsets if committed.committed_at_ms > limit_ms}
    if group.is_empty and not recent:
        return Abandoned(is_group=True)
    if not group.has_expiring_offsets:
        return Abandoned()

    unused = {partition.topic for partition, _ in offsets} - recent
    return Abandoned(topics=tuple(sorted(topic for topic in unused if not group.is_subscribed_to(topic))))
