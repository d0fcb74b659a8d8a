"""The planner's working draft of the replica placement, along with each broker's load."""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Final

from ottla.operations.planner.layout import Broker, Partition
from ottla.protocol.ids import TopicPartition

FREE_SPACE_SHARE_MAX: Final = 0.8
"""The fraction of a broker's free space that a plan may fill. The rest is reserved for what producers write
in the meantime."""


class Placement:
    """The replicas on the brokers that are staying. Ongoing reassignments are treated as complete."""

    def __init__(self, brokers: Mapping[int, Broker], partitions: Mapping[TopicPartition, Partition]) -> None:
        self.partitions = partitions
        self.racks = {id_: broker.rack for id_, broker in brokers.items()}
        self.rack_count = len(set(self.racks.values()))
        self.replicas: dict[TopicPartition, list[int]] = {name: [] for name in partitions}
        self.counts = dict.fromkeys(brokers, 0)
        self.bytes = dict.fromkeys(brokers, 0)
        self.topic_counts = {broker: Counter[str]() for broker in brokers}
        self._room = {
            id_: math.inf if broker.free_bytes is None else broker.free_bytes * FREE_SPACE_SHARE_MAX
            for id_, broker in brokers.items()
        }
        """How many more bytes each broker can take. Departing replicas don't free any space, because they may
        be the last to move."""

        for name, partition in partitions.items():
            for broker in partition.moving_to or partition.replicas:
                if broker in brokers:
                    self.add(name, broker)

    def add(self, name: TopicPartition, broker: int) -> None:
        assert broker not in self.replicas[name], "a broker has at most one replica of a partition"
        self.replicas[name].append(broker)
        self._count(name, broker, 1)

    def remove(self, name: TopicPartition, broker: int) -> None:
        self.replicas[name].remove(broker)
        self._count(name, broker, -1)

    def has_room(self, name: TopicPartition, broker: int) -> bool:
        partition = self.partitions[name]
        return partition.size <= self._room[broker] or broker in partition.replicas

    def count_in_same_rack(self, broker: int, replicas: Iterable[int]) -> int:
        """Return how many of the replicas are in the same rack as `broker`."""
        return [self.racks[replica] for replica in replicas].count(self.racks[broker])

    def rack_gain(self, name: TopicPartition, source: int, destination: int) -> int:
        """Return a positive number if the move improves the rack spread, or a negative one if it hurts."""
        racks = [self.racks[replica] for replica in self.replicas[name] if replica != source]
        return racks.count(self.racks[source]) - racks.count(self.racks[destination])

    def _count(self, name: TopicPartition, broker: int, sign: int) -> None:
        partition = self.partitions[name]
        self.counts[broker] += sign
        self.topic_counts[broker][name.topic] += sign
        self.bytes[broker] += sign * partition.size
        if broker not in partition.replicas:
            self._room[broker] -= sign * partition.size
