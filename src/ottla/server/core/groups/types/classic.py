"""Classic groups, in which the group leader computes the assignments (JoinGroup, SyncGroup).

`ClassicGroup` is the in-memory group, including everything that an ongoing rebalance needs. Only a completed
generation is persisted, as `GroupMetadata`. The rest is lost when the coordinator moves, and the members then
rejoin.
"""

from collections.abc import Collection
from enum import Enum
from typing import TYPE_CHECKING, Any, NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.groups.consumer_protocol import topics_subscribed_to
from ottla.server.core.groups.records import GroupRecord, group_tombstone
from ottla.server.core.state_machine.maps import PersistentMap

if TYPE_CHECKING:
    from ottla.server.core.groups.offsets.commit import CommitOffsets
    from ottla.server.core.groups.offsets.fetch import FetchOffsets

CONSUMER_PROTOCOL_TYPE = "consumer"
_EMPTY: PersistentMap[Any, Any] = PersistentMap()
MemberIds = PersistentMap[str, None]
Tickets = PersistentMap[str, Ticket]
"""The tickets of pending requests, by member id."""


class Protocol(NamedTuple):
    """An assignor that a member supports, with the member's metadata (such as its subscription)."""

    name: str
    metadata: bytes


class Member(NamedTuple):
    """A member of a classic group."""

    id: str
    instance_id: str | None
    """The instance id if this is a static member (KIP-345), otherwise None."""
    client_id: str
    client_host: str
    rebalance_timeout_ms: int
    session_timeout_ms: int
    protocols: tuple[Protocol, ...]
    """The protocols that the member supports, in order of preference.

    For a group loaded from the log, only the selected protocol is known.
    """
    assignment: bytes = b""
    is_new: bool = False
    """Whether the member has yet to join its first generation. Until then, it doesn't send heartbeats."""

    @property
    def is_static(self) -> bool:
        return self.instance_id is not None

    def metadata(self, protocol: str | None) -> bytes:
        """Return the member's metadata for a protocol that it supports."""
        for name, metadata in self.protocols:
            if name == protocol:
                return metadata
        raise AssertionError(f"member {self.id} does not support protocol {protocol}")

    def vote(self, candidates: Collection[str]) -> str:
        """Return the candidate that the member prefers."""
        return next(name for name, _ in self.protocols if name in candidates)


class GroupMetadata(NamedTuple):
    """The last persisted generation, which excludes any ongoing rebalance (`GroupMetadataValue`).

    The defaults describe a simple group: one that only commits offsets and has no record of its own.
    """

    protocol_type: str | None = None
    protocol: str | None = None
    generation: int = 0
    leader: str | None = None
    state_since_ms: int | None = None
    """The wall-clock time of the last state change, or None for old records that don't store it."""
    members: tuple[Member, ...] = ()
    """The members, each of which lists only the group's selected protocol."""

    @property
    def type(self) -> str:
        return "classic"

    @property
    def state_name(self) -> str:
        """Always "Empty", because a group with members is listed from the soft state instead."""
        return "Empty"

    @property
    def is_simple(self) -> bool:
        return self.protocol_type is None and not self.members


class ClassicGroupState(Enum):
    """The state of a classic group. The values are the names that Kafka uses."""

    EMPTY = "Empty"
    PREPARING_REBALANCE = "PreparingRebalance"
    COMPLETING_REBALANCE = "CompletingRebalance"
    STABLE = "Stable"


_PREVIOUS_STATES = {
    ClassicGroupState.EMPTY: (ClassicGroupState.PREPARING_REBALANCE,),
    ClassicGroupState.PREPARING_REBALANCE: (
        ClassicGroupState.STABLE,
        ClassicGroupState.COMPLETING_REBALANCE,
        ClassicGroupState.EMPTY,
    ),
    ClassicGroupState.COMPLETING_REBALANCE: (ClassicGroupState.PREPARING_REBALANCE,),
    ClassicGroupState.STABLE: (ClassicGroupState.COMPLETING_REBALANCE,),
}


