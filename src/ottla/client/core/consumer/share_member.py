"""The state machine for a member of a share group (KIP-932). It performs no I/O.

Several members can read the same partition, so a new assignment takes effect immediately, with no revocation
step.
"""

from collections.abc import Iterable

from ottla.client.core.call import COORDINATOR_RETRIABLE, error_code
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.protocol.wire.messages.share_group_heartbeat_request import ShareGroupHeartbeatRequest
from ottla.protocol.wire.messages.share_group_heartbeat_response import ShareGroupHeartbeatResponse

_MEMBERSHIP_LOST = frozenset({ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_MEMBER_EPOCH})


class ShareMember:
    """Builds heartbeats, and learns from the responses which partitions to read."""

    def __init__(self, group_id: str, member_id: str, rack: str) -> None:
        self.group_id = group_id
        self.member_id = member_id
        self._rack = rack
        self._epoch = JOINING
        self._topics = tuple[str, ...]()
        self._sends_topics = True
        self.assigned: set[TopicIdPartition] = set()
        self.heartbeat_interval_ms = 0

    def subscribe(self, topics: Iterable[str]) -> bool:
        """Set the topics, and return whether they changed (in which case a heartbeat is due)."""
        wanted = tuple(sorted(topics))
        changed = wanted != self._topics
        self._topics = wanted
        self._sends_topics |= changed
        return changed

    def heartbeat(self) -> ShareGroupHeartbeatRequest:
        return ShareGroupHeartbeatRequest(
            group_id=self.group_id,
            member_id=self.member_id,
            member_epoch=self._epoch,
            rack_id=(self._rack or None) if self._sends_topics else None,
            subscribed_topic_names=list(self._topics) if self._sends_topics else None,
        )

    def leave(self) -> ShareGroupHeartbeatRequest:
        """Return the final heartbeat, which leaves the group."""
        return ShareGroupHeartbeatRequest(
            group_id=self.group_id, member_id=self.member_id, member_epoch=LEAVING
        )

    def handle_response(self, response: ShareGroupHeartbeatResponse) -> bool:
        """Update the assignment. Returns whether this node is still the coordinator. Raises ApiError."""
        code = error_code(response.error_code)
        if code in COORDINATOR_RETRIABLE:
            return False
        if code in _MEMBERSHIP_LOST:
            self._epoch = JOINING
            self._sends_topics = True
            self.assigned = set()
            return True
        if code is not ErrorCode.NONE:
            raise ApiError(code, response.error_message)

        self._epoch = response.member_epoch
        self._sends_topics = False
        self.heartbeat_interval_ms = response.heartbeat_interval_ms
        if response.assignment is not None:
            self.assigned = {
                TopicIdPartition(topic.topic_id, partition)
                for topic in response.assignment.topic_partitions
                for partition in topic.partitions
            }
        return True
