"""Tests for the procedures in docs/operations/maintenance.md that move a cluster between Ottla and
Apache Kafka."""

from contextlib import closing
from pathlib import Path
from types import TracebackType

import pytest
from confluent_kafka import Consumer, TopicPartition

from ottla.cli.main import run
from ottla.client.blocking import Admin
from ottla.protocol.ids import TopicPartition as Partition
from tests.docs.page_runner import PageRunner
from tests.docs.sections import Sections
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import ApacheNode, OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.paths import ROOT
from tests.support.repeated import Repeated
from tests.support.waiting import wait_until
from tests.system.chaos.traffic import Traffic
from tests.system.e2e.operations.test_moves import is_moving, is_throttled, slow_decommission
from tests.system.interchange.killed_leaders import (
    kill_active_controllers,
    kill_leaders_of,
    until_logs_are_equal,
)
from tests.system.interchange.releases import each_release

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow, pytest.mark.alone]  # its JVMs starve other tests
PARTITIONS = 3
FIRST_BROKER, FIRST_CONTROLLER = 1, 101


def test_a_cluster_moves_to_kafka_and_back_without_loss_or_rebalance(tmp_path: Path) -> None:
    """Leaders of both implementations are killed while the cluster is mixed."""
    replicated = {"offsets.topic.replication.factor": "3", "min.insync.replicas": "2"}
    with our_cluster(tmp_path, controllers=3, brokers=3, properties=replicated) as cluster:
        topics = [Replicated(cluster.bootstrap, "orders", index) for index in range(PARTITIONS)]
        topics[-1].create(replicas=[1, 2, 3])
        traffic = Traffic(cluster.bootstrap, [Partition("orders", index) for index in range(PARTITIONS)])
        with Group(cluster.bootstrap) as group:
            for kind in (ApacheNode, OttlaNode):
                for node_id in cluster.nodes:
                    wait_until(lambda: all(each.isr == [1, 2, 3] for each in topics), "a full ISR")
                    replace_node(kind, cluster, node_id)
                    if kind is ApacheNode and node_id == FIRST_BROKER:
                        kill_leaders_of(topics[0], cluster)
                    if kind is ApacheNode and node_id == FIRST_CONTROLLER:
                        kill_active_controllers(cluster)
            traffic.finish()
            ends = {each.partition: end for each, end in traffic.log_ends().items()}
            wait_until(lambda: group.read, "the end offsets of the group", equals=ends)
        assert group.assignments == 1
        for each in topics:
            until_logs_are_equal(each, cluster)


@each_release
def test_a_cluster_moves_to_new_kafka_brokers_without_data_loss(tmp_path: Path, release: str) -> None:
    """At the end no node of Ottla is left, and the commands still work."""
    two = {
        "offsets.topic.replication.factor": "2",
        "transaction.state.log.replication.factor": "2",
        "transaction.state.log.min.isr": "1",
    }
    with our_cluster(
        tmp_path, controllers=1, brokers=4, apache={3, 4}, properties=two, release=release
    ) as cluster:
        new = f"{cluster.nodes[3].bootstrap},{cluster.nodes[4].bootstrap}"
        Replicated(new, "orders", PARTITIONS - 1).create(replicas=[1, 2])
        traffic = Traffic(new, [Partition("orders", index) for index in range(PARTITIONS)])
        with closing(PageRunner(ROOT, timeout_s=200)) as runner:
            Sections(ROOT / "docs/operations/maintenance.md", runner).run(
                "With new brokers", old="1,2", new=new
            )
        for old in (1, 2):
            cluster.nodes.pop(old).stop()
        traffic.finish()
        replace_node(ApacheNode, cluster, FIRST_CONTROLLER)
        assert run(["may-stop", "3", new, "--timeout=60"]) == 0
        with Admin(bootstrap_servers=new) as admin:
            topics = [f"--topic={topic.name}" for topic in admin.list_topics()]
        assert run(["rebalance", new, *topics, "--replication-factor=1", "--yes"]) == 0
        with Admin(bootstrap_servers=new) as admin:
            admin.delete_topics(["orders"])  # or it would fill the first batch of moves
        large = Replicated(new, "large")
        large.create(replicas=[3])
        large.fill(5_000_000)
        with slow_decommission(cluster, "3"):
            assert run(["may-stop", "3", new, "--timeout=3"]) == 3
        assert is_moving(cluster), "the throttle works"
        assert run(["decommission", "3", new, "--yes"]) == 0
        wait_until(lambda: is_throttled(cluster), equals=False)


def replace_node(kind: type[OttlaNode], cluster: OurCluster, node_id: int) -> None:
    """Stop the node, and start the other implementation on the same directory with the same file."""
    before = cluster.nodes[node_id]
    before.stop()
    node = kind(before.directory, before.properties, port=before.port)
    node.controller_port = before.controller_port
    cluster.nodes[node_id] = node
    node.start(120)


class Group(Repeated):
    """A group member in its own thread. It checks that it consumes each record once and in order."""

    def __init__(self, bootstrap: str) -> None:
        super().__init__(self._consume, pause_s=0)
        self.read: dict[int, int] = {}
        """Next offset by partition."""
        self.assignments = 0
        self._consumer = Consumer(
            {
                "bootstrap.servers": bootstrap,
                "group.id": "ward",
                "auto.offset.reset": "earliest",
                "reconnect.backoff.max.ms": 200,
                "auto.commit.interval.ms": 500,
                "log_level": 0,
            }
        )
        self._consumer.subscribe(["orders"], on_assign=self._count_assignment)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        super().__exit__(kind, error, trace)
        self._consumer.close()

    def _count_assignment(self, consumer: Consumer, partitions: list[TopicPartition]) -> None:
        self.assignments += 1

    def _consume(self) -> None:
        message = self._consumer.poll(0.2)
        if message is None or message.error() is not None:
            return
        partition, offset = message.partition(), message.offset()
        assert partition is not None
        assert offset == self.read.get(partition, 0), "records are consumed once and in order"
        self.read[partition] = offset + 1
