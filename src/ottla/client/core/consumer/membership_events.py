"""The events that a group member emits under either protocol. Callers must handle them in order."""

from typing import NamedTuple

from ottla.protocol.ids import TopicPartition


class Revoked(NamedTuple):
    """The member must stop reading these partitions. Offsets can still be committed."""

    partitions: tuple[TopicPartition, ...]


class Assigned(NamedTuple):
    """The member was assigned these partitions, in addition to any that it already has."""

    partitions: tuple[TopicPartition, ...]


class Lost(NamedTuple):
    """The member lost these partitions. Another member may own them, so offsets cannot be committed."""

    partitions: tuple[TopicPartition, ...]


class AssignmentDue(NamedTuple):
    """This member leads a classic group, so the caller must `assign` these topics' partitions."""

    topics: tuple[str, ...]


class CoordinatorLost(NamedTuple):
    """The coordinator has moved or is unreachable, so the caller must look it up again."""


MemberEvent = Revoked | Assigned | Lost | AssignmentDue | CoordinatorLost
