"""Tests for preferred and unclean elections with ElectLeaders."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.elect_leaders_request import ElectLeadersRequest, TopicPartitions
from ottla.server.core.controller.leadership.elections import ElectLeaders
from tests.server.core.controller.cluster import Cluster
from tests.server.core.controller.requests import propose

PREFERRED, UNCLEAN = 0, 1


def elect(
    cluster: Cluster, type_: int, *partitions: tuple[str, int]
) -> dict[str, list[tuple[int, ErrorCode]]]:
    wanted = [TopicPartitions(topic=name, partitions=[index]) for name, index in partitions] or None
    request = ElectLeadersRequest(election_type=type_, topic_partitions=wanted)
    response = cluster.run(ElectLeaders(request))
    return {
        topic.topic: [(each.partition_id, ErrorCode(each.error_code)) for each in topic.partition_result]
        for topic in response.replica_election_results
    }


def leader(cluster: Cluster, name: str = "foo", index: int = 0) -> int:
    partition = cluster.image.topics.partition(name, index)
    assert partition is not None
    return partition.leader


@pytest.fixture
def cluster() -> Cluster:
    """A cluster in which broker 2 leads a partition of foo, and the preferred leader 1 is in sync."""
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2], [2, 1]])
    cluster.heartbeat(1, want_fence=True)
    cluster.heartbeat(1)
    return cluster


def back_in_sync(cluster: Cluster) -> None:
    assert propose(cluster, 2, "foo", 0, [2, 1])[0] == ErrorCode.NONE


def test_an_in_sync_preferred_replica_becomes_leader_again(cluster: Cluster) -> None:
    back_in_sync(cluster)
    assert elect(cluster, PREFERRED, ("foo", 0)) == {"foo": [(0, ErrorCode.NONE)]}
    assert leader(cluster) == 1


def test_an_out_of_sync_preferred_replica_is_not_elected(cluster: Cluster) -> None:
    assert elect(cluster, PREFERRED, ("foo", 0)) == {"foo": [(0, ErrorCode.PREFERRED_LEADER_NOT_AVAILABLE)]}
    assert leader(cluster) == 2


def test_a_partition_led_by_its_preferred_replica_needs_no_election(cluster: Cluster) -> None:
    assert elect(cluster, PREFERRED, ("foo", 1)) == {"foo": [(1, ErrorCode.ELECTION_NOT_NEEDED)]}
    assert elect(cluster, UNCLEAN, ("foo", 0)) == {"foo": [(0, ErrorCode.ELECTION_NOT_NEEDED)]}


def test_electing_all_partitions_reports_only_those_that_needed_an_election(cluster: Cluster) -> None:
    back_in_sync(cluster)
    assert elect(cluster, PREFERRED) == {"foo": [(0, ErrorCode.NONE)]}


def test_any_live_replica_may_win_an_unclean_election() -> None:
    cluster = Cluster().start_brokers(1, 2)
    cluster.create_topic("foo", [[1, 2]])
    cluster.heartbeat(2, want_fence=True)
    cluster.heartbeat(1, want_fence=True)
    assert elect(cluster, UNCLEAN, ("foo", 0)) == {"foo": [(0, ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE)]}
    cluster.heartbeat(2)
    assert leader(cluster) == -1
    assert elect(cluster, UNCLEAN, ("foo", 0)) == {"foo": [(0, ErrorCode.NONE)]}
    partition = cluster.image.topics.partition("foo", 0)
    assert partition is not None
    assert (partition.leader, partition.isr, partition.leader_recovery_state) == (2, (2,), 1)


def test_unknown_partitions_return_an_error(cluster: Cluster) -> None:
    unknown = ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    assert elect(cluster, PREFERRED, ("bar", 0), ("foo", 7)) == {"bar": [(0, unknown)], "foo": [(7, unknown)]}


def test_an_unknown_election_type_is_rejected(cluster: Cluster) -> None:
    request = ElectLeadersRequest(
        election_type=2, topic_partitions=[TopicPartitions(topic="foo", partitions=[0])]
    )
    response = cluster.run(ElectLeaders(request))
    assert response.error_code == ErrorCode.INVALID_REQUEST
    assert response.replica_election_results[0].partition_result[0].error_message == "Unknown election type 2"
