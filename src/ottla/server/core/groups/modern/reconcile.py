"""Moves a member towards its target assignment (`CurrentAssignmentBuilder`).

A partition is handed to a member only after its previous owner has released it, so it never has two owners.
"""

from collections.abc import Callable, Collection
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.modern.member_assignment import MemberAssignment, MemberState, Partitions


class TargetAssignment(NamedTuple):
    """The partitions that a member should end up with, and the epoch they were computed for."""

    epoch: int
    partitions: Partitions


class Heartbeat(NamedTuple):
    """The heartbeat fields that affect a member's next assignment."""

    topic_ids: Collection[bytes]
    """The ids of the topics that the member subscribes to."""
    has_new_subscription: bool
    owned: Partitions | None
    """The partitions that the member currently owns, or None if it didn't report them."""

    def may_use(self, partitions: Collection[TopicIdPartition]) -> bool:
        """Return whether the member might still be using any of `partitions`."""
        return bool(partitions) and (self.owned is None or not self.owned.isdisjoint(partitions))


def reconcile(
    current: MemberAssignment,
    target: TargetAssignment,
    heartbeat: Heartbeat,
    is_taken: Callable[[TopicIdPartition], bool],
) -> MemberAssignment:
    """Compute a member's next assignment.

    `is_taken` must return whether another member still owns a partition.

    Raises:
        ApiError: If the member has to rejoin.
    """
    if current.state is MemberState.UNKNOWN:
        if heartbeat.owned is None or heartbeat.owned:
            raise ApiError(
                ErrorCode.FENCED_MEMBER_EPOCH,
                "The consumer group member is in a unknown state. The member must abandon all its partitions "
                "and rejoin.",
            )
        current = current._replace(epoch=target.epoch)
    elif current.is_reconciled(target.epoch) or (
        current.state is MemberState.UNREVOKED_PARTITIONS and heartbeat.may_use(current.revoking)
    ):
        return _revoke_unsubscribed(current, heartbeat) if heartbeat.has_new_subscription else current
    return _follow(current, target, heartbeat, is_taken)


def _revoke_unsubscribed(current: MemberAssignment, heartbeat: Heartbeat) -> MemberAssignment:
    """Revoke partitions from unsubscribed topics, without waiting for the next target assignment."""
    kept: dict[TopicIdPartition, int] = {}
    dropped: dict[TopicIdPartition, int] = {}
    for partition, epoch in current.assigned.items():
        destination = kept if partition.topic_id in heartbeat.topic_ids else dropped
        destination[partition] = epoch
    if not dropped:
        return current

    changed = current._replace(previous_epoch=current.epoch, assigned=kept)
    revoking = {**current.revoking, **dropped}
    if not heartbeat.may_use(revoking):
        return changed
    return changed._replace(state=MemberState.UNREVOKED_PARTITIONS, revoking=revoking)


def _follow(
    current: MemberAssignment,
    target: TargetAssignment,
    heartbeat: Heartbeat,
    is_taken: Callable[[TopicIdPartition], bool],
) -> MemberAssignment:
    """Revoke any partitions that are outside the member's target.

    If the member isn't using any of those, assign the target's partitions that no other member owns.
    """
    wanted = {partition for partition in target.partitions if partition.topic_id in heartbeat.topic_ids}
    kept = {partition: epoch for partition, epoch in current.assigned.items() if partition in wanted}
    revoking = {partition: epoch for partition, epoch in current.assigned.items() if partition not in wanted}
    if heartbeat.may_use(revoking):
        unrevoked = MemberState.UNREVOKED_PARTITIONS
        return MemberAssignment(current.epoch, current.epoch, unrevoked, kept, revoking)

    missing = wanted - kept.keys()
    free = [partition for partition in missing if not is_taken(partition)]
    state = MemberState.STABLE if len(free) == len(missing) else MemberState.UNRELEASED_PARTITIONS
    assigned = kept | dict.fromkeys(free, target.epoch)
    return MemberAssignment(target.epoch, current.epoch, state, assigned)
