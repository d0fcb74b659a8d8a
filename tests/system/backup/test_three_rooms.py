"""Tests that a cluster spanning three server rooms survives the loss of one without operator action."""

import shutil
from contextlib import ExitStack
from pathlib import Path

import pytest
from confluent_kafka import Producer

from tests.support.nodes.our_cluster import OurCluster
from tests.system.backup.commands import committed

_PARTITIONS = range(6)
_SETTINGS = {"default.replication.factor": "3", "min.insync.replicas": "2", "num.partitions": "6"}


@pytest.mark.slow
def test_no_records_are_lost_when_the_room_with_the_active_controller_fails(tmp_path: Path) -> None:
    cluster = OurCluster(tmp_path, controllers=3, brokers=6, properties=_SETTINGS)
    for node_id in range(1, 7):
        cluster.nodes[node_id].overrides = [f"broker.rack=room-{node_id % 3}"]
    with ExitStack() as stack:
        stack.callback(cluster.kill)
        cluster.start()
        producer = Producer({"bootstrap.servers": cluster.bootstrap})
        for partition in _PARTITIONS:
            producer.produce("vitals", b"before", partition=partition)
        assert producer.flush(60) == 0

        _, controller = cluster.active_controller()
        for node_id in (controller, controller - 100, controller - 97):
            cluster.nodes[node_id].kill()
            shutil.rmtree(cluster.nodes[node_id].directory / "data")

        for partition in _PARTITIONS:
            producer.produce("vitals", b"after", partition=partition)
        assert producer.flush(120) == 0
        for partition in _PARTITIONS:
            assert committed(cluster.bootstrap, "vitals", partition) == [b"before", b"after"]
