"""The planner's input and output types."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.ids import TopicPartition

Replicas = tuple[int, ...]
"""Broker ids, with the preferred leader first."""


class PlanningError(Exception):
    """The goal can't be reached. The message explains why, and what to do about it."""


class BrokerDown(PlanningError):
    """The goal can't be reached until a broker comes back online."""


class Broker(NamedTuple):
    """A broker that is registered or still holds replicas."""

    rack: str | None = None
    free_bytes: int | None = None
    """The broker's free disk space, or None if the broker doesn't report it."""
    is_up: bool = True
    is_registered: bool = True


class Partition(NamedTuple):
    """A partition. During a reassignment, `replicas` holds the old replicas and `moving_to` the new."""

    replicas: Replicas
    size: int
    """The size of one replica, in bytes."""
    leader: int | None
    isr: Replicas
    min_isr: int = 1
    moving_to: Replicas | None = None


class Layout(NamedTuple):
    """A cluster's current replica placement."""

    brokers: Mapping[int, Broker]
    partitions: Mapping[TopicPartition, Partition]


class Goal(NamedTuple):
    """The outcome that the operator asked for."""

    balance: bool = False
    """Whether to balance the load across brokers. If false, replicas move only when the other fields require
    it."""
    leaving: frozenset[int] = frozenset()
    """The brokers to drain and unregister."""
    topics: frozenset[str] = frozenset()
    """The topics to change. An empty set means all topics."""
    replication_factor: int | None = None

    def covers(self, name: TopicPartition) -> bool:
        return not self.topics or name.topic in self.topics


class Move(NamedTuple):
    """A change to a partition's replicas, or just to its leader."""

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
