"""Timeouts for classic protocol members, which have to rejoin to receive new partitions."""

from typing import NamedTuple

from ottla.server.core.groups.consumer.members import fence_member
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.types.consumer import ConsumerGroup


def start_join_timer(context: GroupsContext, group_id: str, member_id: str, group: ConsumerGroup) -> None:
    """Start the timer that removes a member unless it rejoins within its rebalance timeout.

    Calling this again doesn't extend the deadline.
    """
    key = group_id, member_id
    if key in context.soft.rejoining:
        return
    context.soft = context.soft._replace(rejoining=context.soft.rejoining.set(key, None))

    reason = "the classic member failed to join within the rebalance timeout"
    timeout_ms = group.members[member_id].rebalance_timeout_ms
    context.set_timer(("join", *key), timeout_ms, MissedRebalance(*key, reason))


def cancel_join_timer(context: GroupsContext, group_id: str, member_id: str) -> None:
    context.soft = context.soft._replace(rejoining=context.soft.rejoining.remove((group_id, member_id)))
    context.cancel_timer(("join", group_id, member_id))


def start_sync_timer(context: GroupsContext, group_id: str, member_id: str, timeout_ms: int) -> None:
    """Start the timer that removes a member unless it sends SyncGroup within `timeout_ms`."""
    event = MissedRebalance(group_id, member_id, "the member failed to sync within timeout")
    context.set_timer(("sync", group_id, member_id), timeout_ms, event)


def cancel_sync_timer(context: GroupsContext, group_id: str, member_id: str) -> None:
    context.cancel_timer(("sync", group_id, member_id))


class MissedRebalance(NamedTuple):
    """Fires when a member hasn't sent JoinGroup or SyncGroup in time."""

    group_id: str
    member_id: str
    reason: str

    def decide(self, context: GroupsContext) -> None:
        cancel_join_timer(context, self.group_id, self.member_id)
        fence_member(context, self.group_id, self.member_id, self.reason)
