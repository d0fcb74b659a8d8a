"""Tests for LeaveGroup from members and administrators, for one or more members."""

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.leave import LeavingMember
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.types.classic import ClassicGroupState
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, beats, joins, leaves

GONE, UNKNOWN, FENCED = ErrorCode.NONE, ErrorCode.UNKNOWN_MEMBER_ID, ErrorCode.FENCED_INSTANCE_ID


def test_members_cannot_leave_an_unknown_group() -> None:
    assert Coordinator().ask(leaves("a", "b")) == (UNKNOWN, UNKNOWN)


def test_a_group_is_empty_after_its_last_member_has_left() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(leaves("a")) == (GONE,)
    group = coordinator.reload().group()
    assert (group.state, group.generation, group.leader) == (ClassicGroupState.EMPTY, 2, None)


def test_the_remaining_members_must_rejoin_after_a_member_leaves() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    coordinator.ask(leaves("a"))
    assert coordinator.ask(beats("b", 1)) is ErrorCode.REBALANCE_IN_PROGRESS
    response = coordinator.ask(joins("b"))
    assert (response.generation, response.leader) == (2, "b")


def test_a_leave_request_from_an_unknown_member_changes_nothing() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    assert coordinator.ask(leaves("ghost")) == (UNKNOWN,)
    assert coordinator.group().state is ClassicGroupState.STABLE


def test_waiting_requests_are_rejected_when_their_member_leaves() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    waiting = coordinator.submit(joins("a"))
    assert coordinator.ask(leaves("a")) == (GONE,)
    assert coordinator.responses[waiting] == Joined(UNKNOWN)


def test_a_rebalance_completes_when_the_last_missing_member_leaves() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b")
    waiting = coordinator.submit(joins("a"))
    coordinator.ask(leaves("b"))
    assert coordinator.responses[waiting].generation == 2


def test_the_initial_delay_is_not_shortened_when_a_member_leaves() -> None:
    coordinator = Coordinator()
    waiting = a_member(coordinator, "a")
    a_member(coordinator, "b")
    coordinator.ask(leaves("b"))
    assert waiting not in coordinator.responses


def test_a_group_is_empty_after_the_initial_delay_if_all_members_have_left() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a")
    coordinator.ask(leaves("a"))
    assert coordinator.group().state is ClassicGroupState.PREPARING_REBALANCE
    coordinator.advance(3_000)
    assert coordinator.group().state is ClassicGroupState.EMPTY


def test_a_pending_member_can_leave() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.ask(joins(fresh="b"))
    waiting = coordinator.submit(joins("a"))
    assert coordinator.ask(leaves("b")) == (GONE,)
    assert coordinator.responses[waiting].generation == 2


def test_an_administrator_removes_static_members_by_instance_id() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b", "c", instances={"a": "ia", "b": "ib"})
    asked = leaves(
        LeavingMember("", "ia"),
        LeavingMember("", "nobody"),
        LeavingMember("", None),
        LeavingMember("b", "ib"),
    )
    assert coordinator.ask(asked) == (GONE, UNKNOWN, UNKNOWN, GONE)
    assert [member.id for member in coordinator.group().all_members()] == ["c"]


def test_members_leave_even_if_others_in_the_request_are_fenced() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b", instances={"a": "ia", "b": "ib"})
    assert coordinator.ask(leaves(LeavingMember("ghost", "ia"), LeavingMember("b", "ib"))) == (FENCED, GONE)
    assert [member.id for member in coordinator.group().all_members()] == ["a"]


def test_members_that_leave_in_one_request_cause_one_rebalance() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b", "c")
    coordinator.ask(leaves("a", "b", "c"))
    assert (coordinator.group().generation, coordinator.group().state) == (2, ClassicGroupState.EMPTY)
