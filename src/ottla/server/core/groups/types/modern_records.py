"""Record handling that is shared by consumer, share and streams groups."""

from collections.abc import Callable, Iterable
from typing import Any, TypeVar

from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.modern.group import ModernGroup
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.records import GroupRecord
from ottla.server.core.groups.types.classic import GroupMetadata
from ottla.server.core.state_machine.decision import IllegalReplay
from ottla.server.core.state_machine.maps import PersistentMap

Group = TypeVar("Group")
Modern = TypeVar("Modern", bound=ModernGroup[Any])


def signed_hash(topic_hash: int) -> int:
    """Convert a topic hash to the signed 64-bit integer that records store."""
    return (topic_hash + 2**63) % 2**64 - 2**63


def replay_as(
    kind: type[Group],
    groups: PersistentMap[str, Any],
    record: GroupRecord,
    *,
    apply_record: Callable[[Group, GroupRecord], Group],
    metadata_key: int,
) -> PersistentMap[str, Any]:
    """Apply a record to a group of type `kind`. Raises IllegalReplay if the group has another type.

    A tombstone whose record type is `metadata_key` deletes the group.
    """
    key: Any = record.key
    group = groups.get(key.group_id)
    if not isinstance(group, kind):
        if record.value is None:
            return groups  # the group is already deleted
        # Offset commits that were replayed before the group's own records will have created a simple
        # (memberless classic) group with this id, which is safe to replace.
        if group is not None and not (isinstance(group, GroupMetadata) and group.is_simple):
            name = kind.__name__.removesuffix("Group").lower()
            raise IllegalReplay(f"Group {key.group_id} is not a {name} group")
        group = kind()

    if record.value is None and metadata_key == key.KEY:
        return groups.remove(key.group_id)
    return groups.set(key.group_id, apply_record(group, record))


def apply_epoch(group: Modern, key: Any, value: Any) -> Modern:
    return group.with_epoch(value.epoch, value.metadata_hash % 2**64)


def apply_target_epoch(group: Modern, key: Any, value: Any) -> Modern:
    if value is None:
        return group.with_target_epoch(type(group)().target_epoch, 0)
    return group.with_target_epoch(value.assignment_epoch, value.assignment_timestamp)


def apply_target(group: Modern, key: Any, value: Any) -> Modern:
    return group.with_target(key.member_id, None if value is None else partitions_of(value.topic_partitions))


def partitions_of(topics: Iterable[Any]) -> Partitions:
    """Return the partitions in a record's list of topics."""
    return frozenset(
        [TopicIdPartition(topic.topic_id, index) for topic in topics for index in topic.partitions]
    )
