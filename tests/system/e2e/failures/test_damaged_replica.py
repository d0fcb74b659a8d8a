"""A flipped bit in one replica, and the remedies of docs/server/log.md."""

from pathlib import Path

import pytest

from ottla.cli.main import run
from ottla.protocol.records.batch import HEADER_SIZE
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
_PROPERTIES = {"log.flush.interval.messages": "1", "log.flush.offset.checkpoint.interval.ms": "200"}


def flip_a_bit(node: OttlaNode) -> None:
    (segment,) = node.directory.glob("data/orders-0/*.log")
    content = bytearray(segment.read_bytes())
    content[HEADER_SIZE + 6] ^= 1  # in the first value
    segment.write_bytes(content)


def elect(bootstrap: str, kind: str) -> None:
    run(
        [
            "leader-election",
            "--bootstrap-server",
            bootstrap,
            "--election-type",
            kind,
            "--all-topic-partitions",
        ]
    )


@pytest.mark.needs("kafka")
def test_a_controller_of_apache_kafka_elects_no_shortened_replica(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, apache={101}, properties=_PROPERTIES) as cluster:
        damaged, intact = cluster.nodes_with("broker")
        orders = Replicated(damaged.bootstrap)
        orders.create([1, 2])
        orders.produce(range(10))
        complete = orders.log_of(intact)
        checkpoint = damaged.directory / "data/recovery-point-offset-checkpoint"
        wait_until(lambda: "orders 0 9" in checkpoint.read_text())
        intact.stop()
        flip_a_bit(damaged)
        for _ in range(2):
            damaged.kill()
            cluster.start_stopped()
            assert orders.leader == -1
        elect(cluster.bootstrap, "unclean")
        wait_until(lambda: orders.isr, equals=[1, 2])
        assert orders.log_of(damaged) == orders.log_of(intact) == complete
