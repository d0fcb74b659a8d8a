"""Tests that consumers using the new protocol keep their partitions when moving from Apache Kafka to Ottla
and back."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer
from confluent_kafka.admin import AdminClient, NewTopic

from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from tests.support.nodes.ottla_node import OttlaNode
from tests.support.oracle.apache_kafka import ApacheKafka
from tests.support.waiting import wait_until
from tests.system.differential.recorder import Recorder

pytestmark = pytest.mark.needs("kafka")
FAST = {"group.consumer.min.heartbeat.interval.ms": "200", "group.consumer.heartbeat.interval.ms": "200"}


@pytest.fixture
def kafka(tmp_path: Path) -> Iterator[ApacheKafka]:
    node = ApacheKafka(tmp_path / "kafka", overrides=FAST)
    node.format()
    try:
        node.start()
        yield node
    finally:
        node.kill()


def described(port: int) -> Any:
    recorder = Recorder(port)
    response = recorder.send("consumer_group_describe", 1, ConsumerGroupDescribeRequest(group_ids=["g"]))
    recorder.close()
    return response.groups[0]


@pytest.mark.slow
def test_members_keep_their_epochs_and_partitions(kafka: ApacheKafka, tmp_path: Path) -> None:
    admin = AdminClient({"bootstrap.servers": kafka.bootstrap})
    admin.create_topics([NewTopic("t", 4, 1)])["t"].result(10)
    settings = {"bootstrap.servers": kafka.bootstrap, "group.id": "g", "group.protocol": "consumer"}
    members = [Consumer(settings), Consumer(settings)]
    for member in members:
        member.subscribe(["t"])

    def is_stable() -> bool:
        for member in members:
            member.poll(0.1)
        group = described(kafka.port)
        return group.group_state == "Stable" and len(group.members) == 2

    wait_until(is_stable, "a stable group")
    before = described(kafka.port)
    kafka.stop()

    ours = OttlaNode(tmp_path / "ottla", properties=kafka.configure(), port=kafka.port)
    try:
        ours.start()
        wait_until(is_stable, "a stable group")
        assert_same(described(kafka.port), before)
        for member in members:
            member.poll(1)
        assert_same(described(kafka.port), before)
    finally:
        ours.stop()

    kafka.start()
    wait_until(is_stable, "a stable group")
    for member in members:
        member.poll(1)
    assert_same(described(kafka.port), before)
    for member in members:
        member.close()


def assert_same(group: Any, before: Any) -> None:
    assert (group.group_epoch, group.assignment_epoch) == (before.group_epoch, before.assignment_epoch)
    assert shares(group) == shares(before)


def shares(group: Any) -> dict[str, list[int]]:
    return {
        member.member_id: sorted(
            index for topic in member.assignment.topic_partitions for index in topic.partitions
        )
        for member in group.members
    }
