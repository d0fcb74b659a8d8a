"""The partitions of a large broker change in passes, so that no decision blocks the controller."""

import pytest

from ottla.server.core.controller.activation import Activate
from ottla.server.core.controller.failover import CHANGES_PER_PASS_MAX, ContinueFailover
from ottla.server.core.metadata.partitions import NO_LEADER
from tests.server.core.controller.cluster import Cluster
from tests.server.requests.node_in_process import called_files

_MANY = 2 * CHANGES_PER_PASS_MAX + 1


def _large_cluster(*replicas: int) -> Cluster:
    cluster = Cluster(elr=True).start_brokers(1, 2)
    cluster.create_topic("wide", [replicas] * _MANY)
    return cluster


def _led_by(cluster: Cluster, broker_id: int) -> int:
    topic = cluster.image.topics.by_name("wide")
    assert topic is not None
    return sum(partition.leader == broker_id for _, partition in topic.sorted_partitions())


def test_a_fenced_broker_loses_its_partitions_in_passes() -> None:
    cluster = _large_cluster(1, 2)
    assert cluster.heartbeat(1, want_fence=True).is_fenced
    assert _led_by(cluster, 2) == CHANGES_PER_PASS_MAX
    cluster.pass_ms(100)
    assert _led_by(cluster, 2) == _MANY


def test_a_new_controller_does_the_remaining_passes() -> None:
    cluster = _large_cluster(1, 2)
    cluster.heartbeat(1, want_fence=True)
    cluster.timers.clear()
    cluster.run(Activate([]))
    cluster.pass_ms(100)
    assert _led_by(cluster, 2) == _MANY


def test_a_broker_may_stop_only_when_the_others_know_the_last_pass() -> None:
    cluster = _large_cluster(1, 2)
    cluster.heartbeat(1, want_shut_down=True)
    cluster.heartbeat(2)
    assert not cluster.heartbeat(1, want_shut_down=True).should_shut_down
    cluster.pass_ms(100)
    assert not cluster.heartbeat(1, want_shut_down=True).should_shut_down
    cluster.heartbeat(2)
    assert cluster.heartbeat(1, want_shut_down=True).should_shut_down


def test_a_broker_that_returns_gets_its_partitions_in_passes() -> None:
    cluster = _large_cluster(1)
    cluster.heartbeat(1, want_fence=True)
    cluster.pass_ms(100)
    assert _led_by(cluster, NO_LEADER) == _MANY
    cluster.heartbeat(1)
    assert _led_by(cluster, 1) == CHANGES_PER_PASS_MAX
    cluster.pass_ms(100)
    assert _led_by(cluster, 1) == _MANY


@pytest.mark.parametrize("elr", [False, True])
def test_a_pass_builds_no_changes_for_partitions_that_stay_without_a_leader(elr: bool) -> None:
    cluster = Cluster(elr=elr).start_brokers(1, 2)
    cluster.create_topic("wide", [(1,)] * 3)
    cluster.heartbeat(1, want_fence=True)
    with called_files() as files:
        cluster.run(ContinueFailover())
    assert "server/core/controller/failover.py" in files
    assert "server/core/controller/partition_change.py" not in files
