"""Tests that Apache Kafka brokers work with three Ottla controllers."""

import json
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from tests.cli.kafka.kafka_tools import kafka_tools
from tests.cli.kafka.transcript import TOOLS
from tests.support.nodes.our_cluster import START_S, OurCluster, our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.waiting import wait_until
from tests.system.interchange.killed_leaders import check_killed_leaders
from tests.system.interchange.quorum.mixed_quorum import check_alive

pytestmark = [pytest.mark.needs("kafka"), pytest.mark.slow]
Tool = Callable[..., str]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[OurCluster]:
    properties = {"offsets.topic.replication.factor": "3"}
    directory = tmp_path_factory.mktemp("cluster")
    with our_cluster(directory, controllers=3, brokers=3, apache={1, 2, 3}, properties=properties) as cluster:
        yield cluster


@pytest.fixture
def tool(cluster: OurCluster) -> Iterator[Tool]:
    """A function that runs one of Kafka's tools and returns its output."""
    logging = cluster.nodes[1].directory / "log4j2.yaml"
    with kafka_tools(logging) as tools:

        def run(name: str, *arguments: str) -> str:
            command = ["--bootstrap-server", cluster.bootstrap, *arguments]
            out, err, code = tools.run(TOOLS[name].java_class, command, "")
            assert code == 0, out + err
            return out

        yield run


def test_kafka_tools_create_alter_reassign_elect_and_delete(
    cluster: OurCluster, tool: Tool, tmp_path: Path
) -> None:
    orders = Replicated(cluster.bootstrap)
    tool("kafka-topics", "--create", "--topic", "orders", "--replica-assignment", "1:2")
    sent = orders.produce(range(20))

    tool("kafka-configs", "--alter", "--topic", "orders", "--add-config", "retention.ms=3600000")
    assert "retention.ms=3600000" in tool("kafka-configs", "--describe", "--topic", "orders")
    tool("kafka-topics", "--alter", "--topic", "orders", "--partitions", "2")

    moves = tmp_path / "moves.json"
    moves.write_text(_moved("orders", [3, 2]))
    tool("kafka-reassign-partitions", "--execute", "--reassignment-json-file", str(moves))
    verify = ("kafka-reassign-partitions", "--verify", "--reassignment-json-file", str(moves))
    wait_until(lambda: "orders-0 is completed" in tool(*verify), "the reassignment")
    assert orders.isr == [2, 3]

    cluster.nodes[3].stop()
    wait_until(lambda: orders.leader, "the other replica to lead", equals=2, timeout_s=30)
    cluster.start_stopped()
    wait_until(lambda: orders.isr, "the preferred leader to join the ISR", equals=[2, 3])
    if orders.leader != 3:
        tool("kafka-leader-election", "--election-type", "preferred", "--topic", "orders", "--partition", "0")
    wait_until(lambda: orders.leader, "the election of the preferred leader", equals=3, timeout_s=30)
    assert orders.consume(20) == sent

    tool("kafka-topics", "--delete", "--topic", "orders")
    wait_until(
        lambda: "orders" not in tool("kafka-topics", "--list").split(),
        "the deletion of the topic",
        timeout_s=30,
    )
    check_alive(cluster)


def test_a_rolling_restart_does_not_lose_records(cluster: OurCluster) -> None:
    orders = Replicated(cluster.bootstrap, "rolled-over")
    orders.create(min_insync_replicas="2")
    with Traffic(orders) as traffic:
        for node in cluster.nodes.values():
            node.stop()
            node.start(START_S)
            wait_until(lambda: orders.isr, "a full ISR", equals=[1, 2, 3])
    traffic.check()
    check_alive(cluster)


def test_killing_leaders_does_not_lose_or_duplicate_records(cluster: OurCluster) -> None:
    orders = Replicated(cluster.bootstrap, "survivors")
    orders.create(min_insync_replicas="2")
    check_killed_leaders(orders, cluster)
    check_alive(cluster)


def _moved(topic: str, replicas: list[int]) -> str:
    return json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "replicas": replicas}]})