class ClassicGroup(NamedTuple):
    """An immutable classic group. Methods that change it return an updated copy."""

    id: str
    state: ClassicGroupState = ClassicGroupState.EMPTY
    previous_state: ClassicGroupState | None = None
    state_since_ms: int | None = None
    """The wall-clock time of the last state change, or None if the group was loaded from an old record."""
    protocol_type: str | None = None
    protocol: str | None = None
    generation: int = 0
    leader: str | None = None
    members: PersistentMap[str, Member] = _EMPTY
    static_members: PersistentMap[str, str] = _EMPTY
    """Member ids by instance id."""
    supporters: PersistentMap[str, int] = _EMPTY
    """Number of members that support each protocol."""
    joining: Tickets = _EMPTY
    """JoinGroup requests that are waiting for the next generation."""
    syncing: Tickets = _EMPTY
    """SyncGroup requests that are waiting for the leader's assignments."""
    pending_join: MemberIds = _EMPTY
    """Ids issued with MEMBER_ID_REQUIRED whose clients have not rejoined yet (KIP-394)."""
    pending_sync: MemberIds = _EMPTY
    """Members in the current generation that haven't sent SyncGroup yet."""
    subscribed_topics: frozenset[str] | None = None
    """The topics that this generation subscribes to, or None if the members don't use the consumer
    protocol."""
    new_member_added: bool = False
    """Whether a member joined during the current initial rebalance delay, which extends the delay."""

    @classmethod
    def loaded(cls, group_id: str, metadata: GroupMetadata) -> "ClassicGroup":
        """Rebuild a group from its persisted metadata."""
        group = cls(
            group_id,
            ClassicGroupState.STABLE if metadata.members else ClassicGroupState.EMPTY,
            None,
            metadata.state_since_ms,
            metadata.protocol_type,
            metadata.protocol,
            metadata.generation,
            metadata.leader if metadata.leader in [member.id for member in metadata.members] else None,
        )

        for member in metadata.members:
            group = group.with_member(member)
        return group.with_subscribed_topics()

    def metadata(self) -> GroupMetadata:
        """Return the part of the group that is written to the log."""
        protocol = self.protocol or ""
        return GroupMetadata(
            protocol_type=self.protocol_type,
            protocol=self.protocol,
            generation=self.generation,
            leader=self.leader,
            state_since_ms=self.state_since_ms,
            members=tuple(
                member._replace(protocols=(Protocol(protocol, member.metadata(self.protocol)),), is_new=False)
                for member in self.all_members()
            ),
        )

    # State

    def all_members(self) -> list[Member]:
        """Return the members, sorted by id."""
        return [member for _, member in self.members.sorted_items()]

    def is_in(self, *states: ClassicGroupState) -> bool:
        return self.state in states

    @property
    def is_initial_rebalance(self) -> bool:
        return (
            self.state is ClassicGroupState.PREPARING_REBALANCE
            and self.previous_state is ClassicGroupState.EMPTY
        )

    @property
    def has_all_joined(self) -> bool:
        return len(self.joining) == len(self.members) and not len(self.pending_join)

    @property
    def rebalance_timeout_ms(self) -> int:
        """The longest rebalance timeout of any member."""
        return max((member.rebalance_timeout_ms for member in self.all_members()), default=0)

    @property
    def uses_consumer_protocol(self) -> bool:
        return self.protocol_type == CONSUMER_PROTOCOL_TYPE

    def member_error(self, member_id: str, instance_id: str | None) -> ErrorCode | None:
        """Return an error code if the sender isn't a current member (KIP-345), otherwise None."""
        if instance_id is not None:
            current_id = self.static_members.get(instance_id)
            if current_id is None:
                return ErrorCode.UNKNOWN_MEMBER_ID
            if current_id != member_id:
                return ErrorCode.FENCED_INSTANCE_ID
        return None if member_id in self.members else ErrorCode.UNKNOWN_MEMBER_ID

    # Protocols

    def supports(self, protocol_type: str, protocols: tuple[Protocol, ...]) -> bool:
        """Return whether a member with these protocols can join."""
        if self.state is ClassicGroupState.EMPTY:
            return bool(protocol_type and protocols)
        return self.protocol_type == protocol_type and any(
            self.supporters.get(name, 0) == len(self.members) for name, _ in protocols
        )

    def select_protocol(self) -> str:
        """Return the protocol with the most votes.

        Each member votes for its first choice among the protocols that all members support. Ties are broken
        alphabetically, whereas in Kafka they depend on hash order.
        """
        members = self.all_members()
        assert members, "an empty group has no protocol"

        candidates = {name for name, count in self.supporters.sorted_items() if count == len(members)}
        votes = [member.vote(candidates) for member in members]
        return max(sorted(set(votes)), key=votes.count)

    # The `Group` interface

    @property
    def type(self) -> str:
        return "classic"

    @property
    def state_name(self) -> str:
        return self.state.value

    @property
    def is_empty(self) -> bool:
        return self.state is ClassicGroupState.EMPTY

    @property
    def can_become_classic(self) -> bool:
        return True

    @property
    def has_offsets(self) -> bool:
        return True

    @property
    def has_expiring_offsets(self) -> bool:
        """Whether offsets may expire. If the group has members, it must be stable and have known topics."""
        if self.protocol_type is None or self.is_empty:
            return True
        return (
            self.state is ClassicGroupState.STABLE
            and self.uses_consumer_protocol
            and self.subscribed_topics is not None
        )

    @property
    def empty_since_ms(self) -> int | None:
        """When the last member left.

        Offset retention is measured from this time rather than from the last commit, because members might
        not commit regularly.
        """
        return self.state_since_ms if self.is_empty and self.protocol_type is not None else None

    @property
    def loaded_change_ms(self) -> int:
        return self.state_since_ms or 0

    def is_subscribed_to(self, topic: str) -> bool:
        """Return whether the group reads `topic`.

        If the consumers' subscriptions are unknown, assume that it does.
        """
        if self.subscribed_topics is None:
            return self.uses_consumer_protocol
        return topic in self.subscribed_topics

    def session_after_commit(self, member_id: str) -> int | None:
        member = self.members.get(member_id)
        if member is None or self.state is ClassicGroupState.COMPLETING_REBALANCE:
            return None
        return member.session_timeout_ms

    def check_commit(self, command: "CommitOffsets") -> None:
        """Check the member's generation. Non-members may commit only while the group is empty."""
        if command.generation < 0 and self.is_empty:
            return
        if command.generation < 0 and not command.member_id and command.instance_id is None:
            if command.is_transactional:
                return  # older producers don't send the member id
            raise ApiError(ErrorCode.UNKNOWN_MEMBER_ID)

        error = self.member_error(command.member_id, command.instance_id)
        if error is not None:
            raise ApiError(error)
        if command.generation != self.generation:
            raise ApiError(ErrorCode.ILLEGAL_GENERATION)
        if self.state is ClassicGroupState.COMPLETING_REBALANCE and not command.is_transactional:
            # The member knows its generation, but not yet its assignment.
            raise ApiError(ErrorCode.REBALANCE_IN_PROGRESS)

    def check_fetch(self, command: "FetchOffsets") -> None:
        """Accept the request, because any client may fetch the offsets of a classic group."""

    def check_offset_delete(self, group_id: str) -> None:
        """Reject the deletion if the group has members whose subscriptions are unknown."""
        if not self.is_empty and not self.uses_consumer_protocol:
            raise ApiError(ErrorCode.NON_EMPTY_GROUP)

    def check_delete(self) -> None:
        if not self.is_empty:
            raise ApiError(ErrorCode.NON_EMPTY_GROUP)

    def tombstones(self, group_id: str) -> tuple[GroupRecord, ...]:
        return (group_tombstone(group_id),)

    # Changes

    def with_member(self, member: Member) -> "ClassicGroup":
        """Add a new member. The first member becomes the leader."""
        assert member.id not in self.members, "a member joins once"
        static = self.static_members
        if member.instance_id is not None:
            assert member.instance_id not in static, "an instance has one member"
            static = static.set(member.instance_id, member.id)

        return self._replace(
            leader=self.leader if self.leader is not None else member.id,
            members=self.members.set(member.id, member),
            static_members=static,
            supporters=_count_supporters(self.supporters, member, 1),
            pending_join=self.pending_join.remove(member.id),
        )

    def with_updated_member(self, member: Member) -> "ClassicGroup":
        """Replace an existing member with an updated version."""
        before = self.members[member.id]
        supporters = self.supporters
        if _names(member) != _names(before):
            supporters = _count_supporters(_count_supporters(supporters, before, -1), member, 1)
        return self._replace(members=self.members.set(member.id, member), supporters=supporters)

    def without(self, member_id: str) -> "ClassicGroup":
        """Remove a member, or a member id whose client has yet to join.

        The member must not have any pending requests.
        """
        assert member_id not in self.joining, "a removed member has no pending requests"
        assert member_id not in self.syncing, "a removed member has no pending requests"

        group = self
        member = self.members.get(member_id)
        if member is not None:
            static = self.static_members
            if member.instance_id is not None:
                static = static.remove(member.instance_id)
            group = self._replace(
                members=self.members.remove(member_id),
                static_members=static,
                supporters=_count_supporters(self.supporters, member, -1),
            )

        if group.leader == member_id:
            rest = group.all_members()
            group = group._replace(leader=rest[0].id if rest else None)
        return group._replace(
            pending_join=group.pending_join.remove(member_id),
            pending_sync=group.pending_sync.remove(member_id),
        )

    def with_id_replaced(self, old: Member, new_id: str) -> "ClassicGroup":
        """Move a restarted static member to its new id."""
        assert old.instance_id is not None, "only static members keep their place"
        assert old.id not in self.joining, "a replaced member id has no pending requests"
        assert old.id not in self.syncing, "a replaced member id has no pending requests"

        pending_sync = self.pending_sync
        if old.id in pending_sync:
            pending_sync = pending_sync.remove(old.id).set(new_id, None)
        return self._replace(
            members=self.members.remove(old.id).set(new_id, old._replace(id=new_id, is_new=False)),
            static_members=self.static_members.set(old.instance_id, new_id),
            leader=new_id if self.leader == old.id else self.leader,
            pending_sync=pending_sync,
        )

    def with_subscribed_topics(self) -> "ClassicGroup":
        """Update the subscribed topics from the current members."""
        topics = self._subscribed_topics()
        return self if topics == self.subscribed_topics else self._replace(subscribed_topics=topics)

    def with_state(self, state: ClassicGroupState, wall_ms: int) -> "ClassicGroup":
        assert self.state in _PREVIOUS_STATES[state], f"group {self.id} can't go from {self.state} to {state}"
        return self._replace(state=state, previous_state=self.state, state_since_ms=wall_ms)

    def without_tickets(self, tickets: frozenset[Ticket]) -> "ClassicGroup":
        """Return the group without the pending JoinGroup and SyncGroup requests in `tickets`.

        Those requests have already received an error response. If none of the tickets matches, `self` is
        returned.
        """
        joining = _remove_tickets(self.joining, tickets)
        syncing = _remove_tickets(self.syncing, tickets)
        if joining is self.joining and syncing is self.syncing:
            return self
        return self._replace(joining=joining, syncing=syncing)

    def _subscribed_topics(self) -> frozenset[str] | None:
        if not self.uses_consumer_protocol:
            return None
        members = self.all_members()
        if members and self.protocol is None:
            return None

        subscribed: set[str] = set()
        for member in members:
            topics = topics_subscribed_to(member.metadata(self.protocol))
            if topics is None:
                return None
            subscribed.update(topics)
        return frozenset(subscribed)


def _remove_tickets(waiting: Tickets, tickets: frozenset[Ticket]) -> Tickets:
    for member_id, ticket in waiting.sorted_items():
        if ticket in tickets:
            waiting = waiting.remove(member_id)
    return waiting


def _names(member: Member) -> list[str]:
    return [name for name, _ in member.protocols]


def _count_supporters(
    supporters: PersistentMap[str, int], member: Member, by: int
) -> PersistentMap[str, int]:
    for name in dict.fromkeys(_names(member)):  # a member may list the same protocol twice
        count = supporters.get(name, 0) + by
        supporters = supporters.set(name, count) if count else supporters.remove(name)
    return supporters
