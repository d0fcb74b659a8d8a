"""The `uniform` assignor, which spreads partitions evenly while moving as few as possible."""

from collections.abc import Iterable, Mapping, Sequence
from heapq import heapify, heapreplace

from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.modern.assignor import Subscriber
from ottla.server.core.groups.modern.member_assignment import Partitions

_ROUNDS_MAX = 16
"""The maximum number of balancing rounds. If subscriptions differ, a perfect balance may not exist."""


def assign_uniformly(
    subscribers: Sequence[Subscriber], partition_counts: Mapping[bytes, int]
) -> Mapping[str, Partitions]:
    """Assign the partitions. See `Assignor`."""
    topic_ids = {subscriber.topic_ids for subscriber in subscribers}
    assign = _assign_same_topics if len(topic_ids) == 1 else _assign_different_topics
    return {
        member_id: frozenset(partitions)
        for member_id, partitions in assign(subscribers, partition_counts).items()
    }


def _partitions(topic_ids: Iterable[bytes], counts: Mapping[bytes, int]) -> list[TopicIdPartition]:
    return [
        TopicIdPartition(topic_id, index)
        for topic_id in sorted(topic_ids)
        for index in range(counts[topic_id])
    ]


def _assign_same_topics(
    subscribers: Sequence[Subscriber], counts: Mapping[bytes, int]
) -> dict[str, list[TopicIdPartition]]:
    """Assign partitions to members that all have the same subscription, in linear time.

    The members' partition counts differ by at most one.
    """
    partitions = _partitions(subscribers[0].topic_ids, counts)
    quota, remainder = divmod(len(partitions), len(subscribers))
    free = set(partitions)
    assigned: dict[str, list[TopicIdPartition]] = {}

    for subscriber in subscribers:
        previous = sorted(subscriber.target & free)
        keeps_extra = remainder > 0 and len(previous) > quota
        remainder -= keeps_extra
        assigned[subscriber.member_id] = previous[: quota + keeps_extra]
        free.difference_update(assigned[subscriber.member_id])

    unassigned = iter(sorted(free))
    for owned in assigned.values():
        missing = quota - len(owned)
        if missing >= 0 and remainder > 0:
            missing = missing + 1
            remainder = remainder - 1
        owned += [next(unassigned) for _ in range(missing)]
    return assigned


def _assign_different_topics(
    subscribers: Sequence[Subscriber], counts: Mapping[bytes, int]
) -> dict[str, list[TopicIdPartition]]:
    """Give each free partition to the least loaded subscriber, then rebalance topic by topic."""
    members: dict[bytes, list[str]] = {}
    owners: dict[TopicIdPartition, str] = {}
    for subscriber in subscribers:
        for topic_id in subscriber.topic_ids:
            members.setdefault(topic_id, []).append(subscriber.member_id)
        for partition in subscriber.target:
            if (
                partition.topic_id in subscriber.topic_ids
                and partition.partition < counts[partition.topic_id]
            ):
                owners[partition] = subscriber.member_id

    sizes = dict.fromkeys([subscriber.member_id for subscriber in subscribers], 0)
    for owner in owners.values():
        sizes[owner] += 1

    # Start with the topics that have the fewest subscribers, because they leave the least choice.
    topics = sorted(members, key=lambda topic_id: (len(members[topic_id]), topic_id))
    for _ in range(_ROUNDS_MAX):
        moves = [
            _balance_topic(topic_id, members[topic_id], counts[topic_id], owners, sizes)
            for topic_id in topics
        ]
        if not sum(moves):
            break

    assigned: dict[str, list[TopicIdPartition]] = {subscriber.member_id: [] for subscriber in subscribers}
    for partition, owner in owners.items():
        assigned[owner].append(partition)
    return assigned


def _balance_topic(
    topic_id: bytes,
    members: list[str],
    count: int,
    owners: dict[TopicIdPartition, str],
    sizes: dict[str, int],
) -> int:
    """Move a topic's partitions to its least loaded subscribers, and return how many moved."""
    heap = [(sizes[member_id], member_id) for member_id in members]
    heapify(heap)

    changed = 0
    for partition in _partitions([topic_id], {topic_id: count}):
        owner = owners.get(partition)
        while sizes[heap[0][1]] != heap[0][0]:
            heapreplace(heap, (sizes[heap[0][1]], heap[0][1]))  # refresh a stale load
        size, member_id = heap[0]
        if owner is not None:
            if sizes[owner] <= size + 1:
                continue
            sizes[owner] -= 1

        owners[partition] = member_id
        sizes[member_id] += 1
        changed += 1
    return changed
