"""The `range` assignor, which gives each member a contiguous range of each topic's partitions."""

from collections.abc import Mapping

from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.protocol.ids import TopicPartition


def assign_range(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    """Divide each topic evenly. If there is a remainder, the first members get one extra partition."""
    assignment: Assignment = {member.id: [] for member in members}
    for topic in sorted({topic for member in members for topic in member.subscription.topics}):
        readers = sorted(
            (member for member in members if topic in member.subscription.topics),
            key=lambda member: member.sort_key,
        )

        share, remainder = divmod(partitions.get(topic, 0), len(readers))
        start = 0
        for index, member in enumerate(readers):
            end = start + share + (index < remainder)
            assignment[member.id] += [TopicPartition(topic, index) for index in range(start, end)]
            start = end
    return assignment
