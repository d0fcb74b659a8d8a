"""Tests that MirrorMaker 2 works with Ottla."""

import subprocess
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from tests.support.nodes.ottla_node import ottla_node
from tests.support.oracle.apache_kafka import PREVIOUS, java
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.needs(f"kafka-{PREVIOUS}"), pytest.mark.slow]
MIRROR = """
clusters=one,two
one.bootstrap.servers={one}
two.bootstrap.servers={two}
one->two.enabled=true
one->two.topics=orders
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
emit.checkpoints.interval.seconds=1
sync.group.offsets.enabled=true
sync.group.offsets.interval.seconds=1
"""


def test_mirror_maker_copies_records_and_committed_offsets(tmp_path: Path) -> None:
    few = ["offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"]
    with (
        ottla_node(tmp_path / "one", overrides=few) as one,
        ottla_node(tmp_path / "two", overrides=few) as two,
    ):
        write(one.bootstrap, range(10))
        assert read(one.bootstrap, "orders", 10) == list(range(10))
        with mirror(tmp_path, one.bootstrap, two.bootstrap):
            until_group_is_at(two.bootstrap, TopicPartition("one.orders", 0, 10))
            write(one.bootstrap, range(10, 13))
            assert read(two.bootstrap, "one.orders", 3) == [10, 11, 12]


@contextmanager
def mirror(directory: Path, one: str, two: str) -> Iterator[None]:
    properties = directory / "mirror.properties"
    properties.write_text(MIRROR.format(one=one, two=two))
    with (directory / "mirror.out").open("wb") as output:
        command = java("org.apache.kafka.connect.mirror.MirrorMaker", str(properties), version=PREVIOUS)
        process = subprocess.Popen(command, stdout=output, stderr=output)
    try:
        yield
    finally:
        process.kill()
        process.wait()


def write(bootstrap: str, values: Iterable[int]) -> None:
    producer = Producer({"bootstrap.servers": bootstrap})
    for value in values:
        producer.produce("orders", str(value))
    assert producer.flush(30) == 0


def until_group_is_at(bootstrap: str, target: TopicPartition) -> None:
    client = consumer(bootstrap)
    wait_until(
        lambda: client.committed([TopicPartition(target.topic, target.partition)], 10)[0].offset,
        "the mirrored offset of the group",
        equals=target.offset,
        timeout_s=120,
        interval_s=0.2,
    )
    client.close()


def consumer(bootstrap: str) -> Consumer:
    return Consumer(
        {
            "bootstrap.servers": bootstrap,
            "group.id": "billing",
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
        }
    )


def read(bootstrap: str, topic: str, count: int) -> list[int]:
    """Consume `count` values and commit their offsets."""
    client, deadline = consumer(bootstrap), time.monotonic() + 60
    values: list[int] = []
    client.subscribe([topic])
    while len(values) < count and time.monotonic() < deadline:
        record = client.poll(0.5)
        if record is not None and record.error() is None:
            values.append(int(record.value() or b""))
            client.commit(message=record, asynchronous=False)
    client.close()
    return values
