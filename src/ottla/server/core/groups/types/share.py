"""Share groups, whose members consume the same partitions and acknowledge each record (KIP-932)."""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.wire.messages.share_group_current_member_assignment_key import (
    ShareGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.share_group_member_metadata_key import ShareGroupMemberMetadataKey
from ottla.protocol.wire.messages.share_group_metadata_key import ShareGroupMetadataKey
from ottla.protocol.wire.messages.share_group_state_partition_metadata_key import (
    ShareGroupStatePartitionMetadataKey,
)
from ottla.protocol.wire.messages.share_group_target_assignment_member_key import (
    ShareGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.share_group_target_assignment_metadata_key import (
    ShareGroupTargetAssignmentMetadataKey,
)
from ottla.server.core.groups.modern.group import ModernGroup
from ottla.server.core.groups.records import GroupRecord, tombstone
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.server.core.groups.offsets.commit import CommitOffsets
    from ottla.server.core.groups.offsets.fetch import FetchOffsets

_EMPTY: PersistentMap[Any, Any] = PersistentMap()


class ShareMember(NamedTuple):
    """A member's metadata and subscription, as sent in its heartbeats."""

    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()


class InitializedTopic(NamedTuple):
    """The partitions of one topic for which the share coordinator has initialized state."""

    name: str
    partitions: frozenset[int]


@dataclass(frozen=True, slots=True)
class ShareGroup(ModernGroup[ShareMember]):
    """An immutable share group. Methods that change it return an updated copy."""

    initialized: PersistentMap[bytes, InitializedTopic] = _EMPTY
    """The initialized partitions by topic id. Only these partitions are assigned to members."""
    deleting: PersistentMap[bytes, str] = _EMPTY
    """The names of topics whose share state may still be awaiting deletion, keyed by topic id."""

    def subscribed_topics(self) -> set[str]:
        """Return the names of all the topics that any member subscribes to."""
        return set().union(*[member.topics for _, member in self.members.sorted_items()])

    def with_topics(
        self, initialized: PersistentMap[bytes, InitializedTopic], deleting: PersistentMap[bytes, str]
    ) -> Self:
        return replace(self, initialized=initialized, deleting=deleting)

    def member(self, group_id: str, member_id: str) -> ShareMember:
        """Look up a member. Raises ApiError if it doesn't exist."""
        member = self.members.get(member_id)
        if member is None:
            raise ApiError(
                ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} is not a member of group {group_id}."
            )
        return member

    # The `Group` interface

    @property
    def type(self) -> str:
        return "share"

    @property
    def protocol_type(self) -> str:
        return "share"

    @property
    def state_name(self) -> str:
        return "Empty" if self.is_empty else "Stable"

    @property
    def can_become_classic(self) -> bool:
        return False

    @property
    def has_offsets(self) -> bool:
        return False

    @property
    def has_expiring_offsets(self) -> bool:
        return False

    @property
    def empty_since_ms(self) -> int | None:
        return None

    def is_subscribed_to(self, topic: str) -> bool:
        """Return False. This check exists to protect committed offsets, which share groups don't have."""
        del topic
        return False

    def session_after_commit(self, member_id: str) -> int | None:
        """Return None, because only heartbeats renew sessions."""

    def check_commit(self, command: "CommitOffsets") -> None:
        raise _not_a_consumer_group(command.group_id)

    def check_fetch(self, command: "FetchOffsets") -> None:
        raise _not_a_consumer_group(command.group_id)

    def check_offset_delete(self, group_id: str) -> None:
        raise _not_a_consumer_group(group_id)

    def check_delete(self) -> None:
        """Reject the deletion while the group has members, or has state in the share coordinator."""
        if not self.is_empty:
            raise ApiError(ErrorCode.NON_EMPTY_GROUP)
        if len(self.initialized):
            raise ApiError(ErrorCode.INVALID_REQUEST)

    def tombstones(self, group_id: str) -> list[GroupRecord]:
        """Return the group's tombstones, in the order in which Kafka needs to replay them."""
        members = [member_id for member_id, _ in self.members.sorted_items()]
        return [
            *[
                tombstone(group_id, ShareGroupCurrentMemberAssignmentKey.KEY, member_id)
                for member_id in members
            ],
            *[
                tombstone(group_id, ShareGroupTargetAssignmentMemberKey.KEY, member_id)
                for member_id in members
            ],
            tombstone(group_id, ShareGroupTargetAssignmentMetadataKey.KEY),
            *[tombstone(group_id, ShareGroupMemberMetadataKey.KEY, member_id) for member_id in members],
            tombstone(group_id, ShareGroupStatePartitionMetadataKey.KEY),
            tombstone(group_id, ShareGroupMetadataKey.KEY),
        ]


def _not_a_consumer_group(group_id: str) -> ApiError:
    return ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"Group {group_id} is not a consumer group.")
