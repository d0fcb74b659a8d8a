"""Events of a group member, for both group protocols. The caller must handle them in order."""

from typing import NamedTuple

from ottla.protocol.ids import TopicPartition


class Revoked(NamedTuple):
    """The member must stop reading these partitions. Offsets can still be committed."""

    partitions: tuple[TopicPartition, ...]


class Assigned(NamedTuple):
    """The member got these partitions, in addition to those that it has."""

    partitions: tuple[TopicPartition, ...]


class Lost(NamedTuple):
    """The member lost these partitions. Another member may own them, so offsets cannot be committed."""

    partitions: tuple[TopicPartition, ...]


class AssignmentDue(NamedTuple):
    """This member leads a classic group: call `assign` with the partition counts of these topics."""

    topics: tuple[str, ...]


class CoordinatorLost(NamedTuple):
    """The coordinator has moved or is unreachable: find it again."""


MemberEvent = Revoked | Assigned | Lost | AssignmentDue | CoordinatorLost
