"""Groups migrate online between the classic and the consumer protocol (KIP-848)."""

from dataclasses import replace
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.consumer_protocol_subscription import ConsumerProtocolSubscription
from ottla.protocol.wire.messages.consumer_protocol_subscription import TopicPartition as Owned
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.consumer_protocol import decode_assignment, encode_assignment
from ottla.server.core.groups.types.classic import ClassicGroup, ClassicGroupState, Protocol
from tests.server.core.groups.consumers import (
    Members,
    consumer_group,
    heartbeat,
    join,
    partitions,
    topic_id,
    with_topics,
)
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import (
    a_member,
    beats,
    commits,
    joins,
    leaves,
    syncs,
)


def subscription(*owned: int) -> tuple[Protocol, ...]:
    message = ConsumerProtocolSubscription(
        topics=["t"], owned_partitions=[Owned(topic="t", partitions=list(owned))]
    )
    out = bytearray(b"\0\1")
    message.write(out, 1)
    return (Protocol("range", bytes(out)),)


class ClassicMember:
    """A consumer with the classic protocol. It revokes its partitions before it joins again."""

    def __init__(self, coordinator: Coordinator, name: str) -> None:
        self._coordinator, self.name = coordinator, name
        self.generation, self.owned = -1, frozenset[TopicPartition]()

    def _ask(self, command: Any) -> Any:
        return self._coordinator.ask(command)

    def join(self) -> None:
        owned = sorted(index for _, index in self.owned)
        joined = self._ask(joins(self.name, protocols=subscription(*owned)))
        assert joined.error is ErrorCode.NONE
        self.generation = joined.generation
        synced = self._ask(syncs(self.name, self.generation))
        assert synced.error is ErrorCode.NONE
        self.owned = frozenset(decode_assignment(synced.assignment).partitions)

    def beat(self) -> None:
        error = self._ask(beats(self.name, self.generation))
        if error is ErrorCode.REBALANCE_IN_PROGRESS:
            self.join()
        else:
            assert error is ErrorCode.NONE


@pytest.fixture
def coordinator() -> Coordinator:
    return Coordinator(image=with_topics(t=4))


@pytest.fixture
def classic(coordinator: Coordinator) -> ClassicMember:
    """The only member of a classic group, which has all partitions."""
    member = ClassicMember(coordinator, "a")
    a_member(coordinator, "a", protocols=subscription())
    coordinator.advance(6_000)
    everything = [TopicPartition("t", index) for index in range(4)]
    assigned = encode_assignment(everything, subscription()[0].metadata)
    assert coordinator.ask(syncs("a", 1, {"a": assigned})).assignment == assigned
    member.generation, member.owned = 1, frozenset(everything)
    return member


def test_a_classic_group_is_upgraded_online(coordinator: Coordinator, classic: ClassicMember) -> None:
    members = Members(coordinator)
    members.join("b")
    assert members.owned["b"] == frozenset(), "the classic member still has the partitions"
    for _ in range(3):
        coordinator.advance(2_000)
        classic.beat()
        members.beat("b")
    assert len(classic.owned) == len(members.owned["b"]) == 2
    assert not {index for _, index in classic.owned} & {index for _, index in members.owned["b"]}
    committed = commits(7, member_id="a", generation=classic.generation, topic_id=topic_id("t"))
    assert coordinator.ask(committed) == (ErrorCode.NONE,)


def test_the_group_is_downgraded_when_the_last_new_protocol_consumer_leaves(
    coordinator: Coordinator, classic: ClassicMember
) -> None:
    members = Members(coordinator)
    members.join("b")
    for _ in range(3):
        coordinator.advance(2_000)
        classic.beat()
        members.beat("b")
    members.leave("b")
    group = coordinator.group()
    assert isinstance(group, ClassicGroup)
    assert group.is_in(ClassicGroupState.PREPARING_REBALANCE)
    assert [member.id for member in group.all_members()] == ["a"]
    ticket = coordinator.submit(joins("a", protocols=subscription()))
    assert coordinator.responses[ticket].leader == "a"


def test_new_classic_members_can_join_a_consumer_group(coordinator: Coordinator) -> None:
    coordinator.ask(join("b"))
    first = coordinator.ask(joins(fresh="c", protocols=subscription()))
    assert first == Joined(ErrorCode.MEMBER_ID_REQUIRED, member_id="c")
    member = ClassicMember(coordinator, "c")
    coordinator.advance(1_000)
    member.join()
    coordinator.ask(heartbeat("b", 2, partitions("t", 0, 1)))
    coordinator.advance(1_000)
    member.beat()
    assert {index for _, index in member.owned} == {2, 3}
    assert coordinator.ask(leaves("c", "ghost")) == (
        ErrorCode.NONE,
        ErrorCode.UNKNOWN_MEMBER_ID,
    )


def test_a_classic_member_that_does_not_rejoin_is_removed(
    coordinator: Coordinator, classic: ClassicMember
) -> None:
    coordinator.ask(join("b"))
    for _ in range(12):
        coordinator.advance(6_000)
        coordinator.ask(beats("a", 1))
        coordinator.ask(heartbeat("b", consumer_group(coordinator).assignment("b").epoch))
    assert "a" not in consumer_group(coordinator).members


@pytest.mark.parametrize("policy", ["disabled", "downgrade"])
def test_the_migration_policy_can_forbid_upgrades(
    coordinator: Coordinator, classic: ClassicMember, policy: str
) -> None:
    coordinator.config = replace(coordinator.config, group_consumer_migration_policy=policy)
    refusal = coordinator.ask(join("b"))
    assert refusal.error is ErrorCode.GROUP_ID_NOT_FOUND
    assert "online upgrade is disabled" in refusal.message
    assert coordinator.group().is_in(ClassicGroupState.STABLE)


def test_a_group_with_a_custom_assignor_is_not_upgraded(coordinator: Coordinator) -> None:
    a_member(coordinator, "a", protocols=subscription())
    coordinator.advance(6_000)
    with_user_data = b"\0\0" + b"\0\0\0\0" + b"\0\0\0\1x"
    coordinator.ask(syncs("a", 1, {"a": with_user_data}))
    assert "an unsupported custom assignor is in use" in coordinator.ask(join("b")).message


def test_an_upgrade_after_a_downgrade_does_not_reassign_partitions_in_use(
    coordinator: Coordinator, classic: ClassicMember
) -> None:
    members = Members(coordinator)
    members.join("b")
    members.leave("b")
    coordinator.advance(1_000)
    members.join("c")
    assert members.owned["c"] == frozenset(), "the classic member does not know of the rebalances yet"


def test_an_upgrade_by_a_static_member_assigns_new_partitions(coordinator: Coordinator) -> None:
    static = joins(fresh="a", instance="i", protocols=subscription())
    coordinator.submit(static)
    coordinator.advance(3_000)
    nothing = encode_assignment([], subscription()[0].metadata)
    coordinator.ask(syncs("a", 1, {"a": nothing}, instance="i"))
    assert coordinator.ask(join("b", instance_id="i")).assignment == partitions("t", 0, 1, 2, 3)
