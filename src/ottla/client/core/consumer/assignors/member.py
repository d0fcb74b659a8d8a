"""A group member, as seen by an assignor."""

from dataclasses import dataclass

from ottla.client.core.consumer.protocol import Subscription
from ottla.protocol.ids import TopicPartition

Assignment = dict[str, list[TopicPartition]]
"""The partitions assigned to each member, by member id."""


@dataclass(frozen=True, slots=True)
class Member:
    """A group member and its subscription."""

    id: str
    subscription: Subscription
    instance_id: str | None = None

    @property
    def sort_key(self) -> tuple[bool, str]:
        """A key that sorts static members first, in order of their instance ids.

        Instance ids are used because member ids change on every restart.
        """
        if self.instance_id is None:
            return True, self.id
        return False, self.instance_id
