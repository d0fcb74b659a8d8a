"""Tests for valid and invalid ISR proposals in AlterPartition."""

from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.alter_partition_request import (
    AlterPartitionRequest,
    PartitionData,
    TopicData,
)
from ottla.server.core.controller.isr import AlterPartition
from tests.server.core.controller.cluster import Cluster
from tests.server.core.controller.requests import move, partition, propose


@pytest.fixture
def cluster() -> Cluster:
    cluster = Cluster().start_brokers(1, 2, 3)
    cluster.create_topic("foo", [[1, 2, 3]])
    return cluster


@pytest.mark.parametrize("version", [2, 3])
def test_the_leader_can_shrink_and_expand_the_isr(cluster: Cluster, version: int) -> None:
    assert propose(cluster, 1, "foo", 0, [1, 2], version=version) == (ErrorCode.NONE, (1, 1, [1, 2]))
    assert propose(cluster, 1, "foo", 0, [1, 2, 3], version=version) == (ErrorCode.NONE, (1, 2, [1, 2, 3]))
    assert partition(cluster).leader_epoch == 0


def test_an_unchanged_isr_succeeds_and_writes_nothing(cluster: Cluster) -> None:
    records = len(cluster.log)
    assert propose(cluster, 1, "foo", 0, [1, 2, 3]) == (ErrorCode.NONE, (1, 0, [1, 2, 3]))
    assert len(cluster.log) == records


@pytest.mark.parametrize(
    ("changes", "isr", "code"),
    [
        ({"leader_epoch": 1}, [1], ErrorCode.NOT_CONTROLLER),
        ({"partition_epoch": 7}, [1], ErrorCode.NOT_CONTROLLER),
        ({"leader_epoch": -1}, [1], ErrorCode.FENCED_LEADER_EPOCH),
        ({"partition_epoch": -1}, [1], ErrorCode.INVALID_UPDATE_VERSION),
        ({}, [1, 4], ErrorCode.INVALID_REQUEST),
        ({}, [1, 2, 2], ErrorCode.INVALID_REQUEST),
        ({}, [2, 3], ErrorCode.INVALID_REQUEST),
        ({}, [], ErrorCode.INVALID_REQUEST),
        ({"leader_recovery_state": 1}, [1], ErrorCode.INVALID_REQUEST),
        ({"leader_recovery_state": 1}, [1, 2], ErrorCode.INVALID_REQUEST),
        ({"leader_recovery_state": 5}, [1], ErrorCode.INVALID_REQUEST),
        ({"epochs": {2: 99}}, [1, 2], ErrorCode.INELIGIBLE_REPLICA),
        ({"partition_index": 9}, [1], ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
    ],
)
def test_an_invalid_proposal_is_rejected(
    cluster: Cluster, changes: dict[str, Any], isr: list[int], code: ErrorCode
) -> None:
    records = len(cluster.log)
    assert propose(cluster, 1, "foo", 0, isr, **changes)[0] == code
    assert len(cluster.log) == records


def test_only_the_leader_may_propose(cluster: Cluster) -> None:
    assert propose(cluster, 2, "foo", 0, [1, 2])[0] == ErrorCode.INVALID_REQUEST


def test_replicas_with_current_broker_epochs_may_join_the_isr(cluster: Cluster) -> None:
    broker = cluster.image.brokers.get(2)
    assert broker is not None
    assert propose(cluster, 1, "foo", 0, [1, 2], epochs={2: broker.epoch})[0] == ErrorCode.NONE


def test_fenced_or_shutting_down_brokers_cannot_join_an_isr(cluster: Cluster) -> None:
    cluster.heartbeat(2, want_fence=True)
    assert propose(cluster, 1, "foo", 0, [1, 2, 3])[0] == ErrorCode.INELIGIBLE_REPLICA
    cluster.create_topic("bar", [[3, 1]])
    cluster.heartbeat(3, want_shut_down=True)
    assert propose(cluster, 1, "foo", 0, [1, 3])[0] == ErrorCode.INELIGIBLE_REPLICA


def test_a_recovering_leader_can_mark_its_recovery_as_complete(cluster: Cluster) -> None:
    for broker_id in (2, 3, 1):
        cluster.heartbeat(broker_id, want_fence=True)
    cluster.config = cluster.config._replace(unclean_leader_election_enable=True)
    cluster.heartbeat(2)
    assert (partition(cluster).leader, partition(cluster).leader_recovery_state) == (2, 1)
    assert propose(cluster, 2, "foo", 0, [2], leader_recovery_state=1)[0] == ErrorCode.NONE
    assert propose(cluster, 2, "foo", 0, [2], leader_recovery_state=0)[0] == ErrorCode.NONE
    assert partition(cluster).leader_recovery_state == 0


def test_an_unknown_topic_returns_an_error_for_each_partition(cluster: Cluster) -> None:
    broker = cluster.image.brokers.get(1)
    assert broker is not None
    data = TopicData(topic_id=b"u" * 16, partitions=[PartitionData(partition_index=n) for n in (0, 1)])
    request = AlterPartitionRequest(broker_id=1, broker_epoch=broker.epoch, topics=[data])
    response = cluster.run(AlterPartition(request, 3))
    assert [each.error_code for each in response.topics[0].partitions] == [ErrorCode.UNKNOWN_TOPIC_ID] * 2


def test_a_request_from_a_stale_broker_is_rejected(cluster: Cluster) -> None:
    request = AlterPartitionRequest(broker_id=1, broker_epoch=0, topics=[TopicData()])
    response = cluster.run(AlterPartition(request, 3))
    assert (response.error_code, response.topics) == (ErrorCode.STALE_BROKER_EPOCH, [])


def test_the_old_leader_receives_an_error_if_its_isr_change_moves_leadership(cluster: Cluster) -> None:
    assert move(cluster, "foo", 0, [2, 3]) == (ErrorCode.NONE, None)
    assert partition(cluster).replicas == (2, 3)
    assert partition(cluster).leader == 2
