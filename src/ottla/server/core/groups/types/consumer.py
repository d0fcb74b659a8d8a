"""Consumer groups, in which the coordinator assigns partitions (ConsumerGroupHeartbeat, KIP-848)."""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple, Self

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.wire.messages.consumer_group_current_member_assignment_key import (
    ConsumerGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.consumer_group_member_metadata_key import ConsumerGroupMemberMetadataKey
from ottla.protocol.wire.messages.consumer_group_metadata_key import ConsumerGroupMetadataKey
from ottla.protocol.wire.messages.consumer_group_partition_metadata_key import (
    ConsumerGroupPartitionMetadataKey,
)
from ottla.protocol.wire.messages.consumer_group_regular_expression_key import (
    ConsumerGroupRegularExpressionKey,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_member_key import (
    ConsumerGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_metadata_key import (
    ConsumerGroupTargetAssignmentMetadataKey,
)
from ottla.server.core.groups.modern.group import ModernGroup
from ottla.server.core.groups.modern.member_assignment import MemberAssignment
from ottla.server.core.groups.records import GroupRecord, tombstone
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.server.core.groups.offsets.commit import CommitOffsets
    from ottla.server.core.groups.offsets.fetch import FetchOffsets

_EMPTY: PersistentMap[Any, Any] = PersistentMap()
_COMMIT_BY_EPOCH_FROM = 9


class ClassicMetadata(NamedTuple):
    """The extra fields stored for a member that uses the classic protocol."""

    session_timeout_ms: int
    protocols: tuple[Protocol, ...]


class Consumer(NamedTuple):
    """A member's metadata and subscription, as sent in its heartbeats."""

    instance_id: str | None = None
    """The instance id if this is a static member (KIP-345), otherwise None."""
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()
    expression: str = ""
    """A regular expression that subscribes to additional topics, or an empty string."""
    rebalance_timeout_ms: int = -1
    assignor: str | None = None
    """The assignor that the member prefers."""
    classic: ClassicMetadata | None = None


class ResolvedExpression(NamedTuple):
    """The topics that match a regular expression."""

    topics: frozenset[str]
    version: int
    """The metadata offset at which the topics were matched."""
    resolved_at_ms: int


@dataclass(frozen=True, slots=True)
class ConsumerGroup(ModernGroup[Consumer]):
    """An immutable consumer group. Methods that change it return an updated copy."""

    expressions: PersistentMap[str, ResolvedExpression] = _EMPTY
    has_old_metadata: bool = False
    """Whether the log contains an obsolete record that Kafka wrote before 4.1. The next change to the group
    deletes the record."""
    static_members: PersistentMap[str, str] = _EMPTY
    """Member ids by instance id."""
    owners: PersistentMap[TopicIdPartition, str] = _EMPTY
    """The member that owns each partition. A member owns a revoked partition until it releases it."""
    subscribers: PersistentMap[str, int] = _EMPTY
    """The number of members that subscribe to each topic by name."""
    expression_users: PersistentMap[str, int] = _EMPTY
    """The number of members that use each regular expression."""
    assignor_votes: PersistentMap[str, int] = _EMPTY
    """Number of members that prefer each assignor."""
    classic_members: int = 0
    """The number of members that use the classic protocol."""
    classic_protocols: PersistentMap[str, int] = _EMPTY
    """Number of classic members that support each client-side assignor."""

    def subscribed_topics(self) -> set[str]:
        """Return the names of all the topics that any member subscribes to."""
        names = {name for name, _ in self.subscribers.sorted_items()}
        return names.union(*[resolved.topics for _, resolved in self.expressions.sorted_items()])

    def topics_of(self, consumer: Consumer) -> frozenset[str]:
        """Return the names of the topics that a member subscribes to, by name or by regex."""
        resolved = self.expressions.get(consumer.expression)
        return consumer.topics if resolved is None else consumer.topics | resolved.topics

    # Changes

    def with_member(self, member_id: str, subscription: Consumer | None) -> Self:
        group = super(ConsumerGroup, self).with_member(member_id, subscription)
        before = self.members.get(member_id, Consumer())
        after = subscription or Consumer()

        static = self.static_members
        if before.instance_id is not None and static.get(before.instance_id) == member_id:
            static = static.remove(before.instance_id)
        if after.instance_id is not None:
            static = static.set(after.instance_id, member_id)

        return replace(
            group,
            static_members=static,
            subscribers=_recount(self.subscribers, before.topics, after.topics),
            expression_users=_recount(
                self.expression_users, _optional(before.expression), _optional(after.expression)
            ),
            assignor_votes=_recount(
                self.assignor_votes, _optional(before.assignor), _optional(after.assignor)
            ),
            classic_members=self.classic_members + (after.classic is not None) - (before.classic is not None),
            classic_protocols=_recount(self.classic_protocols, _protocols(before), _protocols(after)),
        )

    def with_assignment(self, member_id: str, assignment: MemberAssignment | None) -> Self:
        group = super(ConsumerGroup, self).with_assignment(member_id, assignment)
        before = _held(self.assignments.get(member_id))
        after = _held(assignment)
        if before == after:
            return group

        owners = self.owners
        for partition in before - after:
            if owners.get(partition) == member_id:
                owners = owners.remove(partition)
        return replace(group, owners=owners.updated((partition, member_id) for partition in after - before))

    def with_old_metadata(self, has_old_metadata: bool) -> Self:
        return replace(self, has_old_metadata=has_old_metadata)

    def with_expression(self, expression: str, resolved: ResolvedExpression | None) -> Self:
        """Set the topics that match a regular expression, or remove the entry if `resolved` is None."""
        expressions = self.expressions
        if resolved is None:
            return replace(self, expressions=expressions.remove(expression))
        return replace(self, expressions=expressions.set(expression, resolved))

    # The `Group` interface

    @property
    def type(self) -> str:
        return "consumer"

    @property
    def protocol_type(self) -> str:
        return "consumer"

    @property
    def can_become_classic(self) -> bool:
        return self.is_empty

    @property
    def has_offsets(self) -> bool:
        return True

    @property
    def has_expiring_offsets(self) -> bool:
        return True

    @property
    def empty_since_ms(self) -> int | None:
        return None

    def is_subscribed_to(self, topic: str) -> bool:
        return topic in self.subscribers or any(
            topic in resolved.topics for _, resolved in self.expressions.sorted_items()
        )

    def session_after_commit(self, member_id: str) -> int | None:
        """Return None, because only heartbeats renew sessions."""

    def check_commit(self, command: "CommitOffsets") -> None:
        """Check that the member owned the partitions in the epoch that it is committing with.

        A client that is not a member may commit only while the group is empty.
        """
        if command.generation < 0 and self.is_empty:
            return
        if command.is_transactional and command.generation < 0 and not command.member_id:
            return  # older producers don't send the member id

        member = self.member(command.group_id, command.member_id)
        if (
            command.version < _COMMIT_BY_EPOCH_FROM
            and member.classic is None
            and not command.is_transactional
        ):
            raise ApiError(
                ErrorCode.UNSUPPORTED_VERSION,
                "OffsetCommit version 9 or above must be used by members using the consumer group protocol",
            )

        assignment = self.assignment(command.member_id)
        if command.generation == assignment.epoch:
            return
        owned = {**assignment.revoking, **assignment.assigned}
        for offset in command.offsets:
            assigned_in = owned.get(TopicIdPartition(offset.topic_id, offset.partition))
            if (
                command.generation > assignment.epoch
                or assigned_in is None
                or command.generation < assigned_in
            ):
                raise _stale(member)

    def check_fetch(self, command: "FetchOffsets") -> None:
        """Check the member epoch if the OffsetFetch request includes a member id."""
        if command.member_id is None and command.member_epoch < 0:
            return

        member_id = command.member_id or ""
        member = self.member(command.group_id, member_id)
        if command.member_epoch != self.assignment(member_id).epoch:
            raise _stale(member)

    def check_offset_delete(self, group_id: str) -> None:
        """Accept the request, because offsets for unsubscribed topics can be deleted in any state."""

    def check_delete(self) -> None:
        if not self.is_empty:
            raise ApiError(ErrorCode.NON_EMPTY_GROUP)

    def tombstones(self, group_id: str) -> list[GroupRecord]:
        """Return the group's tombstones, in the order in which Kafka needs to replay them."""
        members = [member_id for member_id, _ in self.members.sorted_items()]
        return [
            *[
                tombstone(group_id, ConsumerGroupCurrentMemberAssignmentKey.KEY, member_id)
                for member_id in members
            ],
            *[
                tombstone(group_id, ConsumerGroupTargetAssignmentMemberKey.KEY, member_id)
                for member_id in members
            ],
            tombstone(group_id, ConsumerGroupTargetAssignmentMetadataKey.KEY),
            *[tombstone(group_id, ConsumerGroupMemberMetadataKey.KEY, member_id) for member_id in members],
            *[
                tombstone(group_id, ConsumerGroupRegularExpressionKey.KEY, expression)
                for expression, _ in self.expressions.sorted_items()
            ],
            tombstone(group_id, ConsumerGroupPartitionMetadataKey.KEY),
            tombstone(group_id, ConsumerGroupMetadataKey.KEY),
        ]

    def member(self, group_id: str, member_id: str) -> Consumer:
        """Look up a member. Raises ApiError if it doesn't exist."""
        member = self.members.get(member_id)
        if member is None:
            raise ApiError(
                ErrorCode.UNKNOWN_MEMBER_ID, f"Member {member_id} is not a member of group {group_id}."
            )
        return member


def _stale(member: Consumer) -> ApiError:
    return ApiError(ErrorCode.STALE_MEMBER_EPOCH if member.classic is None else ErrorCode.ILLEGAL_GENERATION)


def _held(assignment: MemberAssignment | None) -> frozenset[TopicIdPartition]:
    return frozenset() if assignment is None else frozenset((*assignment.assigned, *assignment.revoking))


def _optional(name: str | None) -> frozenset[str]:
    return frozenset([name]) if name else frozenset()


def _protocols(consumer: Consumer) -> frozenset[str]:
    return (
        frozenset()
        if consumer.classic is None
        else frozenset([name for name, _ in consumer.classic.protocols])
    )


def _recount(
    counts: PersistentMap[str, int], before: frozenset[str], after: frozenset[str]
) -> PersistentMap[str, int]:
    """Update the per-name member counts after one member changes from `before` to `after`."""
    for names, change in ((before - after, -1), (after - before, 1)):
        for name in names:
            count = counts.get(name, 0) + change
            counts = counts.set(name, count) if count else counts.remove(name)
    return counts
