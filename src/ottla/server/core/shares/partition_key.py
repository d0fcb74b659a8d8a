"""Identifies a partition of a topic in a share group."""

from typing import NamedTuple, Self

from ottla.protocol.uuid import parse_uuid, uuid_text


class SharePartitionKey(NamedTuple):
    """One partition as one share group reads it. It has its own share coordinator."""

    group_id: str
    topic_id: bytes
    partition: int

    @classmethod
    def parse(cls, text: str) -> Self:
        """Return the key that `text` contains. Raises ValueError."""
        group_id, topic_id, partition = text.rsplit(":", 2)
        if not group_id.strip():
            raise ValueError("GroupId must not be empty")
        return cls(group_id, parse_uuid(topic_id), int(partition))

    def __str__(self) -> str:
        """Return the key by which clients find the coordinator."""
        return f"{self.group_id}:{uuid_text(self.topic_id)}:{self.partition}"
