"""The inputs and results of the planner."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition

Replicas = tuple[int, ...]
"""Broker ids, the preferred leader first."""


class PlanningError(Exception):
    """The goal can't be reached. The message says why, and what to do."""


class BrokerDown(PlanningError):
    """The goal can't be reached until a broker returns."""


class Broker(NamedTuple):
    """A broker that is registered or has replicas."""

    rack: str | None = None
    free_bytes: int | None = None
    """None if the broker does not report its free space."""
    is_up: bool = True
    is_registered: bool = True


class Partition(NamedTuple):
    """A partition. During a reassignment, `replicas` has the old replicas, and `moving_to` the new ones."""

    replicas: Replicas
    size: int
    """Bytes of one replica."""
    leader: int | None
    isr: Replicas
    min_isr: int = 1
    moving_to: Replicas | None = None


class Layout(NamedTuple):
    """Where the replicas of a cluster are."""

    brokers: Mapping[int, Broker]
    partitions: Mapping[TopicPartition, Partition]


class Goal(NamedTuple):
    """What the operator wants."""

    balance: bool = False
    """Whether to even out the brokers. Otherwise only the replicas move that the other fields require."""
    leaving: frozenset[int] = frozenset()
    """The brokers to empty and unregister."""
    topics: frozenset[str] = frozenset()
    """The topics to change. Empty means all."""
    replication_factor: int | None = None

    def covers(self, name: TopicPartition) -> bool:
        return not self.topics or name.topic in self.topics


class Move(NamedTuple):
    """A change of the replicas of a partition, or only of its leader."""

    name: TopicPartition
    before: Replicas
    after: Replicas
    size: int
    has_started: bool = False
    """Whether the partition was already being reassigned when the plan was made."""

    @property
    def added(self) -> Replicas:
        """The brokers that must copy the partition."""
        return tuple(broker for broker in self.after if broker not in self.before)

    @property
    def bytes_to_copy(self) -> int:
        return self.size * len(self.added)
