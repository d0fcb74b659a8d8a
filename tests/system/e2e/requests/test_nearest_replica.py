"""Tests for fetching from the closest replica (KIP-392)."""

import signal
import subprocess
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from ottla.client import blocking
from ottla.server.core.replication.config import RACK_AWARE
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.oracle.apache_kafka import java

PROPERTIES = {
    "broker.rack": "room-{id}",
    "replica.selector.class": RACK_AWARE,
    "broker.session.timeout.ms": "120000",  # a paused broker stays in the cluster, and keeps its leadership
}


@pytest.mark.slow
def test_a_consumer_reads_from_the_replica_in_its_rack(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=PROPERTIES) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        orders.produce(range(3))
        # Two brokers are too few for `__consumer_offsets`, so a commit in `close` would wait for 45 s.
        group = {"group.id": "x", "enable.auto.commit": False}
        near = Consumer({"bootstrap.servers": cluster.bootstrap, "client.rack": "room-2", **group})
        near.assign([TopicPartition(orders.topic, orders.index, 0)])
        assert len(near.consume(3, TIMEOUT_S)) == 3
        cluster.nodes[1].send(signal.SIGSTOP)
        near.seek(TopicPartition(orders.topic, orders.index, 0))
        assert [message.value() for message in near.consume(3, TIMEOUT_S)] == [b"0", b"1", b"2"]
        cluster.nodes[1].send(signal.SIGCONT)
        near.close()


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_a_java_consumer_receives_new_records_from_a_follower_immediately(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=PROPERTIES) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        orders.produce([0])
        settings = "client.rack=room-2", "fetch.max.wait.ms=60000", "request.timeout.ms=90000"
        command = java(
            "org.apache.kafka.tools.consumer.ConsoleConsumer",
            *(
                "--bootstrap-server",
                cluster.bootstrap,
                "--topic",
                orders.topic,
                "--partition",
                str(orders.index),
            ),
            *("--offset", "earliest", "--timeout-ms", "30000"),
            *(f"--command-property={each}" for each in settings),
        )
        with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as consumer:
            assert consumer.stdout is not None
            lines = [consumer.stdout.readline()]
            for number in (1, 2):
                orders.produce([number])
                lines.append(consumer.stdout.readline())
            consumer.kill()
        assert lines == ["0\n", "1\n", "2\n"]


def test_the_python_client_reads_from_the_replica_in_its_rack(tmp_path: Path) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2, properties=PROPERTIES) as cluster:
        orders = Replicated(cluster.bootstrap)
        orders.create(replicas=[1, 2])
        orders.produce(range(1))
        with blocking.Consumer(
            orders.topic,
            bootstrap_servers=cluster.bootstrap,
            client_rack="room-2",
            auto_offset_reset="earliest",
        ) as near:
            [record] = near.poll(timeout_ms=TIMEOUT_S * 1000)
            cluster.nodes[1].send(signal.SIGSTOP)
            near.seek(near.assignment[0], 0)
            again = near.poll(timeout_ms=TIMEOUT_S * 1000)
            cluster.nodes[1].send(signal.SIGCONT)
        assert again == [record]
