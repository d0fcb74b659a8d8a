"""Identifiers that all layers use. They are distinct types for the type checker only."""

from typing import Final, NamedTuple, NewType

BrokerId = NewType("BrokerId", int)
Offset = NewType("Offset", int)
LeaderEpoch = NewType("LeaderEpoch", int)
ProducerId = NewType("ProducerId", int)
Ticket = NewType("Ticket", int)
"""Identifies a waiting request within its list."""
EPOCHS_PER_RESTORE: Final = 1_000_000
"""A restore raises all leader epochs to the next multiple of this number, above those of the lost cluster."""


class ProducerIdAndEpoch(NamedTuple):
    """A producer id and its epoch. A producer with a higher epoch replaces one with the same id.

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
    """A partition by topic id and number. A topic that is deleted and created again has another id."""

    topic_id: bytes
    partition: int


def epoch_of_restore(leader_epoch: int) -> int:
    """Return the leader epoch at which the last restore before `leader_epoch` has continued, or 0."""
    return max(leader_epoch, 0) // EPOCHS_PER_RESTORE * EPOCHS_PER_RESTORE
