"""The coordinator records why each rebalance happened."""

import pytest

from ottla.protocol.member_epochs import LEAVING
from ottla.server.core.groups.classic.leave import LeavingMember
from ottla.server.core.groups.list_groups import ListGroups
from tests.server.core.groups.consumers import heartbeat, join, with_topics
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_stable_group, leaves


@pytest.fixture
def coordinator() -> Coordinator:
    return Coordinator(image=with_topics(t=4, u=2))


def reason(coordinator: Coordinator) -> str:
    (group,) = coordinator.ask(ListGroups())
    return str(group.last_rebalance.reason)


def test_the_rebalance_reason_records_a_joining_member(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    assert reason(coordinator) == "Member a joins the consumer group using the consumer protocol."


def test_the_rebalance_reason_records_a_leaving_member(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.ask(join("b"))
    coordinator.ask(heartbeat("b", LEAVING))
    assert reason(coordinator) == "Member b left the consumer group."


def test_the_rebalance_reason_records_a_session_timeout(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.advance(45_000)
    assert reason(coordinator) == "Member a fenced from the group because the member session expired."


def test_the_rebalance_reason_records_a_subscription_change(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.ask(heartbeat("a", 2, topics=frozenset("u")))
    assert reason(coordinator) == "Member a updated its subscribed topics to: [u]."


def test_the_rebalance_reason_records_added_partitions(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.image = with_topics(t=5, u=2)
    coordinator.ask(heartbeat("a", 2))
    assert reason(coordinator) == "Topics of the group or their partitions have changed."


def test_the_rebalance_reason_records_a_joining_classic_member(coordinator: Coordinator) -> None:
    a_stable_group(coordinator, "a")
    assert reason(coordinator).startswith("Adding new member a")


def test_the_leave_reason_sent_by_a_classic_member_is_recorded(coordinator: Coordinator) -> None:
    a_stable_group(coordinator, "a", "b")
    coordinator.ask(leaves(LeavingMember("b", None, "consumer poll timeout has expired.")))
    assert reason(coordinator).endswith("(b) members. Client reason: consumer poll timeout has expired.")


def test_ten_rebalances_are_kept_and_long_reasons_are_truncated(coordinator: Coordinator) -> None:
    for number in range(12):
        coordinator.ask(join(f"{number}-" + "x" * 600))
    (group,) = coordinator.ask(ListGroups())
    earlier = [reason for _, reason in group.last_rebalance.earlier]
    assert [each.partition("-")[0] for each in earlier] == [f"Member {n}" for n in range(10, 1, -1)]
    assert {len(each) for each in earlier} == {500}
