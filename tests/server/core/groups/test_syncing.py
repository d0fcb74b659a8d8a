"""Tests for SyncGroup from followers and the leader, and for a leader that never syncs."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Synced
from ottla.server.core.groups.types.classic import ClassicGroupState
from tests.server.core.groups.coordinator import AnyCommand, Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, beats, commits, joins, leaves, syncs


def a_generation(coordinator: Coordinator, *names: str) -> int:
    """Create a group whose members have joined but not synced. Return the generation."""
    for name in names:
        a_member(coordinator, name, session_ms=200_000)
    coordinator.advance(3_000 * (len(names) + 1))
    assert coordinator.group().state is ClassicGroupState.COMPLETING_REBALANCE
    return coordinator.group().generation


@pytest.mark.parametrize(
    ("ask", "error"),
    [
        (syncs("a", 1, group="nowhere"), ErrorCode.UNKNOWN_MEMBER_ID),
        (syncs("ghost", 1), ErrorCode.UNKNOWN_MEMBER_ID),
        (syncs("a", 0), ErrorCode.ILLEGAL_GENERATION),
        (syncs("a", 2), ErrorCode.ILLEGAL_GENERATION),
        (syncs("a", 1, protocol_type="connect"), ErrorCode.INCONSISTENT_GROUP_PROTOCOL),
        (syncs("a", 1, protocol="roundrobin"), ErrorCode.INCONSISTENT_GROUP_PROTOCOL),
        (syncs("a", 1, instance="unknown"), ErrorCode.UNKNOWN_MEMBER_ID),
    ],
    ids=["group", "member", "older", "newer", "type", "protocol", "instance"],
)
def test_only_a_member_of_the_current_generation_may_sync(ask: AnyCommand, error: ErrorCode) -> None:
    coordinator = Coordinator()
    a_generation(coordinator, "a")
    assert coordinator.ask(ask) == Synced(error)


def test_a_sync_in_an_empty_group_is_rejected() -> None:
    coordinator = Coordinator()
    coordinator.ask(commits())
    assert coordinator.ask(syncs("a", 0)) == Synced(ErrorCode.UNKNOWN_MEMBER_ID)


def test_old_clients_can_sync_without_naming_the_protocol() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a")
    response = coordinator.ask(syncs("a", generation, {"a": b"x"}, protocol_type=None, protocol=None))
    assert response == Synced(ErrorCode.NONE, "consumer", "range", b"x")


def test_a_sync_during_a_rebalance_is_rejected() -> None:
    coordinator = Coordinator()
    generation = a_stable_group(coordinator, "a")
    a_member(coordinator, "b")
    assert coordinator.ask(syncs("a", generation)) == Synced(ErrorCode.REBALANCE_IN_PROGRESS)


def test_a_member_that_syncs_after_the_leader_gets_its_assignment_immediately() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    coordinator.ask(syncs("a", generation, {"a": b"1", "b": b"2"}))
    assert coordinator.ask(syncs("b", generation)).assignment == b"2"


def test_omitted_members_get_an_empty_assignment_and_unknown_members_are_ignored() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    coordinator.ask(syncs("a", generation, {"a": b"1", "invented": b"3"}))
    assert coordinator.ask(syncs("b", generation)) == Synced(ErrorCode.NONE, "consumer", "range", b"")
    assert [member.id for member in coordinator.group().all_members()] == ["a", "b"]


def test_assignments_sent_by_a_follower_are_ignored() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    waiting = coordinator.submit(syncs("b", generation, {"b": b"everything"}))
    coordinator.ask(syncs("a", generation, {"b": b"little"}))
    assert coordinator.responses[waiting].assignment == b"little"


def test_a_second_assignment_from_the_leader_changes_nothing() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a")
    coordinator.ask(syncs("a", generation, {"a": b"first"}))
    assert coordinator.ask(syncs("a", generation, {"a": b"second"})).assignment == b"first"


def test_a_second_sync_request_from_a_member_replaces_the_first() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    first, second = coordinator.submit(syncs("b", generation)), coordinator.submit(syncs("b", generation))
    assert coordinator.responses[first] == Synced(ErrorCode.REBALANCE_IN_PROGRESS)
    coordinator.ask(syncs("a", generation, {"b": b"2"}))
    assert coordinator.responses[second].assignment == b"2"


def test_a_leader_that_never_syncs_is_removed_and_the_others_rebalance() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    waiting = coordinator.submit(syncs("b", generation))
    coordinator.advance(60_000)
    assert coordinator.responses[waiting] == Synced(ErrorCode.REBALANCE_IN_PROGRESS)
    response = coordinator.ask(joins("b"))
    assert (response.leader, response.generation) == ("b", generation + 1)
    assert coordinator.ask(beats("a", generation)) is ErrorCode.UNKNOWN_MEMBER_ID


def test_a_follower_that_never_syncs_is_removed_from_a_stable_group() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    coordinator.ask(syncs("a", generation, {"a": b"1", "b": b"2"}))
    coordinator.advance(60_000)
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    assert [member.id for member in coordinator.group().all_members()] == ["a"]


def test_members_are_not_removed_once_all_have_synced() -> None:
    coordinator = Coordinator()
    a_generation(coordinator, "a", "b")
    coordinator.submit(syncs("b", 1))
    coordinator.ask(syncs("a", 1, {}))
    coordinator.advance(60_000)
    assert coordinator.group().state is ClassicGroupState.STABLE
    assert coordinator.group().generation == 1


def test_a_waiting_sync_is_rejected_when_its_member_is_removed() -> None:
    coordinator = Coordinator()
    generation = a_generation(coordinator, "a", "b")
    waiting = coordinator.submit(syncs("b", generation))
    coordinator.ask(leaves("b"))
    assert coordinator.responses[waiting] == Synced(ErrorCode.UNKNOWN_MEMBER_ID)


def test_a_new_rebalance_discards_assignments_from_an_unfinished_one() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", session_ms=200_000)
    joined = a_member(coordinator, "b", session_ms=200_000)
    coordinator.submit(joins("a"))
    assert coordinator.responses[joined].generation == 2
    a_member(coordinator, "c", session_ms=200_000)
    assert [member.assignment for member in coordinator.group().all_members()] == [b"", b"", b""]
