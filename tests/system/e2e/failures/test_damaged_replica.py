"""Tests for a flipped bit in one replica, and for the fixes in docs/operations/high-availability.md."""

import shutil
from pathlib import Path

import confluent_kafka
import pytest

from ottla.cli.main import run
from ottla.client import TopicPartition
from ottla.client.blocking import Consumer
from ottla.protocol.errors import ApiError
from ottla.protocol.records.batch import HEADER_SIZE
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.nodes.our_cluster import our_cluster
from tests.support.nodes.replicated import Replicated
from tests.support.waiting import wait_until

pytestmark = pytest.mark.integration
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


def first_value(bootstrap: str) -> bytes | None:
    with Consumer([], bootstrap_servers=bootstrap) as consumer:
        consumer.assign([TopicPartition("orders", 0)])
        return wait_until(consumer.poll)[0].value


def first_of_librdkafka(bootstrap: str) -> bytes | str | None:
    """Return the first value, or the name of the error."""
    consumer = confluent_kafka.Consumer({"bootstrap.servers": bootstrap, "group.id": "unused"})
    consumer.assign([confluent_kafka.TopicPartition("orders", 0, 0)])
    (message,) = consumer.consume(1, 30)
    consumer.close()
    return error.name() if (error := message.error()) else message.value()


def test_a_corrupt_record_reaches_no_consumer_and_status_shows_the_repair(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    with our_cluster(tmp_path, controllers=1, brokers=2) as cluster:
        damaged, intact = cluster.nodes_with("broker")
        orders = Replicated(damaged.bootstrap)
        orders.create([1, 2])
        orders.produce([20])
        orders.produce([21])
        damaged.stop()  # a broker trusts what it has just written
        flip_a_bit(damaged)
        damaged.start()
        wait_until(lambda: orders.isr, equals=[1, 2])
        elect(cluster.bootstrap, "preferred")
        wait_until(lambda: orders.leader, equals=1)

        assert first_of_librdkafka(cluster.bootstrap) == "INVALID_MSG"
        with pytest.raises(ApiError, match=r"orders-0.*`ottla status`.* seek past"):
            first_value(cluster.bootstrap)
        assert damaged.output_since_start.count(b"ERROR") == 1
        assert run(["status", cluster.bootstrap]) == 3
        status = " ".join(capsys.readouterr().out.split())
        assert "The replica of orders-0 on broker 1 is damaged at offset 0" in status
        assert "Stop broker 1" in status

        damaged.stop()
        assert first_value(intact.bootstrap) == b"20"
        shutil.rmtree(damaged.directory / "data/orders-0")
        damaged.start()
        wait_until(lambda: orders.isr, equals=[1, 2])
        assert orders.log_of(damaged) == orders.log_of(intact)
        assert b"ERROR" not in damaged.output_since_start


@pytest.mark.slow
@pytest.mark.needs("kafka")
def test_a_kafka_controller_does_not_elect_a_truncated_replica(tmp_path: Path) -> None:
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
