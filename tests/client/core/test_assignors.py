"""Assignors give every partition to one member, balance the members and move few partitions."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.client.core.consumer.assignors import ASSIGNORS
from ottla.client.core.consumer.assignors.member import Assignment, Member
from ottla.client.core.consumer.assignors.sticky_user_data import encode_owned
from ottla.client.core.consumer.protocol import Subscription
from ottla.protocol.ids import TopicPartition

pytestmark = pytest.mark.integration

every_assignor = pytest.mark.parametrize("name", sorted(ASSIGNORS))
sticky_ones = pytest.mark.parametrize("name", ["sticky", "cooperative-sticky"])
some_counts = st.dictionaries(st.sampled_from("abcd"), st.integers(0, 9), min_size=1)
some_members = st.dictionaries(
    st.sampled_from(["m1", "m2", "m3", "m4", "m5"]),
    st.sets(st.sampled_from("abcd"), min_size=1).map(lambda topics: tuple(sorted(topics))),
    min_size=1,
)


def members(
    topics: dict[str, tuple[str, ...]], owned: Assignment | None = None, generation: int = 1
) -> list[Member]:
    """Create members with their topics and owned partitions."""
    had = owned or {}
    return [
        Member(
            id_,
            Subscription(
                wanted,
                tuple(had.get(id_, ())),
                generation if id_ in had else -1,
                user_data=encode_owned(tuple(had.get(id_, ())), generation if id_ in had else -1),
            ),
        )
        for id_, wanted in topics.items()
    ]


def shown(assignment: Assignment) -> dict[str, str]:
    return {id_: " ".join(str(name) for name in names) for id_, names in assignment.items()}


@every_assignor
@given(topics=some_members, counts=some_counts)
def test_every_partition_is_assigned_to_one_subscribed_member(
    name: str, topics: dict[str, tuple[str, ...]], counts: dict[str, int]
) -> None:
    assignment = ASSIGNORS[name](members(topics), counts)
    assert set(assignment) == set(topics)
    given_out = Counter(each for names in assignment.values() for each in names)
    wanted = {topic for each in topics.values() for topic in each}
    assert given_out == Counter(
        TopicPartition(topic, index) for topic in wanted for index in range(counts.get(topic, 0))
    )
    for id_, names in assignment.items():
        assert all(each.topic in topics[id_] for each in names)


@pytest.mark.parametrize("name", ["roundrobin", "sticky", "cooperative-sticky"])
@given(ids=st.sets(st.sampled_from(["m1", "m2", "m3", "m4"]), min_size=1), counts=some_counts)
def test_members_with_equal_subscriptions_get_equal_shares(
    name: str, ids: set[str], counts: dict[str, int]
) -> None:
    assignment = ASSIGNORS[name](members({id_: tuple("abcd") for id_ in sorted(ids)}), counts)
    sizes = [len(names) for names in assignment.values()]
    assert max(sizes) - min(sizes) <= 1


@every_assignor
@given(topics=some_members, counts=some_counts)
def test_the_order_of_the_members_does_not_matter(
    name: str, topics: dict[str, tuple[str, ...]], counts: dict[str, int]
) -> None:
    there = members(topics)
    assert ASSIGNORS[name](there, counts) == ASSIGNORS[name](there[::-1], counts)


def test_the_range_assignor_gives_consecutive_partitions_with_extras_to_the_first_members() -> None:
    assignment = ASSIGNORS["range"](members({"x": ("a", "b"), "y": ("a", "b")}), {"a": 3, "b": 2})
    assert shown(assignment) == {"x": "a-0 a-1 b-0", "y": "a-2 b-1"}


def test_round_robin_assigns_partitions_one_by_one() -> None:
    assignment = ASSIGNORS["roundrobin"](members({"x": ("a", "b"), "y": ("a", "b")}), {"a": 3, "b": 2})
    assert shown(assignment) == {"x": "a-0 a-2 b-1", "y": "a-1 b-0"}


def test_round_robin_skips_members_that_do_not_subscribe_to_a_topic() -> None:
    topics = {"x": ("a",), "y": ("a", "b"), "z": ("a", "b", "c")}
    assignment = ASSIGNORS["roundrobin"](members(topics), {"a": 1, "b": 2, "c": 3})
    assert shown(assignment) == {"x": "a-0", "y": "b-0", "z": "b-1 c-0 c-1 c-2"}


def test_static_members_come_first_and_are_ordered_by_instance_id() -> None:
    there = [
        Member("m1", Subscription(("a",))),
        Member("m2", Subscription(("a",)), "second"),
        Member("m3", Subscription(("a",)), "first"),
    ]
    assert shown(ASSIGNORS["range"](there, {"a": 3})) == {"m1": "a-2", "m2": "a-1", "m3": "a-0"}


@sticky_ones
@given(topics=some_members, counts=some_counts)
def test_a_rebalance_without_changes_moves_no_partitions(
    name: str, topics: dict[str, tuple[str, ...]], counts: dict[str, int]
) -> None:
    first = ASSIGNORS[name](members(topics), counts)
    assert ASSIGNORS[name](members(topics, first), counts) == first


@sticky_ones
@given(counts=some_counts, gone=st.sampled_from(["m1", "m2", "m3"]))
def test_remaining_members_keep_their_partitions_when_another_leaves(
    name: str, counts: dict[str, int], gone: str
) -> None:
    everyone: dict[str, tuple[str, ...]] = {id_: tuple("abcd") for id_ in ("m1", "m2", "m3")}
    first = ASSIGNORS[name](members(everyone), counts)
    left = {id_: topics for id_, topics in everyone.items() if id_ != gone}
    second = ASSIGNORS[name](members(left, {id_: first[id_] for id_ in left}), counts)
    assert all(set(first[id_]) <= set(second[id_]) for id_ in left)


def test_the_sticky_assignor_moves_as_few_partitions_as_possible_to_a_new_member() -> None:
    had = {"x": [TopicPartition("a", index) for index in range(4)], "y": [TopicPartition("b", 0)]}
    topics: dict[str, tuple[str, ...]] = dict.fromkeys("xyz", ("a", "b"))
    assignment = ASSIGNORS["sticky"](members(topics, had), {"a": 4, "b": 2})
    kept = sum(name in assignment[id_] for id_, names in had.items() for name in names)
    assert sorted(len(names) for names in assignment.values()) == [2, 2, 2]
    assert kept == 3


@given(topics=some_members, newcomer=st.sampled_from(["m1", "m6"]), counts=some_counts)
def test_cooperative_rebalances_converge_and_never_assign_a_partition_twice(
    topics: dict[str, tuple[str, ...]], newcomer: str, counts: dict[str, int]
) -> None:
    assign = ASSIGNORS["cooperative-sticky"]
    had = assign(members(topics), counts)
    grown = {**topics, newcomer: tuple("abcd")}
    for generation in range(2, 7):
        given_out = assign(members(grown, had, generation), counts)
        for id_, names in given_out.items():
            owners = [other for name in names for other, theirs in had.items() if name in theirs]
            assert set(owners) <= {id_}, "nobody is given what another still has"
        had = given_out
    assert sum(len(names) for names in had.values()) == sum(counts.values())


@sticky_ones
def test_the_owner_with_the_latest_generation_keeps_a_partition(name: str) -> None:
    first = members({"x": ("a",)}, {"x": [TopicPartition("a", 0), TopicPartition("a", 1)]}, generation=4)
    second = members({"y": ("a",)}, {"y": [TopicPartition("a", 0), TopicPartition("a", 2)]}, generation=5)
    assignment = ASSIGNORS[name]([*first, *second], {"a": 4})
    assert shown(assignment) == {"x": "a-1 a-3", "y": "a-0 a-2"}


@sticky_ones
def test_two_owners_with_the_same_generation_both_lose_the_partition(name: str) -> None:
    both = {"x": [TopicPartition("a", 0)], "y": [TopicPartition("a", 0)]}
    assignment = ASSIGNORS[name](members({"x": ("a",), "y": ("a",)}, both), {"a": 2})
    assert shown(assignment) == {"x": "a-0", "y": "a-1"}


@sticky_ones
def test_owned_partitions_that_no_longer_exist_are_ignored(name: str) -> None:
    had = {"x": [TopicPartition("a", 0), TopicPartition("a", 7), TopicPartition("gone", 0)]}
    assert shown(ASSIGNORS[name](members({"x": ("a",)}, had), {"a": 1})) == {"x": "a-0"}
