"""The value stored when a group commits an offset."""

from typing import NamedTuple

from ottla.protocol.uuid import ZERO


class CommittedOffset(NamedTuple):
    """A group's committed position in a partition (`OffsetAndMetadata`)."""

    offset: int
    leader_epoch: int
    """Leader epoch of the last consumed record, or -1 if the client did not send it."""
    metadata: str
    committed_at_ms: int
    """Wall-clock time of the commit."""
    expires_at_ms: int
    """The wall-clock expiry time chosen by the client (OffsetCommit v2-4), or -1 to use the broker's
    retention period."""
    topic_id: bytes
    """The topic's id at the time of the commit, or zero if the record version predates topic ids."""
    record_offset: int
    """The offset of the commit record in the log. It determines which of two commits is the later one."""

    def matches_topic_id(self, topic_id: bytes) -> bool:
        """Return whether the offset belongs to the topic with this id. An unknown id matches every topic."""
        return ZERO in (self.topic_id, topic_id) or self.topic_id == topic_id
