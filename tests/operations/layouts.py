"""Cluster layouts for the planner's tests and benchmark."""

from collections import Counter
from collections.abc import Sequence
from random import Random

from ottla.operations.planner.layout import Broker, Layout, Move, Partition
from ottla.protocol.ids import TopicPartition


def partition(*replicas: int, size: int = 0) -> Partition:
    return Partition(replicas, size, leader=replicas[0], isr=replicas)


def grown_cluster(old: int, new: int, replicas: int, racks: int) -> Layout:
    """Return a cluster with `new` empty brokers. The sizes of its topics span orders of magnitude."""
    random = Random(1)
    partitions: dict[TopicPartition, Partition] = {}
    while len(partitions) * 3 < replicas:
        topic = f"topic-{len(partitions)}"
        size = random.lognormvariate(18, 2)
        first = random.randrange(old)
        for index in range(random.choice([1, 3, 6, 12, 50])):
            brokers = [(first + index + offset) % old for offset in range(3)]
            partitions[TopicPartition(topic, index)] = partition(
                *brokers, size=int(size * random.uniform(0.5, 1.5))
            )
    return Layout({broker: Broker(str(broker % racks)) for broker in range(old + new)}, partitions)


def applied(layout: Layout, moves: Sequence[Move]) -> Layout:
    moved = {move.name: partition(*move.after, size=move.size) for move in moves}
    return layout._replace(partitions={**layout.partitions, **moved})


def replica_counts(layout: Layout) -> list[int]:
    counts = Counter(broker for found in layout.partitions.values() for broker in found.replicas)
    return [counts[broker] for broker in layout.brokers]


def copies_over_lower_bound(layout: Layout, moves: Sequence[Move]) -> float:
    """Compare with the copies that bring each broker up to the mean count, ignoring racks and bytes."""
    counts = replica_counts(layout)
    lower_bound = sum(max(sum(counts) // len(counts) - count, 0) for count in counts)
    return sum(len(move.added) for move in moves) / lower_bound
