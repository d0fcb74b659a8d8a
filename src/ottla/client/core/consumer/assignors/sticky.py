"""The `sticky` and `cooperative-sticky` assignors, which minimize partition moves (KIP-54, KIP-429).

Members report their partitions and the generation in which they owned them. The latest generation wins. If
two members claim a partition in the same generation, neither owns it.
"""

from collections.abc import Mapping
from dataclasses import replace

from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.client.core.consumer.assignors.sticky_user_data import with_owned
from ottla.protocol.ids import TopicPartition


def assign_sticky(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    """Balance the partitions across the members, moving as few as possible."""
    remembering = [replace(member, subscription=with_owned(member.subscription)) for member in members]
    return _assign(remembering, partitions)


def assign_cooperatively(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    """Like `assign_sticky`, but withhold partitions until their current owners have revoked them."""
    owners = _claims(members, partitions)
    return {
        id_: [partition for partition in topic_partitions if owners.get(partition, id_) == id_]
        for id_, topic_partitions in _assign(members, partitions).items()
    }


def _assign(members: list[Member], partitions: Mapping[str, int]) -> Assignment:
    owners = _claims(members, partitions)
    readers = _readers(members)
    shares = {member.id: _Share() for member in sorted(members, key=lambda member: member.sort_key)}

    for partition, owner in owners.items():
        shares[owner].add(partition)
    for topic, ids in readers.items():
        for index in range(partitions.get(topic, 0)):
            partition = TopicPartition(topic, index)
            if partition not in owners:
                shares[min(ids, key=lambda id_: shares[id_].size)].add(partition)

    while _balance(shares, readers):
        continue
    return {id_: share.partitions for id_, share in shares.items()}


class _Share:
    """The partitions assigned to one member, by topic."""

    def __init__(self) -> None:
        self.topics: dict[str, list[int]] = {}
        self.size = 0

    @property
    def partitions(self) -> list[TopicPartition]:
        return sorted(
            TopicPartition(topic, index) for topic, indexes in self.topics.items() for index in indexes
        )

    def add(self, partition: TopicPartition) -> None:
        self.topics.setdefault(partition.topic, []).append(partition.partition)
        self.size += 1

    def take(self, topic: str) -> TopicPartition:
        self.size -= 1
        return TopicPartition(topic, self.topics[topic].pop())


def _readers(members: list[Member]) -> dict[str, list[str]]:
    """Return the ids of the members that subscribe to each topic, in order."""
    circle = sorted(members, key=lambda member: member.sort_key)
    topics = sorted({topic for member in members for topic in member.subscription.topics})
    return {
        topic: [member.id for member in circle if topic in member.subscription.topics] for topic in topics
    }


def _claims(members: list[Member], partitions: Mapping[str, int]) -> dict[TopicPartition, str]:
    """Return each partition's owner.

    A partition is only included if it has one undisputed owner, and that owner still subscribes to its topic.
    """
    latest: dict[TopicPartition, tuple[int, str | None]] = {}
    for member in members:
        wanted = member.subscription.topics
        generation = member.subscription.generation
        for partition in member.subscription.owned:
            if partition.topic not in wanted or partition.partition >= partitions.get(partition.topic, 0):
                continue
            claim = latest.get(partition)
            if claim is None or generation > claim[0]:
                latest[partition] = generation, member.id
            elif generation == claim[0]:
                latest[partition] = generation, None
    return {partition: owner for partition, (_, owner) in sorted(latest.items()) if owner is not None}


def _balance(shares: Mapping[str, _Share], readers: Mapping[str, list[str]]) -> bool:
    """Move one partition to a member that has at least two fewer partitions than its current owner.

    Returns whether a partition was moved.
    """
    for share in sorted(shares.values(), key=lambda share: share.size, reverse=True):
        for topic, indexes in sorted(share.topics.items(), reverse=True):
            poorest = min((shares[id_] for id_ in readers[topic]), key=lambda share: share.size)
            if indexes and poorest.size + 1 < share.size:
                poorest.add(share.take(topic))
                return True
    return False
