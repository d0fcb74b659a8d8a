"""Tests for consumer groups, in which the coordinator assigns partitions through heartbeats (KIP-848)."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.member_epochs import LEAVING_FOR_RESTART
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.groups.consumer.heartbeat import HeartbeatResponse
from ottla.server.core.groups.delete_group import DeleteGroup
from ottla.server.core.groups.modern.member_assignment import MemberState
from ottla.server.core.groups.offsets.delete import DeleteOffsets
from ottla.server.core.metadata.replay import apply
from tests.server.core.groups.consumers import (
    Members,
    consumer_group,
    heartbeat,
    join,
    partitions,
    topic_id,
    with_racks,
    with_topics,
)
from tests.server.core.groups.coordinator import Coordinator
from tests.server.core.groups.members import commits, fetches


@pytest.fixture
def coordinator() -> Coordinator:
    return Coordinator(image=with_topics(t=4, u=2))


@pytest.fixture
def members(coordinator: Coordinator) -> Members:
    return Members(coordinator)


def test_the_first_member_is_assigned_all_partitions_immediately(coordinator: Coordinator) -> None:
    assert coordinator.ask(join("a")) == HeartbeatResponse("a", 2, 5_000, partitions("t", 0, 1, 2, 3))


def test_an_unchanged_heartbeat_writes_nothing(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    written = len(coordinator.log)
    assert coordinator.ask(heartbeat("a", 2)) == HeartbeatResponse("a", 2, 5_000)
    assert len(coordinator.log) == written


def test_a_partition_moves_only_after_its_owner_has_released_it(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.advance(1_000)
    assert coordinator.ask(join("b")).assignment == frozenset()
    assert coordinator.ask(heartbeat("a", 2)).assignment == partitions("t", 0, 1)
    assert coordinator.ask(heartbeat("b", 3)).assignment is None, "a may still read the partitions"
    released = heartbeat("a", 2, partitions("t", 0, 1))
    assert coordinator.ask(released) == HeartbeatResponse("a", 3, 5_000)
    assert coordinator.ask(heartbeat("b", 3)).assignment == partitions("t", 2, 3)


def test_partitions_are_spread_evenly_and_move_only_if_necessary(members: Members) -> None:
    members.join("a")
    assert members.settle() == {"a": partitions("t", 0, 1, 2, 3)}
    members.join("b")
    before = dict(members.settle())
    assert sorted(map(len, before.values())) == [2, 2]
    members.join("c")
    after = members.settle()
    assert sorted(map(len, after.values())) == [1, 1, 2]
    assert after["a"] <= before["a"]
    assert after["b"] <= before["b"]


def test_partitions_are_reassigned_when_their_member_leaves(members: Members) -> None:
    members.join("a")
    members.join("b")
    members.settle()
    members.leave("a")
    assert members.settle() == {"b": partitions("t", 0, 1, 2, 3)}


def test_a_member_without_heartbeats_loses_its_partitions(coordinator: Coordinator, members: Members) -> None:
    members.join("a")
    members.join("b")
    members.settle()
    coordinator.advance(30_000)
    members.beat("b")
    coordinator.advance(20_000)
    assert [name for name, _ in consumer_group(coordinator).members.sorted_items()] == ["b"]
    assert coordinator.ask(heartbeat("a", members.epochs.pop("a"))).error is ErrorCode.UNKNOWN_MEMBER_ID
    del members.owned["a"]
    assert members.settle() == {"b": partitions("t", 0, 1, 2, 3)}


def test_a_member_that_does_not_revoke_in_time_is_removed(coordinator: Coordinator) -> None:
    coordinator.ask(join("a", rebalance_timeout_ms=20_000))
    coordinator.advance(1_000)
    coordinator.ask(join("b"))
    coordinator.ask(heartbeat("a", 2))
    assert consumer_group(coordinator).assignment("a").state is MemberState.UNREVOKED_PARTITIONS
    other = coordinator.reload()
    for each in (coordinator, other):
        each.advance(20_000)
        assert "a" not in consumer_group(each).members


def test_new_partitions_are_assigned(coordinator: Coordinator, members: Members) -> None:
    members.join("a")
    coordinator.image = with_topics(coordinator.image, t=5)
    assert members.settle() == {"a": partitions("t", 0, 1, 2, 3, 4)}


@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_a_replica_rack_change_bumps_the_epoch_without_changing_the_assignment(
    coordinator: Coordinator, members: Members, assignor: str
) -> None:
    coordinator.image = with_racks(coordinator.image, "east", "west")
    members.join("a", rack_id="east", assignor=assignor)
    members.join("b", rack_id="west", assignor=assignor)
    owned, epoch = dict(members.settle()), consumer_group(coordinator).epoch
    moved = PartitionRecord(partition_id=0, topic_id=topic_id("t"), replicas=[2], isr=[2], leader=2)
    coordinator.image = apply(coordinator.image, moved)
    assert members.settle() == owned
    assert consumer_group(coordinator).epoch == epoch + 1


def test_a_topic_is_assigned_when_it_is_created(coordinator: Coordinator, members: Members) -> None:
    members.join("a", "later")
    assert members.settle() == {"a": frozenset()}
    coordinator.image = with_topics(coordinator.image, later=1)
    assert members.settle() == {"a": partitions("later", 0)}


def test_a_member_that_switches_topics_revokes_the_old_topic_immediately(
    members: Members,
) -> None:
    members.join("a")
    members.beat("a", topics=frozenset(["u"]))
    assert members.owned == {"a": frozenset()}
    assert members.settle() == {"a": partitions("u", 0, 1)}


def test_members_that_share_a_topic_own_about_the_same_number_of_partitions(members: Members) -> None:
    members.join("a", "t", "u")
    members.join("b", "t")
    members.join("c", "u")
    sizes = {name: len(owned) for name, owned in members.settle().items()}
    assert abs(sizes["a"] - sizes["b"]) <= 1
    assert abs(sizes["a"] - sizes["c"]) <= 1


def test_the_assignor_that_most_members_prefer_is_used(members: Members) -> None:
    members.join("a", "t", "u", assignor="range")
    members.join("b", "t", "u", assignor="range")
    shares = members.settle()
    assert shares["a"] == partitions("t", 0, 1) | partitions("u", 0)


def test_a_group_survives_a_coordinator_change(coordinator: Coordinator, members: Members) -> None:
    members.join("a")
    members.join("b")
    owned = dict(members.settle())
    successor = Members(coordinator.reload())
    successor.epochs, successor.owned = members.epochs, members.owned
    assert successor.settle() == owned


@pytest.mark.parametrize("epoch", [1, 3])
def test_a_member_with_the_wrong_epoch_is_fenced(coordinator: Coordinator, epoch: int) -> None:
    coordinator.ask(join("a"))
    assert coordinator.ask(heartbeat("a", epoch)).error is ErrorCode.FENCED_MEMBER_EPOCH


def test_a_member_that_missed_the_last_response_is_not_fenced(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    coordinator.advance(1_000)
    coordinator.image = with_topics(coordinator.image, t=5)
    assert coordinator.ask(heartbeat("a", 2)).member_epoch == 3
    owned = partitions("t", 0, 1, 2, 3)
    repeated = coordinator.ask(heartbeat("a", 2, owned, topics=frozenset("t"), rebalance_timeout_ms=60_000))
    assert repeated == HeartbeatResponse("a", 3, 5_000, partitions("t", 0, 1, 2, 3, 4))


def test_a_static_member_keeps_its_partitions_when_it_restarts(
    coordinator: Coordinator, members: Members
) -> None:
    members.join("a", instance_id="i")
    members.join("b")
    owned = members.settle()["a"]
    again = join("c", instance_id="i")
    assert coordinator.ask(again).error is ErrorCode.UNRELEASED_INSTANCE_ID
    members.leave("a", LEAVING_FOR_RESTART, instance_id="i")
    epoch = consumer_group(coordinator).epoch
    assert coordinator.ask(again).assignment == owned
    assert consumer_group(coordinator).epoch == epoch
    fenced = coordinator.ask(heartbeat("a", epoch, instance_id="i"))
    assert fenced.error is ErrorCode.FENCED_INSTANCE_ID


def test_members_may_commit_with_any_epoch_in_which_they_owned_the_partition(
    coordinator: Coordinator,
) -> None:
    coordinator.ask(join("a"))
    coordinator.advance(1_000)
    coordinator.ask(join("b"))
    coordinator.ask(heartbeat("a", 2, partitions("t", 0, 1)))
    stale = ErrorCode.STALE_MEMBER_EPOCH

    def commit(generation: int, partition: int) -> object:
        command = commits(
            7, member_id="a", generation=generation, partition=partition, topic_id=topic_id("t")
        )
        return coordinator.ask(command)

    assert commit(3, 0) == commit(2, 0) == (ErrorCode.NONE,)
    assert commit(4, 0).error is commit(1, 0).error is commit(2, 3).error is stale  # type: ignore[attr-defined]
    assert coordinator.ask(commits(7)).error is ErrorCode.UNKNOWN_MEMBER_ID


def test_offset_fetches_validate_the_member_epoch(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    assert coordinator.ask(fetches(member_id="a", member_epoch=2))[0].offset == -1
    assert coordinator.ask(fetches(member_id="a", member_epoch=1)).error is ErrorCode.STALE_MEMBER_EPOCH
    assert coordinator.ask(fetches(member_id="b", member_epoch=2)).error is ErrorCode.UNKNOWN_MEMBER_ID


def test_offsets_of_subscribed_topics_cannot_be_deleted(coordinator: Coordinator) -> None:
    coordinator.ask(join("a"))
    response = coordinator.ask(DeleteOffsets("g", (("t", 0), ("u", 0))))
    assert response == (ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC, ErrorCode.NONE)


def test_only_an_empty_group_can_be_deleted(coordinator: Coordinator, members: Members) -> None:
    members.join("a")
    assert coordinator.ask(DeleteGroup("g")) is ErrorCode.NON_EMPTY_GROUP
    members.leave("a")
    assert coordinator.ask(DeleteGroup("g")) is ErrorCode.NONE
    assert "g" not in coordinator.state.groups
