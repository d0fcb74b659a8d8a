"""Tests for selecting a group's protocol and tracking its subscribed topics."""

from typing import Any

from hypothesis import given
from hypothesis import strategies as st

from ottla.server.core.groups.consumer_protocol import topics_subscribed_to
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, Member, Protocol
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import a_member, a_stable_group, joins, subscription

NAMES = ("cooperative", "range", "roundrobin", "sticky")


def protocols(*names: str) -> tuple[Protocol, ...]:
    return tuple(Protocol(name, subscription("t")) for name in names)


def group_of(*preferences: tuple[str, ...]) -> ClassicGroup:
    group = ClassicGroup("g", state=ClassicGroupState.STABLE, protocol_type="consumer")
    for at, names in enumerate(preferences):
        group = group.with_member(Member(f"m{at}", None, "", "", 1, 1, protocols(*names)))
    return group


def test_the_protocol_with_the_most_votes_is_selected() -> None:
    assert (
        group_of(("range", "sticky"), ("sticky", "range"), ("sticky", "range")).select_protocol() == "sticky"
    )


def test_a_protocol_that_one_member_does_not_support_is_not_selected() -> None:
    assert group_of(("sticky", "range"), ("sticky", "range"), ("range",)).select_protocol() == "range"


def test_a_protocol_that_a_member_lists_twice_counts_once() -> None:
    group = group_of(("range", "range", "sticky"), ("sticky", "range"))
    assert group.select_protocol() in ("range", "sticky")
    assert not len(group.without("m0").without("m1").supporters)


@given(st.lists(st.permutations(NAMES).map(tuple), min_size=1, max_size=7), st.randoms())
def test_the_order_of_votes_does_not_matter(preferences: list[tuple[str, ...]], chance: Any) -> None:
    shuffled = list(preferences)
    chance.shuffle(shuffled)
    assert group_of(*preferences).select_protocol() == group_of(*shuffled).select_protocol()


def test_a_member_needs_a_protocol_that_all_members_support() -> None:
    group = group_of(("range", "sticky"), ("range",))
    assert group.supports("consumer", protocols("range", "roundrobin"))
    assert not group.supports("consumer", protocols("sticky"))
    assert not group.supports("connect", protocols("range"))


def test_groups_may_use_any_protocol_type() -> None:
    coordinator = Coordinator()
    opaque = (Protocol("compatible", b"\xff"),)
    ticket = a_member(coordinator, "w", protocol_type="connect", protocols=opaque)
    coordinator.advance(3_000)
    response = coordinator.responses[ticket]
    assert (response.protocol_type, response.protocol, response.members[0].metadata) == (
        "connect",
        "compatible",
        b"\xff",
    )
    assert coordinator.group().subscribed_topics is None


def test_an_empty_group_may_change_its_protocol_type() -> None:
    coordinator = Coordinator()
    a_stable_group(coordinator, "a")
    coordinator.advance(10_000)
    a_member(coordinator, "w", protocol_type="connect")
    coordinator.advance(3_000)
    assert coordinator.group().protocol_type == "connect"


def test_a_group_is_subscribed_to_the_topics_of_all_members() -> None:
    coordinator = Coordinator()
    a_member(coordinator, "a", protocols=(Protocol("range", subscription("x", "y")),))
    a_member(coordinator, "b", protocols=(Protocol("range", subscription("y", "z")),))
    coordinator.advance(6_000)
    assert coordinator.group().subscribed_topics == frozenset("xyz")


def test_an_unreadable_subscription_is_assumed_to_include_every_topic() -> None:
    coordinator = Coordinator()
    coordinator.submit(joins(version=3, protocols=(Protocol("range", b"\x00"),)))
    coordinator.advance(3_000)
    group = coordinator.group()
    assert group.subscribed_topics is None
    assert group.is_subscribed_to("anything")


@given(st.binary(max_size=40))
def test_arbitrary_bytes_are_accepted_as_a_subscription(metadata: bytes) -> None:
    topics = topics_subscribed_to(metadata)
    assert topics is None or all(isinstance(topic, str) for topic in topics)


@given(
    st.lists(st.text(st.characters(codec="ascii"), max_size=5), max_size=4),
    st.integers(0, 32767),
    st.binary(max_size=9),
)
def test_every_subscription_version_can_be_read(topics: list[str], version: int, more: bytes) -> None:
    metadata = version.to_bytes(2, "big") + subscription(*topics)[2:] + more
    assert topics_subscribed_to(metadata) == topics
