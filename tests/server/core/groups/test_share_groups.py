"""Tests for share group membership and partition assignment."""

from dataclasses import replace
from typing import Any

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.member_epochs import JOINING, LEAVING
from ottla.server.core.groups.classic.responses import Joined
from ottla.server.core.groups.config import SHARE_DEFAULTS, GroupSetting
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.modern.assignor import Subscriber
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.share.heartbeat import ShareHeartbeat, ShareHeartbeatResponse
from ottla.server.core.groups.share.initialize import PartitionsInitialized
from ottla.server.core.groups.share.simple import assign_shared
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.metadata.image import EMPTY
from ottla.server.core.state_machine.decision import CommandRefused
from tests.server.core.groups.consumers import partitions, topic_id, with_topics
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import commits, fetches, joins


class Group:
    """A share group, whose members initialize new partitions as the API does."""

    def __init__(self, **topics: int) -> None:
        self.coordinator = Coordinator(image=with_topics(EMPTY, **topics))
        self.epochs: dict[str, int] = {}
        self.assigned: dict[str, Partitions] = {}

    def beat(self, member_id: str, *topics: str) -> ShareHeartbeatResponse:
        epoch = self.epochs.get(member_id, JOINING)
        response: ShareHeartbeatResponse = self.ask(member_id, epoch, *topics)
        if response.uninitialized:
            initialized = frozenset([each.partition for each in response.uninitialized])
            self.coordinator.ask(PartitionsInitialized("g", initialized))
            response = self.ask(member_id, response.member_epoch, *topics)
        self.epochs[member_id] = response.member_epoch
        if response.assignment is not None:
            self.assigned[member_id] = response.assignment
        return response

    def ask(self, member_id: str, epoch: int, *topics: str) -> Any:
        names = frozenset(topics) if topics else None
        return self.coordinator.ask(
            ShareHeartbeat("g", member_id, epoch, None, names, "client", "/127.0.0.1")
        )

    @property
    def state(self) -> ShareGroup:
        group = self.coordinator.state.groups["g"]
        assert isinstance(group, ShareGroup)
        return group


def test_a_member_is_assigned_partitions_when_it_joins() -> None:
    group = Group(t=2)
    group.beat("ann", "t")
    assert group.assigned == {"ann": partitions("t", 0, 1)}


def test_members_share_partitions_if_there_are_too_few() -> None:
    group = Group(t=2)
    for member_id in ("ann", "bob", "eve"):
        group.coordinator.advance(1_000)
        group.beat(member_id, "t")
    group.coordinator.advance(1_000)
    for member_id in ("ann", "bob", "eve"):
        group.beat(member_id)
    assert all(len(assigned) == 1 for assigned in group.assigned.values())
    assert frozenset().union(*group.assigned.values()) == partitions("t", 0, 1)


def test_only_one_request_initializes_a_partition() -> None:
    group = Group(t=1)
    first = group.ask("ann", JOINING, "t")
    assert [each.partition for each in first.uninitialized] == [TopicIdPartition(topic_id("t"), 0)]
    assert group.ask("bob", JOINING, "t").uninitialized == ()
    group.coordinator.ask(PartitionsInitialized("g", frozenset()))
    again = group.ask("bob", JOINING, "t").uninitialized
    assert [each.partition for each in again] == [TopicIdPartition(topic_id("t"), 0)]


def test_partitions_are_reassigned_when_a_member_leaves_or_dies() -> None:
    group = Group(t=2)
    for member_id in ("ann", "bob", "eve"):
        group.beat(member_id, "t")
        group.coordinator.advance(1_000)
    group.ask("eve", LEAVING)
    for _ in range(10):
        group.coordinator.advance(5_000)
        group.beat("ann")
    assert group.assigned["ann"] == partitions("t", 0, 1)
    assert [member_id for member_id, _ in group.state.members.sorted_items()] == ["ann"]


def test_a_member_with_the_wrong_epoch_must_rejoin() -> None:
    group = Group(t=1)
    group.beat("ann", "t")
    assert group.ask("ann", 99).error is ErrorCode.FENCED_MEMBER_EPOCH
    assert group.ask("bob", 1).error is ErrorCode.UNKNOWN_MEMBER_ID


def test_a_share_group_survives_a_coordinator_change() -> None:
    group = Group(t=1)
    group.beat("ann", "t")
    before = group.state
    group.coordinator = group.coordinator.reload()
    assert group.state == before
    assert group.beat("ann").assignment is None


def test_a_share_group_cannot_be_used_as_a_consumer_group() -> None:
    group = Group(t=1)
    group.beat("ann", "t")
    refusal = CommandRefused(ErrorCode.GROUP_ID_NOT_FOUND, "Group g is not a consumer group.")
    assert group.coordinator.ask(commits(7)) == refusal
    assert group.coordinator.ask(fetches())[0].offset == -1
    assert group.coordinator.ask(joins()) == Joined(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    assert group.coordinator.ask(DeleteGroup("g")) is ErrorCode.NON_EMPTY_GROUP


def test_all_attempts_to_initialize_a_partition_use_the_same_state_epoch() -> None:
    group = Group(t=1)
    first = group.ask("ann", JOINING, "t").uninitialized
    group.coordinator.advance(31_000)
    assert group.ask("bob", JOINING, "t").uninitialized == first
    group.coordinator.ask(PartitionsInitialized("g", frozenset()))
    assert group.ask("cleo", JOINING, "t").uninitialized == first


def test_every_partition_is_assigned_and_every_member_has_a_partition() -> None:
    topics = frozenset([topic_id("t")])
    for members in range(1, 9):
        subscribers = [Subscriber(str(member), None, topics) for member in range(members)]
        targets = assign_shared(subscribers, {topic_id("t"): 3})
        sizes = [len(target) for target in targets.values()]
        assert min(sizes) >= 1
        assert max(sizes) - min(sizes) <= 1
        assert frozenset().union(*targets.values()) == partitions("t", 0, 1, 2)


def test_a_share_group_has_its_own_settings() -> None:
    group = Group(t=1)
    short = GroupSetting("share.session.timeout.ms", 6_000, 6_000, 6_000)
    often = GroupSetting("share.heartbeat.interval.ms", 1_000, 1_000, 1_000)
    group.coordinator.config = replace(
        group.coordinator.config,
        group_share=replace(
            SHARE_DEFAULTS, session_timeout_ms=short, heartbeat_interval_ms=often, max_size=1
        ),
    )
    assert group.beat("ann", "t").interval_ms == 1_000
    assert group.ask("bob", JOINING, "t").error is ErrorCode.GROUP_MAX_SIZE_REACHED
    group.coordinator.advance(6_000)
    assert group.state.is_empty


def test_a_failed_initialization_is_retried() -> None:
    group = Group(t=1)
    first = group.ask("ann", JOINING, "t")
    group.coordinator.advance(29_999)
    assert not group.ask("ann", first.member_epoch).uninitialized
    group.coordinator.advance(1)
    assert group.ask("ann", first.member_epoch).uninitialized
