"""Deletes committed offsets that are no longer used (offsets.retention.minutes, KIP-211)."""

from typing import Final, NamedTuple

from ottla.server.core.groups.committed_offset import CommittedOffset
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.offsets.sweep import next_groups
from ottla.server.core.groups.records import offset_tombstone
from ottla.server.core.groups.types.group import Group

_TIMER: Final = ("expire offsets",)


class ExpireOffsets(NamedTuple):
    """Delete expired offsets, and delete any empty group that has no offsets left."""

    remaining: tuple[str, ...] | None = None
    """The ids of the groups that the sweep hasn't visited yet, or None on the first step."""

    def decide(self, context: GroupsContext) -> None:
        group_ids, remaining = next_groups(context.state, self.remaining)
        for group_id in group_ids:
            group = context.find_group(group_id)
            if group is None or not group.has_expiring_offsets:
                continue
            has_offsets = _expire(context, group_id, group)
            if not has_offsets and group.is_empty:
                context.delete_group(group_id, group)

        if remaining:
            context.set_timer(_TIMER, 0, ExpireOffsets(remaining))
        else:
            schedule_expiry(context)


def schedule_expiry(context: GroupsContext) -> None:
    """Schedule the next check for expired offsets."""
    context.set_timer(_TIMER, context.config.offsets_retention_check_interval_ms, ExpireOffsets())


def _expire(context: GroupsContext, group_id: str, group: Group) -> bool:
    """Delete the group's expired offsets, and return whether any of its offsets remain."""
    transactions = context.state.transactions_of(group_id)
    has_offsets = bool(len(transactions))
    for partition, committed in context.state.offsets_of(group_id).sorted_items():
        if (
            not group.is_subscribed_to(partition.topic)
            and _has_expired(context, committed, group.empty_since_ms)
            and partition not in transactions
        ):
            context.write(offset_tombstone(group_id, partition))
        else:
            has_offsets = True
    return has_offsets


def _has_expired(context: GroupsContext, committed: CommittedOffset, empty_since_ms: int | None) -> bool:
    now_ms = context.now.wall_ms
    if committed.expires_at_ms >= 0:
        return now_ms >= committed.expires_at_ms
    unused_since_ms = committed.committed_at_ms if empty_since_ms is None else empty_since_ms
    return now_ms - unused_since_ms >= context.config.offsets_retention_ms
