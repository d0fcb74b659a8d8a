"""The durable state that is common to groups with server-side assignment."""

from dataclasses import dataclass, field, replace
from typing import Any, Generic, Self, TypeVar

from ottla.server.core.groups.modern.member_assignment import (
    NO_PARTITIONS,
    NOT_ASSIGNED,
    MemberAssignment,
    Partitions,
)
from ottla.server.core.state_machine.maps import PersistentMap

Subscription = TypeVar("Subscription")
_EMPTY: PersistentMap[str, Any] = PersistentMap()


@dataclass(frozen=True, slots=True)
class ModernGroup(Generic[Subscription]):
    """The base class for a group's durable state. Each field is rebuilt from one record type."""

    epoch: int = 1
    """The group epoch, which is incremented by any change that requires a new target assignment."""
    topic_hash: int = 0
    """Hash of the subscribed topics when the group epoch was last incremented. See `topic_hash.py`."""
    target_epoch: int = 1
    """The group epoch for which the target assignments were computed."""
    target_since_ms: int = 0
    """Wall-clock time of the last target assignment, or 0 if the next assignment need not wait."""
    loaded_change_ms: int = field(default=0, compare=False)
    """When the group epoch had last changed at the time of loading. This is the timestamp of its record."""
    members: PersistentMap[str, Subscription] = _EMPTY
    """The metadata and subscription of each member, by member id."""
    targets: PersistentMap[str, Partitions] = _EMPTY
    assignments: PersistentMap[str, MemberAssignment] = _EMPTY

    def target(self, member_id: str) -> Partitions:
        return self.targets.get(member_id, NO_PARTITIONS)

    def assignment(self, member_id: str) -> MemberAssignment:
        return self.assignments.get(member_id, NOT_ASSIGNED)

    @property
    def is_empty(self) -> bool:
        return not len(self.members)

    @property
    def state_name(self) -> str:
        if self.is_empty:
            return "Empty"
        if self.epoch > self.target_epoch:
            return "Assigning"
        members = self.members.sorted_items()
        is_stable = all(
            self.assignment(member_id).is_reconciled(self.target_epoch) for member_id, _ in members
        )
        return "Stable" if is_stable else "Reconciling"

    def with_epoch(self, epoch: int, topic_hash: int) -> Self:
        return replace(self, epoch=epoch, topic_hash=topic_hash)

    def with_target_epoch(self, epoch: int, since_ms: int) -> Self:
        return replace(self, target_epoch=epoch, target_since_ms=since_ms)

    def with_target(self, member_id: str, target: Partitions | None) -> Self:
        """Set a member's target assignment, or remove it if `target` is None."""
        return replace(self, targets=_set_or_remove(self.targets, member_id, target))

    def with_assignment(self, member_id: str, assignment: MemberAssignment | None) -> Self:
        """Set a member's current assignment, or remove it if `assignment` is None."""
        return replace(self, assignments=_set_or_remove(self.assignments, member_id, assignment))

    def with_member(self, member_id: str, subscription: Subscription | None) -> Self:
        """Set a member's metadata and subscription, or remove the member if `subscription` is None."""
        return replace(self, members=_set_or_remove(self.members, member_id, subscription))


Value = TypeVar("Value")


def _set_or_remove(
    values: PersistentMap[str, Value], key: str, value: Value | None
) -> PersistentMap[str, Value]:
    return values.remove(key) if value is None else values.set(key, value)
