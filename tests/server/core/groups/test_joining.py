"""Tests for JoinGroup from unknown, new and existing members in every group state."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.types.classic import ClassicGroupState, Protocol
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import (
    RANGE,
    a_member,
    a_stable_group,
    beats,
    commits,
    joins,
    subscription,
    sync_all,
    syncs,
)

OTHER = (Protocol("range", subscription("other")),)


def test_a_join_with_a_member_id_does_not_create_a_group() -> None:
    coordinator = Coordinator()
    assert coordinator.ask(joins("ghost")) == Joined(ErrorCode.UNKNOWN_MEMBER_ID, "ghost")
    assert "g" not in coordinator.state.groups


def test_an_unknown_member_id_cannot_join_a_group() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(joins("ghost")) == Joined(ErrorCode.UNKNOWN_MEMBER_ID, "ghost")


def test_joining_an_empty_group_with_an_unknown_member_id_fails() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits())
    assert coordinator.ask(joins("ghost")).error is ErrorCode.UNKNOWN_MEMBER_ID


@pytest.mark.parametrize(
    ("protocol_type", "protocols"), [("", RANGE), ("consumer", ()), ("", ())], ids=["type", "list", "both"]
)
def test_the_first_member_must_have_a_protocol(protocol_type: str, protocols: tuple[Protocol, ...]) -> None:
    coordinator = Coordinator()
    response = coordinator.ask(joins(protocol_type=protocol_type, protocols=protocols))
    assert response == Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert "g" in coordinator.state.groups, "Kafka creates the group, too"


@pytest.mark.parametrize(
    ("protocol_type", "protocols"),
    [("connect", RANGE), ("consumer", (Protocol("sticky", b""),))],
    ids=["type", "protocol"],
)
def test_a_member_without_a_common_protocol_cannot_join(
    protocol_type: str, protocols: tuple[Protocol, ...]
) -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    response = coordinator.ask(joins(protocol_type=protocol_type, protocols=protocols))
    assert response == Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)


def test_an_inconsistent_protocol_error_includes_the_member_id() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    response = coordinator.ask(joins("a", protocols=(Protocol("sticky", b""),)))
    assert response == Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL, "a")


def test_a_group_with_only_a_pending_member_is_empty() -> None:
    coordinator = Coordinator()
    coordinator.ask(joins(fresh="a"))
    assert coordinator.ask(beats("a", 0)) is ErrorCode.UNKNOWN_MEMBER_ID
    assert coordinator.group().state is ClassicGroupState.EMPTY


def test_a_pending_member_cannot_become_static() -> None:
    coordinator = Coordinator()
    coordinator.ask(joins(fresh="a"))
    assert coordinator.ask(joins("a", instance="i")).error is ErrorCode.UNKNOWN_SERVER_ERROR


def test_a_pending_member_that_does_not_join_is_removed() -> None:
    coordinator = Coordinator()
    coordinator.ask(joins(fresh="a", session_ms=10_000))
    coordinator.advance(10_000)
    assert coordinator.ask(joins("a")).error is ErrorCode.UNKNOWN_MEMBER_ID


def test_a_rebalance_waits_for_pending_members_up_to_their_session_timeout() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(joins(fresh="late", session_ms=10_000))
    rejoined = coordinator.submit(joins("a"))
    assert rejoined not in coordinator.responses
    coordinator.advance(10_000)
    assert coordinator.responses[rejoined].generation == 2


def test_a_rebalance_completes_when_the_last_pending_member_joins() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(joins(fresh="late"))
    rejoined = coordinator.submit(joins("a"))
    joined = coordinator.submit(joins("late"))
    assert coordinator.responses[rejoined].generation == coordinator.responses[joined].generation == 2


def test_a_stable_group_rebalances_for_a_new_member() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a")
    a_member(coordinator, "b")
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    assert coordinator.ask(beats("a", generation)) is ErrorCode.REBALANCE_IN_PROGRESS


def test_a_stable_group_rebalances_when_its_leader_rejoins() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(joins("a")).generation == 2


def test_a_follower_that_rejoins_unchanged_receives_the_current_generation() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a", "b")
    response = coordinator.ask(joins("b"))
    assert (response.generation, response.leader, response.members) == (generation, "a", ())
    assert coordinator.group().state is ClassicGroupState.STABLE


def test_a_changed_subscription_triggers_a_rebalance() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a", "b")
    waiting = coordinator.submit(joins("b", protocols=OTHER))
    assert coordinator.ask(beats("a", generation)) is ErrorCode.REBALANCE_IN_PROGRESS
    leader = coordinator.submit(joins("a"))
    assert coordinator.responses[waiting].generation == generation + 1
    metadata = {member.id: member.metadata for member in coordinator.responses[leader].members}
    assert metadata["b"] == subscription("other")


def test_a_member_that_rejoins_before_the_assignment_receives_the_same_response() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a")
    a_member(coordinator, "b")
    coordinator.advance(6_000)
    leader, follower = coordinator.ask(joins("a")), coordinator.ask(joins("b"))
    assert [member.id for member in leader.members] == ["a", "b"]
    assert follower.members == ()
    assert leader.generation == follower.generation == 1


def test_a_changed_subscription_before_the_assignment_starts_another_rebalance() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a")
    a_member(coordinator, "b")
    coordinator.advance(6_000)
    syncing = coordinator.submit(syncs("b", 1))
    coordinator.submit(joins("a", protocols=OTHER))
    assert coordinator.responses[syncing] == Synced(ErrorCode.REBALANCE_IN_PROGRESS)
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE


def test_a_second_join_request_from_a_member_replaces_the_first() -> None:
    coordinator = Coordinator()
    first = a_member(coordinator, "a")
    second = coordinator.submit(joins("a"))
    assert coordinator.responses[first] == Joined(ErrorCode.REBALANCE_IN_PROGRESS, "a")
    coordinator.advance(3_000)
    assert coordinator.responses[second].generation == 1


def test_a_new_member_whose_request_waits_too_long_is_removed() -> None:
    coordinator = Coordinator(GroupsConfig(group_initial_rebalance_delay_ms=1_000_000))
    joined = a_member(coordinator, "a", rebalance_ms=2_000_000)
    coordinator.advance(coordinator.config.new_member_join_timeout_ms)
    assert coordinator.responses[joined] == Joined(ErrorCode.UNKNOWN_MEMBER_ID)
    assert coordinator.group().state is ClassicGroupState.EMPTY


def test_the_group_uses_the_longest_rebalance_timeout_among_its_members() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a", rebalance_ms=20_000, session_ms=100_000)
    a_member(coordinator, "b", rebalance_ms=40_000, session_ms=100_000)
    coordinator.advance(6_000)
    sync_all(coordinator, "a", "b")
    joined = a_member(coordinator, "c", rebalance_ms=10_000)
    coordinator.advance(39_999)
    assert joined not in coordinator.responses
    coordinator.advance(1)
    assert [member.id for member in coordinator.responses[joined].members] == ["c"]


def test_members_that_do_not_rejoin_in_time_are_removed() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a", "b", session_ms=100_000)
    joined = coordinator.submit(joins("b", protocols=OTHER))
    coordinator.advance(60_000)
    response = coordinator.responses[joined]
    assert (response.leader, response.generation) == ("b", generation + 1)
    assert coordinator.ask(beats("a", generation)) is ErrorCode.UNKNOWN_MEMBER_ID
