"""The `simple` assignor for share groups.

It gives every partition at least one member, and every member at least one partition.
"""

from collections import Counter
from collections.abc import Mapping, Sequence

from ottla.protocol.ids import TopicIdPartition
from ottla.server.core.groups.modern.assignor import Subscriber
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.modern.uniform import assign_uniformly


def assign_shared(
    subscribers: Sequence[Subscriber], partition_counts: Mapping[bytes, int]
) -> Mapping[str, Partitions]:
    """Assign the partitions.

    See `Assignor`. Members share partitions if there are fewer partitions than members.
    """
    targets = dict(assign_uniformly(subscribers, partition_counts))
    members = Counter(partition for target in targets.values() for partition in target)
    for subscriber in subscribers:
        if not targets[subscriber.member_id]:
            readable = [
                TopicIdPartition(topic_id, index)
                for topic_id in sorted(subscriber.topic_ids)
                for index in range(partition_counts[topic_id])
            ]
            if readable:
                least = min(
                    readable, key=lambda candidate: (members[candidate], candidate not in subscriber.target)
                )
                members[least] += 1
                targets[subscriber.member_id] = frozenset([least])
    return targets
