"""Tests that a reformatted controller in a static quorum doesn't vote committed metadata away."""

import shutil
from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import START_S, OurCluster, our_cluster
from tests.support.waiting import wait_until
from tests.system.e2e.failures.test_cluster_recovery import create, topics

pytestmark = pytest.mark.slow

_METADATA = "data/__cluster_metadata-0"


def _reformat_one_while_another_is_down(cluster: OurCluster) -> tuple[OttlaNode, OttlaNode]:
    """Leave `payments` only on a stopped controller. Return the reformatted and the lagging controller."""
    create(cluster, "orders")
    epoch, active = cluster.active_controller()
    empty, lagging = (node for node in cluster.nodes_with("controller") if node is not cluster.nodes[active])
    lagging.kill()
    create(cluster, "payments")
    cluster.kill()

    shutil.rmtree(empty.directory / "data")
    cluster.format(empty)
    empty.launch()
    lagging.launch()

    def has_elected() -> bool:
        return cluster.active_controller()[0] > epoch

    wait_until(
        lambda: has_elected() or "Start all the other controllers" in empty.output.read_text(),
        "an election, or the advice to start the missing controller",
        timeout_s=60,
    )
    assert not has_elected(), "a controller without `payments` was elected"
    return empty, lagging


def test_a_topic_survives_a_reformatted_controller(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=3, brokers=2) as cluster:
        _reformat_one_while_another_is_down(cluster)

        cluster.start_stopped()

        assert {"orders", "payments"} <= topics(cluster.bootstrap)
        create(cluster, "after")


def test_copying_the_metadata_directory_restores_a_quorum_without_the_lost_controller(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=3, brokers=2) as cluster:
        empty, lagging = _reformat_one_while_another_is_down(cluster)
        cluster.kill()

        shutil.rmtree(empty.directory / _METADATA)
        shutil.copytree(lagging.directory / _METADATA, empty.directory / _METADATA)
        # The brokers have seen `payments`, so they would reject a quorum that has lost it.
        for broker in cluster.nodes_with("broker"):
            shutil.rmtree(broker.directory / _METADATA)
        survivors = [empty, lagging, *cluster.nodes_with("broker")]
        for node in survivors:
            node.launch()
        for node in survivors:
            node.wait_until_started(START_S)

        create(cluster, "after")
        assert "after" in topics(cluster.bootstrap)
