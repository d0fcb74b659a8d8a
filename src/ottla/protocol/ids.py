"""Identifiers used by every layer. The integer types are only distinct to the type checker."""

from typing import Final, NamedTuple, NewType

BrokerId = NewType("BrokerId", int)
Offset = NewType("Offset", int)
LeaderEpoch = NewType("LeaderEpoch", int)
ProducerId = NewType("ProducerId", int)
Ticket = NewType("Ticket", int)
"""Identifies a waiting request within its list."""
EPOCHS_PER_RESTORE: Final = 1_000_000
"""Restoring a backup raises every leader epoch to the next multiple of this number, so that the new epochs
exceed the lost cluster's epochs."""


class ProducerIdAndEpoch(NamedTuple):
    """A producer id and its epoch. A higher epoch fences older producers with the same id.

    Java: `ProducerIdAndEpoch`.
    """

    id: int
    epoch: int


NO_PRODUCER: Final = ProducerIdAndEpoch(-1, -1)


class TopicPartition(NamedTuple):
    """A partition identified by topic name and number.

    Java: `TopicPartition`.

    Example:
        ```python
        consumer.seek(TopicPartition("vitals", 0), 42)
        ```
    """

    topic: str
    partition: int

    def __str__(self) -> str:
        return f"{self.topic}-{self.partition}"


class TopicIdPartition(NamedTuple):
    """A partition identified by topic id and number. A recreated topic gets a new id."""

    topic_id: bytes
    partition: int


def epoch_of_restore(leader_epoch: int) -> int:
    """Return the first leader epoch of the most recent restore at or before `leader_epoch`.

    Returns 0 if there was no such restore.
    """
    return max(leader_epoch, 0) // EPOCHS_PER_RESTORE * EPOCHS_PER_RESTORE
