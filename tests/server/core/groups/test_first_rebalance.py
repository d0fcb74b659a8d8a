"""Tests for a new group: member ids, the initial delay, and the first generation and assignment."""

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Joined, JoinedMember, Synced
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.types.classic import ClassicGroupState
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import (
    RANGE,
    a_member,
    a_stable_group,
    beats,
    commits,
    fetches,
    joins,
    subscription,
    syncs,
)


def test_a_consumer_can_join_sync_heartbeat_commit_and_fetch() -> None:
    coordinator = Coordinator()
    joined = a_member(coordinator, "m")
    assert joined not in coordinator.responses
    coordinator.advance(3_000)
    assert coordinator.responses[joined] == Joined(
        member_id="m",
        generation=1,
        protocol_type="consumer",
        protocol="range",
        leader="m",
        members=(JoinedMember("m", None, subscription("t")),),
    )
    synced = coordinator.ask(syncs("m", 1, {"m": b"mine"}))
    assert synced == Synced(ErrorCode.NONE, "consumer", "range", b"mine")
    assert coordinator.ask(beats("m", 1)) is ErrorCode.NONE
    assert coordinator.ask(commits(42, member_id="m", generation=1)) == (ErrorCode.NONE,)
    (fetched,) = coordinator.ask(fetches())
    assert (fetched.offset, fetched.leader_epoch) == (42, 5)


def test_an_old_client_becomes_a_member_with_its_first_request() -> None:
    coordinator = Coordinator()
    ticket = coordinator.submit(joins(version=3, fresh="old"))
    coordinator.advance(3_000)
    assert coordinator.responses[ticket].member_id == "old"


def test_the_initial_delay_is_extended_up_to_the_rebalance_timeout_while_members_join() -> None:
    coordinator = Coordinator()
    first = a_member(coordinator, "a", rebalance_ms=7_000)
    for at, name in enumerate("bcd"):
        coordinator.advance(2_000)
        a_member(coordinator, name, rebalance_ms=7_000)
        assert first not in coordinator.responses, f"after {2 * (at + 1)} seconds"
    coordinator.advance(999)
    assert first not in coordinator.responses
    coordinator.advance(3_000)
    assert coordinator.responses[first].generation == 1
    assert len(coordinator.responses[first].members) == 4


def test_the_first_generation_starts_immediately_if_there_is_no_initial_delay() -> None:
    coordinator = Coordinator(GroupsConfig(group_initial_rebalance_delay_ms=0))
    ticket = a_member(coordinator, "m")
    coordinator.advance(0)
    assert coordinator.responses[ticket].generation == 1


def test_followers_wait_for_the_leader_and_do_not_receive_the_member_list() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a")
    follower = a_member(coordinator, "b")
    coordinator.advance(6_000)
    assert coordinator.responses[follower].members == ()
    assert coordinator.responses[follower].leader == "a"
    waiting = coordinator.submit(syncs("b", 1))
    assert waiting not in coordinator.responses
    coordinator.submit(syncs("a", 1, {"b": b"yours"}))
    assert coordinator.responses[waiting].assignment == b"yours"
    assert coordinator.group().state is ClassicGroupState.STABLE


def test_a_reloaded_group_keeps_its_generation() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a", "b")
    other = coordinator.reload()
    assert other.group().state is ClassicGroupState.STABLE
    assert other.ask(beats("b", generation)) is ErrorCode.NONE
    assert other.ask(syncs("b", generation)).assignment == b"b"
    assert other.group().members["a"].protocols == RANGE
