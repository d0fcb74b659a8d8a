"""Tests for starting, completing, cancelling and listing reassignments."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.list_partition_reassignments_request import (
    ListPartitionReassignmentsRequest,
    ListPartitionReassignmentsTopics,
)
from ottla.server.core.controller.leadership.reassignment import Reassignment, reassign, revert_reassignment
from ottla.server.core.controller.topics.reassignments import ListPartitionReassignments
from tests.server.core.controller.cluster import Cluster
from tests.server.core.controller.leadership.test_partition_change import a_partition
from tests.server.core.controller.requests import move, partition, propose


def moving(cluster: Cluster, topics: list[tuple[str, list[int]]] | None = None) -> list[tuple[str, int]]:
    wanted = (
        None
        if topics is None
        else [ListPartitionReassignmentsTopics(name=name, partition_indexes=ids) for name, ids in topics]
    )
    response = cluster.run(ListPartitionReassignments(ListPartitionReassignmentsRequest(topics=wanted)))
    return [(topic.name, each.partition_index) for topic in response.topics for each in topic.partitions]


OK = (ErrorCode.NONE, None)


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster().start_brokers(1, 2, 3, 4)
    cluster.create_topic("foo", [[1, 2], [2, 1]])
    return cluster


def test_a_reassignment_drops_the_old_replicas_after_the_new_ones_catch_up(cluster: Cluster) -> None:
    assert move(cluster, "foo", 0, [3, 2]) == OK
    under_way = partition(cluster)
    assert (under_way.replicas, under_way.adding_replicas, under_way.removing_replicas) == (
        (3, 2, 1),
        (3,),
        (1,),
    )
    assert (under_way.leader, moving(cluster)) == (1, [("foo", 0)])
    code, _ = propose(cluster, 1, "foo", 0, [1, 2, 3])
    assert code == ErrorCode.NEW_LEADER_ELECTED
    done = partition(cluster)
    assert (done.replicas, done.isr, done.leader) == ((3, 2), (2, 3), 3)
    assert not done.is_reassigning
    assert moving(cluster) == []


def test_completing_a_reassignment_bumps_the_leader_epoch_even_if_the_leader_is_unchanged(
    cluster: Cluster,
) -> None:
    assert move(cluster, "foo", 0, [1, 3]) == OK
    assert propose(cluster, 1, "foo", 0, [1, 2, 3]) == (ErrorCode.NONE, (1, 2, [1, 3]))
    assert partition(cluster).leader_epoch == 1


def test_a_replica_reordering_is_applied_immediately(cluster: Cluster) -> None:
    assert move(cluster, "foo", 0, [2, 1]) == OK
    assert (partition(cluster).replicas, partition(cluster).leader, moving(cluster)) == ((2, 1), 1, [])


def test_a_reassignment_can_be_cancelled(cluster: Cluster) -> None:
    move(cluster, "foo", 0, [3, 4])
    assert move(cluster, "foo", 0, None) == OK
    back = partition(cluster)
    assert (back.replicas, back.isr, back.leader, back.is_reassigning) == ((2, 1), (1, 2), 1, False) or (
        back.replicas,
        back.isr,
        back.is_reassigning,
    ) == ((1, 2), (1, 2), False)


def test_a_new_reassignment_may_drop_replicas_that_the_previous_one_was_adding(cluster: Cluster) -> None:
    move(cluster, "foo", 0, [3, 2])
    assert move(cluster, "foo", 0, [1, 2]) == OK
    assert (partition(cluster).replicas, partition(cluster).is_reassigning) == ((1, 2), False)


def test_a_new_reassignment_may_keep_replicas_that_the_previous_one_was_removing(cluster: Cluster) -> None:
    move(cluster, "foo", 0, [3, 2])
    assert move(cluster, "foo", 0, [1, 2, 3]) == OK
    propose(cluster, 1, "foo", 0, [1, 2, 3])
    assert (partition(cluster).replicas, partition(cluster).is_reassigning) == ((1, 2, 3), False)


def test_only_a_reassignment_in_progress_can_be_cancelled(cluster: Cluster) -> None:
    assert move(cluster, "foo", 0, None) == (ErrorCode.NO_REASSIGNMENT_IN_PROGRESS, None)


@pytest.mark.parametrize(
    ("name", "index", "replicas", "code", "message"),
    [
        ("bar", 0, [1], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "Unable to find a topic named bar."),
        ("foo", 9, [1], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, "Unable to find partition foo:9."),
        (
            "foo",
            0,
            [7],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes broker 7, but no such broker is registered.",
        ),
        (
            "foo",
            0,
            [],
            ErrorCode.INVALID_REPLICA_ASSIGNMENT,
            "The manual partition assignment includes an empty replica list.",
        ),
    ],
)
def test_invalid_reassignments_are_rejected(
    cluster: Cluster, name: str, index: int, replicas: list[int], code: ErrorCode, message: str
) -> None:
    assert move(cluster, name, index, replicas) == (code, message)


def test_a_request_can_forbid_changing_the_replication_factor(cluster: Cluster) -> None:
    assert move(cluster, "foo", 0, [1, 2, 3], resize=False) == (
        ErrorCode.INVALID_REPLICATION_FACTOR,
        "The replication factor is changed from 2 to 3",
    )
    assert move(cluster, "foo", 0, [1, 3], resize=False) == OK
    assert move(cluster, "foo", 0, [1, 4], resize=False) == OK


def test_reassignments_are_listed_only_for_the_requested_partitions(cluster: Cluster) -> None:
    move(cluster, "foo", 0, [3, 4])
    move(cluster, "foo", 1, [3, 4])
    assert moving(cluster) == [("foo", 0), ("foo", 1)]
    assert moving(cluster, [("foo", [1, 7]), ("bar", [0])]) == [("foo", 1)]
    assert moving(cluster, []) == []


class TestArithmetic:
    def test_replicas_being_removed_are_listed_after_the_target_replicas(self) -> None:
        assert reassign((1, 2, 3), (4, 3)) == Reassignment((4, 3, 1, 2), removing=(1, 2), adding=(4,))

    def test_shrinking_the_replica_set_requires_all_target_replicas_to_be_in_sync(self) -> None:
        move = reassign((0, 1, 2, 3, 4), (2, 3, 4, 5))
        assert move.completed((0, 1, 5)) is None
        assert move.completed((0, 1, 2, 3, 4, 5)) == ((2, 3, 4, 5), (2, 3, 4, 5))

    def test_a_same_size_reassignment_waits_only_for_the_added_replicas(self) -> None:
        assert reassign((1, 2), (1, 3)).completed((1, 2, 3)) == ((1, 3), (1, 3))
        assert reassign((1, 2), (1, 3)).completed((3,)) == ((1, 3), (3,))
        assert reassign((1, 2), (1, 3)).completed((1, 2)) is None

    def test_there_is_nothing_to_complete_without_a_reassignment(self) -> None:
        assert Reassignment((1, 2), (), ()).completed((1, 2)) is None

    def test_cancelling_a_reassignment_restores_the_original_replicas(self) -> None:
        back = revert_reassignment(
            a_partition(replicas=(3, 4, 1, 2), adding_replicas=(3, 4), removing_replicas=(1, 2), isr=(1, 3))
        )
        assert back == ((1, 2), (1,), False)

    def test_cancelling_is_unclean_if_only_new_replicas_are_in_sync(self) -> None:
        back = revert_reassignment(
            a_partition(replicas=(3, 1, 2), adding_replicas=(3,), removing_replicas=(1, 2), isr=(3,))
        )
        assert back == ((1, 2), (1,), True)
