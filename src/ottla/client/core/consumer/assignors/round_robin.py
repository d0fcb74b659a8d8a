"""The `roundrobin` assignor, which deals out the partitions of all topics to members in turn."""

from collections.abc import Mapping

from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.protocol.ids import TopicPartition


def assign_round_robin(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    """Assign each partition to the next member that subscribes to its topic."""
    assignment: Assignment = {member.id: [] for member in members}
    circle = sorted(members, key=lambda member: member.sort_key)
    turn = 0

    for topic in sorted({topic for member in members for topic in member.subscription.topics}):
        for index in range(partitions.get(topic, 0)):
            while topic not in circle[turn].subscription.topics:
                turn = (turn + 1) % len(circle)
            assignment[circle[turn].id].append(TopicPartition(topic, index))
            turn = (turn + 1) % len(circle)
    return assignment
