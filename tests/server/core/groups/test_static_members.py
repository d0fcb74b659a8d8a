"""Static members (KIP-345) restart without a rebalance and fence their previous member id."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.leave import LeavingMember
from ottla.server.core.groups.classic.responses import Joined, Synced
from ottla.server.core.groups.types.classic import ClassicGroupState, Protocol
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.coordinator import FAILED, AnyCommand, Coordinator
from tests.server.core.groups.members import (
    a_member,
    a_stable_group,
    beats,
    commits,
    joins,
    leaves,
    subscription,
    syncs,
)

BOTH = (Protocol("range", subscription("t")), Protocol("roundrobin", subscription("t")))
INSTANCES = {"a": "ia", "b": "ib"}


def two_static(coordinator: Coordinator, **options: object) -> int:
    """Create a stable group with the static leader `a` and the static follower `b`."""
    generation = a_stable_group(coordinator, "a", "b", instances=INSTANCES, **options)
    assert coordinator.group().leader == "a"
    return generation


def test_a_static_member_joins_with_one_request() -> None:
    coordinator = Coordinator()
    ticket = coordinator.submit(joins(fresh="a", instance="ia"))
    coordinator.advance(3_000)
    response = coordinator.responses[ticket]
    assert (response.member_id, response.members[0].instance_id) == ("a", "ia")


def test_a_static_follower_that_restarts_keeps_its_assignment() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    response = coordinator.ask(joins(fresh="b2", instance="ib"))
    assert response == Joined(
        member_id="b2", generation=generation, protocol_type="consumer", protocol="range", leader="a"
    )
    assert coordinator.group().state is ClassicGroupState.STABLE
    assert coordinator.ask(syncs("b2", generation, instance="ib")).assignment == b"b"


def test_a_static_leader_that_restarts_skips_the_assignment() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    response = coordinator.ask(joins(fresh="a2", instance="ia"))
    assert (response.generation, response.leader, response.skip_assignment) == (generation, "a2", True)
    assert [member.id for member in response.members] == ["a2", "b"]


def test_an_old_client_that_restarts_as_leader_receives_a_follower_response() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    response = coordinator.ask(joins(fresh="a2", instance="ia", version=8))
    assert (response.generation, response.leader, response.skip_assignment) == (generation, "a", False)
    assert response.members == ()
    assert coordinator.group().leader == "a2"


def test_the_new_id_of_a_static_member_is_persisted() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    coordinator.ask(joins(fresh="b2", instance="ib"))
    other = coordinator.reload()
    assert other.ask(beats("b2", generation, instance="ib")) is ErrorCode.NONE
    assert other.ask(beats("b", generation, instance="ib")) is ErrorCode.FENCED_INSTANCE_ID


def test_the_old_id_is_kept_if_the_new_id_cannot_be_persisted() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    (ticket,) = coordinator.submit_batch([joins(fresh="b2", instance="ib")], fails=True)
    assert coordinator.responses[ticket] == FAILED
    assert coordinator.ask(beats("b", generation, instance="ib")) is ErrorCode.NONE


def test_a_preference_change_that_keeps_the_protocol_does_not_trigger_a_rebalance() -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    changed = (Protocol("range", subscription("more")),)
    assert coordinator.ask(joins(fresh="b2", instance="ib", protocols=changed)).error is ErrorCode.NONE
    assert coordinator.group().state is ClassicGroupState.STABLE


def test_the_group_rebalances_if_a_restarted_static_member_changes_the_protocol() -> None:
    coordinator = Coordinator()
    two_static(coordinator, protocols=BOTH)
    waiting = coordinator.submit(joins(fresh="b2", instance="ib", protocols=BOTH[1:]))
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    coordinator.submit(joins("a", instance="ia", protocols=BOTH))
    assert coordinator.responses[waiting].protocol == "roundrobin"


def test_a_static_member_that_rejoins_unchanged_does_not_trigger_a_rebalance() -> None:
    coordinator = Coordinator()
    generation = two_static(coordinator)
    assert coordinator.ask(joins("b", instance="ib")).generation == generation


@pytest.mark.parametrize(
    ("ask", "refusal"),
    [
        (joins("b", instance="ia"), Joined(ErrorCode.FENCED_INSTANCE_ID, "b")),
        (joins("b", instance="unknown"), Joined(ErrorCode.UNKNOWN_MEMBER_ID, "b")),
        (syncs("b", 1, instance="ia"), Synced(ErrorCode.FENCED_INSTANCE_ID)),
        (beats("b", 1, instance="ia"), ErrorCode.FENCED_INSTANCE_ID),
        (leaves(LeavingMember("b", "ia")), (ErrorCode.FENCED_INSTANCE_ID,)),
        (commits(member_id="b", generation=1, instance="ia"), CommandRefused(ErrorCode.FENCED_INSTANCE_ID)),
        (
            commits(member_id="b", generation=1, instance="unknown"),
            CommandRefused(ErrorCode.UNKNOWN_MEMBER_ID),
        ),
    ],
    ids=["join", "join-unknown", "sync", "heartbeat", "leave", "commit", "commit-unknown"],
)
def test_a_request_with_the_wrong_member_id_for_an_instance_is_fenced(
    ask: AnyCommand, refusal: object
) -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    assert coordinator.ask(ask) == refusal


def test_a_restarted_static_member_fences_its_old_join_request() -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    waiting = coordinator.submit(joins("a", instance="ia"))
    again = coordinator.submit(joins(fresh="a2", instance="ia"))
    assert coordinator.responses[waiting] == Joined(ErrorCode.FENCED_INSTANCE_ID, "a")
    coordinator.submit(joins("b", instance="ib"))
    assert coordinator.responses[again].generation == 2


def test_a_restarted_static_member_fences_its_old_sync_request_and_starts_a_rebalance() -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    coordinator.submit(joins("a", instance="ia"))
    coordinator.submit(joins("b", instance="ib"))
    waiting = coordinator.submit(syncs("b", 2, instance="ib"))
    again = coordinator.submit(joins(fresh="b2", instance="ib"))
    assert coordinator.responses[waiting] == Synced(ErrorCode.FENCED_INSTANCE_ID)
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    assert again not in coordinator.responses


def test_a_stopped_static_member_stays_until_its_session_expires() -> None:
    coordinator = Coordinator()
    two_static(coordinator, session_ms=100_000)
    joined = a_member(coordinator, "c", session_ms=100_000)
    coordinator.submit(joins("b", instance="ib", session_ms=100_000))
    coordinator.advance(60_000)
    response = coordinator.responses[joined]
    assert coordinator.group().leader == "b"
    assert response.generation == 2
    assert sorted(member.id for member in coordinator.group().all_members()) == ["a", "b", "c"]
    coordinator.advance(100_000)
    assert "a" not in coordinator.group().members


def test_a_rebalance_continues_while_all_static_members_are_stopped() -> None:
    coordinator = Coordinator()
    two_static(coordinator, session_ms=200_000)
    dynamic = a_member(coordinator, "c")
    coordinator.ask(leaves("c"))
    assert coordinator.responses[dynamic].error is ErrorCode.UNKNOWN_MEMBER_ID
    coordinator.advance(130_000)
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    assert any("no members rejoined" in fact for fact in coordinator.log_lines)
    coordinator.advance(70_000)
    assert coordinator.group().state is ClassicGroupState.EMPTY


def test_a_static_member_gets_a_new_id_with_each_restart() -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    ids = [coordinator.ask(joins(fresh=f"b{n}", instance="ib")).member_id for n in range(3)]
    assert ids == ["b0", "b1", "b2"]


def test_a_static_member_outlives_its_closed_client_until_the_session_expires() -> None:
    coordinator = Coordinator()
    two_static(coordinator)
    coordinator.advance(9_999)
    coordinator.ask(beats("a", 1, instance="ia"))
    coordinator.advance(1)
    assert "b" not in coordinator.group().members


def test_a_static_member_that_restarts_before_its_sync_must_still_sync() -> None:
    coordinator = Coordinator()
    two_static(coordinator, session_ms=200_000)
    coordinator.submit(joins("a", instance="ia", session_ms=200_000))
    coordinator.submit(joins("b", instance="ib", session_ms=200_000))
    coordinator.ask(syncs("a", 2, {"b": b"2"}, instance="ia"))
    coordinator.ask(joins(fresh="b2", instance="ib", session_ms=200_000))
    assert coordinator.ask(syncs("b2", 2, instance="ib")).assignment == b"2"
    coordinator.advance(60_000)
    assert coordinator.group().generation == 2, "no member was removed"
