"""Tests for `group.max.size`: which members may join, and which are removed when it is lowered."""

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.config import GroupsConfig
from ottla.server.core.groups.types.classic import ClassicGroupState, Protocol
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import RANGE, a_member, a_stable_group, joins

FULL = ErrorCode.GROUP_MAX_SIZE_REACHED
OTHER = (Protocol("range", b"other"),)


def of_two() -> Coordinator:
    return Coordinator(GroupsConfig(group_max_size=2))


def test_a_full_group_rejects_new_members() -> None:
    coordinator = of_two()
    a_stable_group(coordinator, "a", "b")
    assert coordinator.ask(joins(fresh="c")) == Joined(FULL)
    assert coordinator.ask(joins(fresh="c", instance="ic")) == Joined(FULL)
    assert coordinator.group().state is ClassicGroupState.STABLE


def test_members_of_a_full_group_can_rejoin() -> None:
    coordinator = of_two()
    a_stable_group(coordinator, "a", "b")
    coordinator.submit(joins("b", protocols=OTHER))
    assert coordinator.ask(joins("a")).generation == 2


def test_a_pending_member_is_rejected_if_the_group_fills_up_first() -> None:
    coordinator = of_two()
    for name in "abc":
        assert coordinator.ask(joins(fresh=name)).error is ErrorCode.MEMBER_ID_REQUIRED
    first = [coordinator.submit(joins(name)) for name in "ab"]
    assert coordinator.ask(joins("c")) == Joined(FULL)
    coordinator.advance(6_000)
    assert [coordinator.responses[ticket].generation for ticket in first] == [1, 1]


def test_a_full_group_rejects_a_static_member_without_a_member_id() -> None:
    coordinator = of_two()
    generation = a_stable_group(coordinator, "a", "b", instances={"b": "ib"})
    # As in Kafka, which checks the size before it looks up the instance.
    assert coordinator.ask(joins(fresh="b2", instance="ib")) == Joined(FULL)
    assert coordinator.ask(joins("b", instance="ib")).generation == generation


def test_a_loaded_group_above_the_limit_rebalances_and_evicts_the_last_member() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a", "b", "c")
    other = coordinator.reload(GroupsConfig(group_max_size=2))
    assert other.group().state is ClassicGroupState.PREPARING_REBALANCE
    tickets = [other.submit(joins(name)) for name in "ab"]
    assert other.ask(joins("c")) == Joined(FULL)
    other.advance(60_000)
    assert [other.responses[ticket].generation for ticket in tickets] == [2, 2]
    assert [member.id for member in other.group().all_members()] == ["a", "b"]


def test_rejected_members_do_not_count_towards_the_limit() -> None:
    coordinator = of_two()
    a_member(coordinator, "a")
    a_member(coordinator, "b")
    coordinator.ask(joins(fresh="c", protocols=RANGE))
    coordinator.advance(6_000)
    assert len(coordinator.group().members) == 2
