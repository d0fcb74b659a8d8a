"""The interface for assignors, which compute a group's target assignment."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple, Protocol

from ottla.server.core.groups.modern.member_assignment import NO_PARTITIONS, Partitions


class Subscriber(NamedTuple):
    """A member, as assignors see it."""

    member_id: str
    instance_id: str | None
    topic_ids: frozenset[bytes]
    """The ids of the existing topics that the member subscribes to."""
    target: Partitions = NO_PARTITIONS
    """The member's previous target assignment. Assignors use it to move as few partitions as possible."""


class Assignor(Protocol):
    """A function that computes each member's target assignment.

    The result must not depend on hash values, so that every process computes the same one. As in Kafka 4.4,
    racks aren't taken into account.
    """

    def __call__(
        self, subscribers: Sequence[Subscriber], partition_counts: Mapping[bytes, int]
    ) -> Mapping[str, Partitions]:
        """Return the target assignments, keyed by member id.

        `subscribers` must be sorted by member id. `partition_counts` maps each topic id to its partition
        count.
        """
