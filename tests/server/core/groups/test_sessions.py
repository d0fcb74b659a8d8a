"""Tests for heartbeats and session expiry in every group state."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Synced
from ottla.server.core.groups.types.classic import ClassicGroupState
from tests.server.core.groups.coordinator import AnyCommand, Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, beats, commits, joins, syncs


@pytest.mark.parametrize(
    ("ask", "error"),
    [
        (beats("a", 1), ErrorCode.NONE),
        (beats("a", 1, group="nowhere"), ErrorCode.UNKNOWN_MEMBER_ID),
        (beats("ghost", 1), ErrorCode.UNKNOWN_MEMBER_ID),
        (beats("a", 0), ErrorCode.ILLEGAL_GENERATION),
        (beats("a", 2), ErrorCode.ILLEGAL_GENERATION),
        (beats("a", 1, instance="i"), ErrorCode.UNKNOWN_MEMBER_ID),
    ],
    ids=["member", "group", "stranger", "older", "newer", "instance"],
)
def test_only_heartbeats_for_the_current_generation_are_accepted(ask: AnyCommand, error: ErrorCode) -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(ask) is error


def test_a_heartbeat_to_an_empty_group_fails_with_unknown_member_id() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits())
    assert coordinator.ask(beats("a", 0)) is ErrorCode.UNKNOWN_MEMBER_ID


def test_heartbeats_keep_a_session_alive() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    for _ in range(5):
        coordinator.advance(9_999)
        assert coordinator.ask(beats("a", 1)) is ErrorCode.NONE


def test_commits_keep_a_session_alive() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    for _ in range(5):
        coordinator.advance(9_999)
        assert coordinator.ask(commits(member_id="a", generation=1)) == (ErrorCode.NONE,)


def test_a_member_without_heartbeats_is_removed_and_the_others_rebalance() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    coordinator.advance(9_999)
    coordinator.ask(beats("a", 1))
    coordinator.advance(1)
    assert coordinator.ask(beats("b", 1)) is ErrorCode.UNKNOWN_MEMBER_ID
    assert coordinator.ask(beats("a", 1)) is ErrorCode.REBALANCE_IN_PROGRESS


def test_a_group_is_written_as_empty_after_its_last_session_has_expired() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.advance(10_000)
    assert coordinator.group().state is ClassicGroupState.EMPTY
    reloaded = coordinator.reload().group()
    assert (reloaded.state, reloaded.generation, reloaded.protocol) == (ClassicGroupState.EMPTY, 2, None)
    assert reloaded.protocol_type == "consumer"


def test_heartbeats_are_accepted_before_the_assignment() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a")
    coordinator.advance(3_000)
    for _ in range(3):
        coordinator.advance(9_000)
        assert coordinator.ask(beats("a", 1)) is ErrorCode.NONE


def test_a_member_waiting_for_others_to_join_does_not_need_to_heartbeat() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "slow", session_ms=50_000)
    waiting = coordinator.submit(joins("a", session_ms=10_000))
    coordinator.advance(40_000)
    assert waiting not in coordinator.responses
    assert "a" in coordinator.group().members


def test_a_member_waiting_for_its_assignment_does_not_need_to_heartbeat() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a", session_ms=50_000)
    a_member(coordinator, "b", session_ms=10_000)
    coordinator.advance(6_000)
    waiting = coordinator.submit(syncs("b", 1))
    coordinator.advance(40_000)
    coordinator.ask(syncs("a", 1, {"b": b"2"}))
    assert coordinator.responses[waiting].assignment == b"2"
    coordinator.advance(9_999)
    assert "b" in coordinator.group().members, "its session started with the response"
    coordinator.advance(1)
    assert "b" not in coordinator.group().members


def test_a_member_without_heartbeats_is_removed_during_a_rebalance() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    joined = a_member(coordinator, "c")
    coordinator.ask(beats("a", 1))
    coordinator.advance(10_000)
    assert coordinator.responses[joined].members[0].id == "c"
    assert len(coordinator.responses[joined].members) == 1


def test_a_follower_that_fails_before_the_assignment_causes_another_rebalance() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a", session_ms=50_000)
    a_member(coordinator, "b", session_ms=50_000)
    a_member(coordinator, "c", session_ms=10_000)
    coordinator.advance(9_000)
    waiting = coordinator.submit(syncs("b", 1))
    coordinator.advance(10_000)
    assert coordinator.responses[waiting] == Synced(ErrorCode.REBALANCE_IN_PROGRESS)
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE


def test_a_member_can_change_its_session_timeout_by_rejoining() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(joins("a", session_ms=30_000))
    coordinator.advance(29_999)
    assert coordinator.ask(beats("a", 2)) is ErrorCode.NONE


def test_member_sessions_restart_after_loading() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    other = coordinator.reload()
    other.advance(9_999)
    assert other.ask(beats("a", 1)) is ErrorCode.NONE
    other.advance(1)
    assert [member.id for member in other.group().all_members()] == ["a"]
