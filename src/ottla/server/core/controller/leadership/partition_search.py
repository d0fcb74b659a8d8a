"""Finds the partitions affected by a broker change or a periodic election, by scanning all partitions.

Both are rare, and the scan is cheap compared with handling the partitions that it finds. An index would have
to be updated for every record, and rebuilt whenever a controller becomes active.
"""

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Iterator
from operator import itemgetter
from typing import NamedTuple

from ottla.protocol.uuid import ZERO, Uuid
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.core.metadata.partitions import NO_LEADER, PartitionRegistration

Condition = Callable[[PartitionRegistration], bool]


class PartitionKey(NamedTuple):
    """Identifies a partition by topic id and partition index."""

    topic_id: Uuid
    partition_id: int


def partitions_where(
    image: MetadataImage, condition: Condition, first_topic: bytes = ZERO
) -> Iterator[PartitionKey]:
    """Yield the keys of the partitions that match `condition`, ordered by topic id and partition.

    The scan starts at `first_topic` and wraps around, so topics with smaller ids come last.
    """
    topics = image.topics.topics.sorted_items()
    first = bisect_left(topics, first_topic, key=itemgetter(0))
    for topic_id, topic in topics[first:] + topics[:first]:
        for partition_id in topic.partitions.sorted_keys_where(condition):
            yield PartitionKey(topic_id, partition_id)


def has_partition_where(image: MetadataImage, condition: Condition) -> bool:
    return next(partitions_where(image, condition), None) is not None


def replica_directories(image: MetadataImage) -> dict[int, set[Uuid]]:
    """Return the log directories that contain replicas, by broker id."""
    assignments = {
        (partition.replicas, partition.directories)
        for topic in image.topics.topics.unordered()
        for partition in topic.partitions.unordered()
    }

    by_broker = defaultdict[int, set[Uuid]](set)
    for replicas, directories in assignments:
        for broker_id, directory in zip(replicas, directories, strict=True):
            by_broker[broker_id].add(directory)
    return by_broker


def has_no_leader(partition: PartitionRegistration) -> bool:
    return partition.leader == NO_LEADER


def lacks_preferred_leader(partition: PartitionRegistration) -> bool:
    """Return whether the partition is leaderless or led by a replica other than the preferred one."""
    return partition.leader != partition.preferred_leader


def is_reassigning(partition: PartitionRegistration) -> bool:
    return partition.is_reassigning


def led_by(broker_id: int) -> Condition:
    return lambda partition: partition.leader == broker_id


def in_isr(broker_id: int) -> Condition:
    return lambda partition: broker_id in partition.isr


def in_elr(broker_id: int) -> Condition:
    return lambda partition: broker_id in partition.elr


def in_isr_on(broker_id: int, directories: Collection[Uuid]) -> Condition:
    return lambda partition: broker_id in partition.isr and partition.directory(broker_id) in directories
