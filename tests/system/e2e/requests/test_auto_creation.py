"""Tests for automatic topic creation, and for the message that is logged when it fails."""

from pathlib import Path

from confluent_kafka import Consumer

from tests.support.nodes.ottla_node import ottla_node
from tests.support.waiting import wait_until

ERROR = (
    b"Auto topic creation failed for __consumer_offsets with error 'INVALID_REPLICATION_FACTOR': "
    b"Unable to replicate the partition 3 time(s)"
)


def test_failure_to_create_the_offsets_topic_is_logged_once(tmp_path: Path) -> None:
    with ottla_node(tmp_path, overrides=["offsets.topic.replication.factor=3"]) as node:
        consumer = Consumer({"bootstrap.servers": node.bootstrap, "group.id": "g"})
        consumer.subscribe(["t"])
        wait_until(lambda: consumer.poll(0.5) is None and ERROR in node.output_since_start)
        for _ in range(3):
            consumer.poll(0.5)  # requests its coordinator again
        assert node.output_since_start.count(ERROR) == 1
        consumer.close()
