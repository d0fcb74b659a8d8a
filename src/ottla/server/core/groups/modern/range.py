"""The `range` assignor, which splits each topic into one contiguous range per member."""

from collections.abc import Mapping, Sequence

from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.modern.assignor import Subscriber
from ottla.server.core.groups.modern.member_assignment import Partitions


def assign_ranges(
    subscribers: Sequence[Subscriber], partition_counts: Mapping[bytes, int]
) -> Mapping[str, Partitions]:
    """Assign the partitions. See `Assignor`. Static members come first, ordered by instance id."""
    ordered = sorted(subscribers, key=_order)
    members: dict[bytes, list[str]] = {}
    for subscriber in ordered:
        for topic_id in subscriber.topic_ids:
            members.setdefault(topic_id, []).append(subscriber.member_id)

    assigned: dict[str, list[TopicIdPartition]] = {subscriber.member_id: [] for subscriber in subscribers}
    for topic_id, member_ids in members.items():
        quota, remainder = divmod(partition_counts[topic_id], len(member_ids))
        start = 0
        for position, member_id in enumerate(member_ids):
            end = start + quota + (position < remainder)
            assigned[member_id] += [TopicIdPartition(topic_id, index) for index in range(start, end)]
            start = end
    return {member_id: frozenset(partitions) for member_id, partitions in assigned.items()}


def _order(subscriber: Subscriber) -> tuple[bool, str]:
    return subscriber.instance_id is None, subscriber.instance_id or subscriber.member_id
