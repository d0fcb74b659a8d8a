"""Tests that Apache Kafka can take over an Ottla data directory, and that Ottla can take it back."""

from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from ottla.cli.kafka.storage import main as storage
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import CLUSTER_ID, LATEST, ApacheKafka
from tests.system.interchange.releases import each_release

pytestmark = pytest.mark.needs("kafka")


def produce(bootstrap: str, *values: str) -> None:
    producer = Producer({"bootstrap.servers": bootstrap, "linger.ms": 0, "enable.idempotence": True})
    for value in values:
        producer.produce("orders", value=value)
    assert producer.flush(30) == 0


def consume(bootstrap: str, count: int) -> list[bytes | None]:
    """Consume the next records of the group and commit their offsets."""
    settings = {"bootstrap.servers": bootstrap, "group.id": "readers", "auto.offset.reset": "earliest"}
    consumer = Consumer(settings)
    consumer.subscribe(["orders"])
    found: list[bytes | None] = []
    while len(found) < count:
        message = consumer.poll(30)
        assert message is not None
        assert message.error() is None, message.error()
        found.append(message.value())
    consumer.commit(asynchronous=False)
    consumer.close()
    return found


@each_release
def test_kafka_takes_over_an_ottla_directory_after_a_kill(tmp_path: Path, release: str) -> None:
    hand_over(tmp_path, "kill", release)


@pytest.mark.slow
def test_kafka_takes_over_an_ottla_directory_after_a_clean_shutdown(tmp_path: Path) -> None:
    hand_over(tmp_path, "stop", LATEST)


def hand_over(tmp_path: Path, ending: str, release: str) -> None:
    """Run Ottla, Apache Kafka and Ottla again on the same directory."""
    session = {"broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "300"}
    ours = OttlaNode(tmp_path, overrides=[f"{key}={value}" for key, value in session.items()])
    kafka = ApacheKafka(tmp_path, overrides=session, version=release)
    kafka.port = ours.port
    arguments = ["format", "-t", CLUSTER_ID, "-c", str(kafka.configure()), "--standalone", "-r", release]
    assert storage.run(arguments) == 0
    ours.start()
    produce(ours.bootstrap, "1", "2")
    assert consume(ours.bootstrap, 2) == [b"1", b"2"]
    getattr(ours, ending)()
    kafka.start()
    try:
        produce(kafka.bootstrap, "3")
        assert consume(kafka.bootstrap, 1) == [b"3"]
    finally:
        getattr(kafka, ending)()
    ours.start()
    try:
        produce(ours.bootstrap, "4")
        assert consume(ours.bootstrap, 1) == [b"4"]
    finally:
        ours.kill()
