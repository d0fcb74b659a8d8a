"""Tests for clusters with separate controllers and brokers, and for clusters with combined nodes."""

import signal
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import pytest
from confluent_kafka.admin import AdminClient, NewTopic

from tests.support.nodes.our_cluster import our_cluster
from tests.support.waiting import wait_until

KINDS = {"separate": {"controllers": 3, "brokers": 3}, "combined": {"combined": 3}}


@pytest.mark.parametrize("kind", KINDS)
def test_a_topic_created_through_one_broker_is_visible_on_all_brokers(tmp_path: Path, kind: str) -> None:
    with our_cluster(tmp_path, **KINDS[kind]) as cluster:
        first, *_ = cluster.nodes_with("broker")
        admin = AdminClient({"bootstrap.servers": first.bootstrap})
        admin.create_topics([NewTopic("orders", 6, 3)])["orders"].result(10)
        seen = [_placement(node.bootstrap) for node in cluster.nodes_with("broker")]
        assert [sorted(replicas) for replicas in seen[0].values()] == [[1, 2, 3]] * 6
        assert {replicas[0] for replicas in seen[0].values()} == {1, 2, 3}
        assert seen == [seen[0]] * 3


def test_each_broker_returns_itself_as_the_controller_to_clients(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        for node_id, node in cluster.nodes.items():
            if node in cluster.nodes_with("broker"):
                # A broker returns another one until its metadata contains its own registration.
                wait_until(partial(_returns_itself, node.bootstrap, node_id), "a broker that returns itself")


def _returns_itself(bootstrap: str, node_id: int) -> bool:
    return AdminClient({"bootstrap.servers": bootstrap}).list_topics(timeout=10).controller_id == node_id


def _placement(bootstrap: str) -> Mapping[int, list[int]]:
    """Wait until this broker knows the topic. Returns the replicas of each partition."""
    admin = AdminClient({"bootstrap.servers": bootstrap})
    partitions = wait_until(
        lambda: admin.list_topics("orders", timeout=10).topics["orders"].partitions, "the topic"
    )
    return {index: partition.replicas for index, partition in partitions.items()}


def test_a_broker_can_stop_without_a_controller_and_a_second_signal_stops_it_immediately(
    tmp_path: Path,
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        [controller] = cluster.nodes_with("controller")
        controller.kill()
        other, interrupted = cluster.nodes_with("broker")
        interrupted.send(signal.SIGINT)
        wait_until(
            lambda: b"due to signal SIGINT" in interrupted.output_since_start,
            "the shutdown to start",
            timeout_s=10,
        )
        interrupted.stop()
        assert b"shut down completed" not in interrupted.output_since_start
        other.stop()
        assert b"so stopping without a handover" in other.output_since_start
        assert b"shut down completed" in other.output_since_start
