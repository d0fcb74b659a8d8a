"""A member of a group as an assignor sees it."""

from dataclasses import dataclass

from ottla.client.core.consumer.protocol import Subscription
from ottla.protocol.ids import TopicPartition

Assignment = dict[str, list[TopicPartition]]
"""The partitions of each member, by member id."""


@dataclass(frozen=True, slots=True)
class Member:
    """A member with its subscription."""

    id: str
    subscription: Subscription
    instance_id: str | None = None

    @property
    def sort_key(self) -> tuple[bool, str]:
        """Static members come first, by instance id, because their member ids change with each restart."""
        if self.instance_id is None:
            return True, self.id
        return False, self.instance_id
