"""Tests for ListGroups and DescribeGroups."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.describe_group import DescribedGroup, DescribedMember, DescribeGroup
from ottla.server.core.groups.list_groups import GroupFilter, ListedGroup, ListGroups
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, commits, joins, subscription


def some_groups() -> Coordinator:
    coordinator = Coordinator()
    coordinator.ask(commits(group="simple"))
    a_stable_group(coordinator, "a", group="stable", session_ms=100_000)
    a_member(coordinator, "b", group="completing")
    coordinator.advance(3_000)
    a_member(coordinator, "c", group="preparing", protocol_type="connect")
    return coordinator


def listed(
    coordinator: Coordinator, states: set[str] | None = None, types: set[str] | None = None
) -> list[str]:
    wanted = GroupFilter(states or (), types or ())
    return [group.id for group in coordinator.ask(ListGroups()) if wanted.matches(group)]


def described(coordinator: Coordinator, group: str) -> object:
    return coordinator.ask(DescribeGroup(group))


def test_later_commands_do_not_change_a_returned_listing() -> None:
    coordinator = some_groups()
    groups = coordinator.ask(ListGroups())
    coordinator.ask(commits(group="later"))
    assert "later" not in [group.id for group in groups]


def test_groups_are_listed_with_their_state_and_group_and_protocol_types() -> None:
    listed = some_groups().ask(ListGroups())
    assert tuple(group._replace(last_rebalance=None) for group in listed) == (
        ListedGroup("completing", "consumer", "CompletingRebalance", "classic"),
        ListedGroup("preparing", "connect", "PreparingRebalance", "classic"),
        ListedGroup("simple", "", "Empty", "classic"),
        ListedGroup("stable", "consumer", "Stable", "classic"),
    )


@pytest.mark.parametrize(
    ("states", "found"),
    [
        ({"Stable"}, ["stable"]),
        ({"sTABLE", " empty "}, ["simple", "stable"]),
        ({"completingrebalance"}, ["completing"]),
        ({"Dead"}, []),
        ({"Nonsense"}, []),
    ],
)
def test_state_filters_ignore_case(states: set[str], found: list[str]) -> None:
    assert listed(some_groups(), states) == found


@pytest.mark.parametrize(("types", "count"), [({"Classic"}, 4), ({"consumer"}, 0), ({"nonsense"}, 0)])
def test_type_filters_ignore_case(types: set[str], count: int) -> None:
    assert len(listed(some_groups(), types=types)) == count


def test_a_group_must_match_both_filters_to_be_listed() -> None:
    assert listed(some_groups(), {"stable"}, {"classic", "share"}) == ["stable"]
    assert listed(some_groups(), {"stable"}, {"share"}) == []


def test_a_stable_group_is_described_with_subscriptions_and_assignments() -> None:
    member = DescribedMember("a", None, "client", "/127.0.0.1", subscription("t"), b"a")
    expected = DescribedGroup("stable", "Stable", "consumer", "range", (member,))
    assert described(some_groups(), "stable") == expected


def test_a_group_that_is_not_stable_is_described_without_protocol_and_subscriptions() -> None:
    member = DescribedMember("b", None, "client", "/127.0.0.1", b"", b"")
    expected = DescribedGroup("completing", "CompletingRebalance", "consumer", "", (member,))
    assert described(some_groups(), "completing") == expected


def test_a_simple_group_is_described_as_empty() -> None:
    assert described(some_groups(), "simple") == DescribedGroup("simple", "Empty", "", "", ())


def test_describing_an_unknown_group_fails() -> None:
    refusal = CommandRefused(ErrorCode.GROUP_ID_NOT_FOUND, "Group nowhere not found.")
    assert described(some_groups(), "nowhere") == refusal


def test_a_static_member_is_described_with_its_instance_id() -> None:
    coordinator = Coordinator()
    coordinator.submit(joins(fresh="a", instance="ia"))
    response = described(coordinator, "g")
    assert isinstance(response, DescribedGroup)
    assert response.members[0].instance_id == "ia"
