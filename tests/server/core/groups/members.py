"""Builds client commands, with defaults for the values that most tests don't care about."""

from struct import pack
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.groups.classic.heartbeat import Heartbeat
from ottla.server.core.groups.classic.join import JoinGroup
from ottla.server.core.groups.classic.leave import LeaveGroup, LeavingMember
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.classic.sync import SyncGroup
from ottla.server.core.groups.offsets.commit import CommitOffsets, OffsetToCommit
from ottla.server.core.groups.offsets.fetch import FetchOffsets, RequestedOffset
from ottla.server.core.groups.types.classic import Protocol
from tests.server.core.groups.coordinator import Coordinator

SESSION_MS, REBALANCE_MS = 10_000, 60_000
TOPIC_ID = bytes(15) + b"\x07"


def subscription(*topics: str) -> bytes:
    """Version 0 of the consumer protocol, without user data."""
    named = b"".join(pack(">h", len(topic)) + topic.encode() for topic in topics)
    return pack(">hi", 0, len(topics)) + named + pack(">i", -1)


RANGE = (Protocol("range", subscription("t")),)


def joins(
    member_id: str = "",
    *,
    fresh: str = "m",
    instance: str | None = None,
    protocols: tuple[Protocol, ...] = RANGE,
    version: int = 9,
    group: str = "g",
    session_ms: int = SESSION_MS,
    rebalance_ms: int = REBALANCE_MS,
    protocol_type: str = "consumer",
) -> JoinGroup:
    return JoinGroup(
        group_id=group,
        member_id=member_id,
        instance_id=instance,
        new_member_id=fresh,
        client_id="client",
        client_host="/127.0.0.1",
        session_timeout_ms=session_ms,
        rebalance_timeout_ms=rebalance_ms,
        protocol_type=protocol_type,
        protocols=protocols,
        requires_known_member_id=version >= 4,
        supports_skipping_assignment=version >= 9,
    )


def syncs(
    member_id: str,
    generation: int,
    assignments: dict[str, bytes] | None = None,
    *,
    instance: str | None = None,
    protocol_type: str | None = "consumer",
    protocol: str | None = "range",
    group: str = "g",
) -> SyncGroup:
    return SyncGroup(
        group,
        generation,
        member_id,
        instance,
        protocol_type,
        protocol,
        tuple((assignments or {}).items()),
    )


def beats(member_id: str, generation: int, *, instance: str | None = None, group: str = "g") -> Heartbeat:
    return Heartbeat(group, generation, member_id, instance)


def leaves(*members: str | LeavingMember, group: str = "g") -> LeaveGroup:
    leaving = tuple(
        each if isinstance(each, LeavingMember) else LeavingMember(each, None) for each in members
    )
    return LeaveGroup(group, leaving)


def commits(
    offset: int = 1,
    *,
    member_id: str = "",
    generation: int = -1,
    instance: str | None = None,
    topic: str = "t",
    partition: int = 0,
    metadata: str | None = "",
    retention_ms: int = -1,
    version: int = 10,
    group: str = "g",
    topic_id: bytes = TOPIC_ID,
) -> CommitOffsets:
    requested = (OffsetToCommit(topic, topic_id, partition, offset, 5, metadata),)
    return CommitOffsets(group, generation, member_id, instance, retention_ms, requested, version)


def fetches(
    *requested: tuple[str, int],
    group: str = "g",
    every: bool = False,
    stable: bool = False,
    member_id: str | None = None,
    member_epoch: int = -1,
    topic_id: bytes = TOPIC_ID,
) -> FetchOffsets:
    asked = tuple(RequestedOffset(topic, topic_id, index) for topic, index in requested or [("t", 0)])
    return FetchOffsets(group, member_id, member_epoch, None if every else asked, stable)


def a_member(coordinator: Coordinator, name: str, **options: Any) -> Ticket:
    """Let a dynamic member join with its id. Return the ticket of its request, which waits."""
    response = coordinator.ask(joins(fresh=name, **options))
    assert response == Joined(ErrorCode.MEMBER_ID_REQUIRED, member_id=name)
    return coordinator.submit(joins(name, **options))


def a_stable_group(
    coordinator: Coordinator, *names: str, instances: dict[str, str] | None = None, **options: Any
) -> int:
    """Create a stable group and return its generation. The assignment of each member is its name."""
    for name in names:
        instance = (instances or {}).get(name)
        if instance is None:
            a_member(coordinator, name, **options)
        else:
            coordinator.submit(joins(fresh=name, instance=instance, **options))
    coordinator.advance(coordinator.config.group_initial_rebalance_delay_ms * (len(names) + 1))
    return sync_all(coordinator, *names, group=options.get("group", "g"))


def sync_all(coordinator: Coordinator, *names: str, group: str = "g") -> int:
    """Let all members sync, the leader last. Return the generation."""
    generation, leader = coordinator.group(group).generation, coordinator.group(group).leader
    assert leader is not None
    tickets = {
        name: coordinator.submit(syncs(name, generation, group=group)) for name in names if name != leader
    }
    assignments = {name: name.encode() for name in names}
    tickets[leader] = coordinator.submit(syncs(leader, generation, assignments, group=group))
    for name, ticket in tickets.items():
        assert coordinator.responses[ticket] == Synced(ErrorCode.NONE, "consumer", "range", name.encode())
    return generation
