"""Tests for a consumer group with both Java and librdkafka members (KIP-848)."""

import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from tests.support.nodes.replicated import TIMEOUT_S, Replicated
from tests.support.nodes.served import Served, serving
from tests.support.oracle.apache_kafka import java
from tests.support.waiting import wait_until

pytestmark = pytest.mark.needs("kafka")
GROUP, TOPIC, PARTITIONS = "ward", "pulse", {0, 1, 2, 3}
SETTINGS = (
    "offsets.topic.num.partitions=1",
    "group.consumer.min.session.timeout.ms=8000",
    "group.consumer.session.timeout.ms=8000",
    "group.consumer.min.heartbeat.interval.ms=200",
    "group.consumer.heartbeat.interval.ms=200",
)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Served]:
    with serving(tmp_path, *SETTINGS) as served:
        assert served.create(TOPIC, len(PARTITIONS)) is ErrorCode.NONE
        yield served


@pytest.fixture
def java_consumer(node: Served) -> Iterator[subprocess.Popen[str]]:
    """Kafka's console consumer, which prints the values and commits their offsets."""
    command = java(
        "org.apache.kafka.tools.consumer.ConsoleConsumer",
        *("--bootstrap-server", f"127.0.0.1:{node.port}", "--topic", TOPIC, "--from-beginning"),
        *("--group", GROUP, "--command-property", "group.protocol=consumer"),
        *("--command-property", "auto.commit.interval.ms=100"),
    )
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as process:
        yield process
        process.kill()


@pytest.fixture
def librdkafka(node: Served) -> Iterator[Consumer]:
    settings = {"group.id": GROUP, "group.protocol": "consumer", "auto.offset.reset": "earliest"}
    with closing(Consumer({"bootstrap.servers": f"127.0.0.1:{node.port}", **settings})) as consumer:
        consumer.subscribe([TOPIC])
        yield consumer


def has_two_stable_members(node: Served) -> bool:
    (group,) = node.ask(ConsumerGroupDescribeRequest(group_ids=[GROUP]), 1).groups
    return bool(group.group_state == "Stable" and len(group.members) == 2)


def produce_to_each_partition(node: Served, first_value: int) -> None:
    for index in PARTITIONS:
        Replicated(f"127.0.0.1:{node.port}", TOPIC, index).produce([first_value + index])


def read(consumer: Consumer, count: int) -> set[int]:
    return {int(record.value() or b"") for record in consumer.consume(count, TIMEOUT_S)}


def committed_offsets(consumer: Consumer, partitions: set[int]) -> list[int]:
    found = consumer.committed([TopicPartition(TOPIC, index) for index in partitions], TIMEOUT_S)
    return [each.offset for each in found]


@pytest.mark.slow
def test_librdkafka_shares_a_topic_with_a_java_consumer_and_takes_over_when_it_dies(
    node: Served, java_consumer: subprocess.Popen[str], librdkafka: Consumer
) -> None:
    wait_until(lambda: librdkafka.poll(0) is None and has_two_stable_members(node), "both members to join")
    produce_to_each_partition(node, first_value=0)
    left_to_java = PARTITIONS - read(librdkafka, 2)
    wait_until(
        lambda: committed_offsets(librdkafka, left_to_java), "the Java consumer to commit", equals=[1, 1]
    )

    java_consumer.kill()
    printed, _ = java_consumer.communicate()
    assert set(map(int, printed.split())) == left_to_java

    produce_to_each_partition(node, first_value=10)
    assert read(librdkafka, 4) == {10, 11, 12, 13}
