"""Tests that a cluster node keeps working if it can't import any modules after startup.

An import fails if the node has no free file descriptor, or if an upgrade has replaced its files.
"""

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from ottla.client.blocking import Consumer, Producer
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import OurCluster
from tests.support.nodes.replicated import Replicated
from tests.support.paths import sources
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration
_SITECUSTOMIZE = """
import logging, sys

class Refusal:
    def find_spec(self, name, path=None, target=None):
        print("Refused to import", name, flush=True)
        raise OSError(24, "Too many open files")

def refuse_after_the_start(record):
    if record.msg.endswith("started"):
        sys.meta_path.insert(0, Refusal())
    return True

logging.getLogger("kafka.server.KafkaServer").addFilter(refuse_after_the_start)
"""
_PROPERTIES = {
    "log.flush.interval.messages": "1",
    "metadata.log.max.record.bytes.between.snapshots": "1000",
    "transaction.state.log.num.partitions": "3",
}


@pytest.fixture(
    params=[
        pytest.param({"combined": 3}, id="combined"),
        pytest.param({"controllers": 3, "brokers": 3}, id="separate", marks=pytest.mark.slow),
    ]
)
def cluster(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[OurCluster]:
    (tmp_path / "sitecustomize.py").write_text(_SITECUSTOMIZE)
    cluster = OurCluster(tmp_path, properties=_PROPERTIES, **request.param)
    for node in cluster.nodes.values():
        node.environment["PYTHONPATH"] = f"{tmp_path}:{sources()}"
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.kill()
        output = "".join(node.output.read_text() for node in cluster.nodes.values())
        assert set(re.findall(r"Refused to import (\S+)", output)) == set()


def stop(node: OttlaNode) -> None:
    node.stop()
    assert b"shut down completed" in node.output_since_start


def test_a_cluster_replicates_elects_commits_and_shuts_down_without_imports(cluster: OurCluster) -> None:
    orders = Replicated(cluster.bootstrap)
    orders.create([1, 2, 3])
    sent = orders.produce(range(3))
    with (
        Producer(
            bootstrap_servers=cluster.bootstrap, transactional_id="t", compression_type="lz4"
        ) as producer,
        producer.transaction(),
    ):
        producer.send("orders", bytes(1_000))
    assert orders.consume(3) == sent

    cluster.nodes[1].kill()
    wait_until(lambda: orders.isr, equals=[2, 3], timeout_s=60)
    cluster.start_stopped()
    wait_until(lambda: orders.isr, equals=[1, 2, 3])

    epoch, active = cluster.active_controller()
    stop(cluster.nodes[active])
    cluster.next_controller(epoch)
    with Consumer("orders", bootstrap_servers=cluster.bootstrap, group_id="modern") as consumer:
        wait_until(consumer.poll)
        consumer.commit()

    for node in cluster.nodes.values():
        stop(node)
        snapshots = node.directory.glob("data/__cluster_metadata-0/*.checkpoint")
        assert any(int(snapshot.name[:20]) for snapshot in snapshots)
