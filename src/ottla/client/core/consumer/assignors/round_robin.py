"""The `roundrobin` assignor: distributes the partitions of all topics one by one."""

from collections.abc import Mapping

from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.protocol.ids import TopicPartition


def assign_round_robin(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    """Assign each partition to the next member that subscribes to its topic."""
    assignment: Assignment = {member.id: [] for member in members}
    circle = sorted(members, key=lambda member: member.sort_key)
    at = 0
    for topic in sorted({topic for member in members for topic in member.subscription.topics}):
        for index in range(partitions.get(topic, 0)):
            while topic not in circle[at].subscription.topics:
                at = (at + 1) % len(circle)
            assignment[circle[at].id].append(TopicPartition(topic, index))
            at = (at + 1) % len(circle)
    return assignment
