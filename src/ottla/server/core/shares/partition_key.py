"""The key that identifies a topic partition within a share group."""

from typing import NamedTuple, Self

from ottla.protocol.uuid import format_uuid, parse_uuid


class SharePartitionKey(NamedTuple):
    """A partition as consumed by one share group. Each key maps to a share coordinator."""

    group_id: str
    topic_id: bytes
    partition: int

    @classmethod
    def parse(cls, text: str) -> Self:
        """Parse a key in the form `group:topic_id:partition`. Raises ValueError if it is malformed."""
        group_id, topic_id, partition = text.rsplit(":", 2)
        if not group_id.strip():
            raise ValueError("GroupId must not be empty")
        return cls(group_id, parse_uuid(topic_id), int(partition))

    def __str__(self) -> str:
        """Return the key in the form that clients use to find the coordinator."""
        return f"{self.group_id}:{format_uuid(self.topic_id)}:{self.partition}"
