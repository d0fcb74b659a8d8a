"""Tests for regex subscriptions, which the coordinator resolves to topics (KIP-848)."""

from dataclasses import replace

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.groups.offsets.delete import DeleteOffsets
from tests.server.core.groups.consumers import (
    Members,
    consumer_group,
    heartbeat,
    join,
    partitions,
    with_topics,
)
from tests.server.core.groups.coordinator import Coordinator


@pytest.fixture
def coordinator() -> Coordinator:
    return Coordinator(image=with_topics(orders=1, payments=1, secret=1))


@pytest.fixture
def members(coordinator: Coordinator) -> Members:
    return Members(coordinator)


def test_a_regex_must_match_the_whole_topic_name(members: Members) -> None:
    members.join("a", topics=None, expression="or|pay.*")
    assert members.settle() == {"a": partitions("payments", 0)}


def test_topic_names_and_a_regex_can_be_combined(members: Members) -> None:
    members.join("a", "orders", expression="pay.*")
    assert members.settle() == {"a": partitions("orders", 0) | partitions("payments", 0)}


def test_a_regex_matches_only_topics_that_the_client_may_describe(members: Members) -> None:
    members.join("a", topics=None, expression=".*", authorize=lambda operation, topic: topic.name != "secret")
    assert members.settle() == {"a": partitions("orders", 0) | partitions("payments", 0)}


def test_new_topics_are_found_after_ten_seconds(coordinator: Coordinator, members: Members) -> None:
    members.join("a", topics=None, expression="orders.*")
    coordinator.image = with_topics(coordinator.image, orders2=1)
    coordinator.advance(9_000)
    members.beat("a")
    assert consumer_group(coordinator).subscribed_topics() == {"orders"}
    coordinator.advance(2_000)
    assert members.settle() == {"a": partitions("orders", 0) | partitions("orders2", 0)}


def test_a_member_can_replace_its_regex(coordinator: Coordinator, members: Members) -> None:
    members.join("a", topics=None, expression="orders")
    members.beat("a", expression="payments")
    assert members.settle() == {"a": partitions("payments", 0)}
    assert [name for name, _ in consumer_group(coordinator).expressions.sorted_items()] == ["payments"]
    members.leave("a")
    assert len(consumer_group(coordinator).expressions) == 0


def test_an_invalid_regex_is_rejected(coordinator: Coordinator) -> None:
    response = coordinator.ask(join("a", topics=None, expression="("))
    assert response.error is ErrorCode.INVALID_REGULAR_EXPRESSION
    assert "g" not in coordinator.state.groups


def test_a_regex_prone_to_catastrophic_backtracking_does_not_block_the_coordinator(
    coordinator: Coordinator,
) -> None:
    coordinator.image = with_topics(**{"a" * 200: 1})
    assert coordinator.ask(join("a", topics=None, expression="(a*)*b")).assignment == frozenset()


def test_offsets_of_matching_topics_cannot_be_deleted(coordinator: Coordinator) -> None:
    coordinator.ask(join("a", topics=None, expression="orders"))
    assert coordinator.ask(heartbeat("a", 2)).assignment is None
    response = coordinator.ask(DeleteOffsets("g", (("orders", 0), ("payments", 0))))
    assert response == (ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.NONE)


def test_regexes_are_resolved_again_after_the_refresh_interval(
    coordinator: Coordinator, members: Members
) -> None:
    members.join("a", topics=None, expression="secret", authorize=lambda operation, topic: False)
    coordinator.advance(10_000)
    members.beat("a")
    coordinator.config = replace(coordinator.config, group_consumer_regex_refresh_interval_ms=15_000)
    coordinator.advance(6_000)
    members.beat("a")
    assert members.settle() == {"a": partitions("secret", 0)}, "the permission was granted meanwhile"
