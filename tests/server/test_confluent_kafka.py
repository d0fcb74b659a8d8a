"""Tests for Ottla's compatibility with confluent-kafka (librdkafka)."""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import pytest
from confluent_kafka import Consumer, ConsumerGroupTopicPartitions, Message, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    NewPartitions,
    NewTopic,
    OffsetSpec,
    ResourceType,
)

from ottla.testing import Kafka, broker
from tests.support.nodes.ottla_node import OttlaNode, ottla_node
from tests.support.waiting import wait_until
from tests.system.clients.python.shared import BIG, MANY

LATEST = OffsetSpec.latest()  # type: ignore[no-untyped-call]
CODECS = ("none", "gzip", "snappy", "lz4", "zstd")


@pytest.fixture(scope="module")
def node() -> Iterator[Kafka]:
    with broker(offsets_topic_num_partitions="3") as running:
        yield running


@pytest.fixture
def admin(node: Kafka) -> AdminClient:
    return AdminClient({"bootstrap.servers": node.bootstrap})


@pytest.fixture
def topic(admin: AdminClient) -> str:
    """A new topic with four partitions."""
    name = f"t-{uuid4().hex}"
    admin.create_topics([NewTopic(name, 4, 1)])[name].result(60)
    return name


def a_consumer(node: Kafka | OttlaNode, group: str, **more: Any) -> Consumer:
    return Consumer(
        {
            "bootstrap.servers": node.bootstrap,
            "group.id": group,
            "auto.offset.reset": "earliest",
            "enable.auto.commit": False,
            "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 200,
            **more,
        }
    )


def produce(node: Kafka | OttlaNode, topic: str, count: int, **more: Any) -> None:
    numbers = map(str, range(count))
    write(node, topic, [{"key": f"k{n}", "value": f"v{n}", "headers": {"n": n}} for n in numbers], **more)


def write(node: Kafka | OttlaNode, topic: str, records: list[dict[str, Any]], **more: Any) -> None:
    """Produce records and check that all are acknowledged."""
    failures: list[object] = []
    producer = Producer({"bootstrap.servers": node.bootstrap, **more})
    for record in records:
        producer.produce(
            topic, **record, on_delivery=lambda error, message: failures.append(error) if error else None
        )
    assert producer.flush(20) == 0
    assert failures == []


def read(consumers: list[Consumer], count: int, timeout_s: float = 20) -> list[Message]:
    """Poll all consumers in turn until they have `count` records together."""
    found: list[Message] = []
    deadline = time.monotonic() + timeout_s
    while len(found) < count and time.monotonic() < deadline:
        for consumer in consumers:
            message = consumer.poll(0.01)
            if message is not None:
                assert message.error() is None, message.error()
                found.append(message)
    return found


def wait_for_assignment(members: list[Consumer], *sizes: int) -> None:
    """Poll the members until their assignments have these sizes. The topic has four partitions."""

    def poll() -> list[int]:
        for member in members:
            member.poll(0.1)
        return sorted(len(each.assignment()) for each in members)

    wait_until(poll, "the sizes of the assignments", equals=list(sizes))
    assert sorted(p.partition for each in members for p in each.assignment()) == [0, 1, 2, 3]


@pytest.mark.parametrize("codec", CODECS)
def test_records_are_consumed_unchanged_with_every_codec(node: Kafka, topic: str, codec: str) -> None:
    produce(node, topic, 100, **{"compression.type": codec})
    consumer = a_consumer(node, f"g-{topic}")
    consumer.subscribe([topic])
    found = read([consumer], 100)
    assert {(each.key(), each.value()) for each in found} == {
        (f"k{n}".encode(), f"v{n}".encode()) for n in range(100)
    }
    assert all(each.headers() == [("n", (each.key() or b"")[1:])] for each in found)
    consumer.close()


@pytest.mark.integration
def test_an_idempotent_producer_writes_each_record_once(node: Kafka, topic: str) -> None:
    produce(node, topic, 1_000, **{"enable.idempotence": True})
    consumer = a_consumer(node, f"g-{topic}")
    consumer.subscribe([topic])
    assert len({each.value() for each in read([consumer], 1_000)}) == 1_000
    assert read([consumer], 1, timeout_s=0.5) == []
    consumer.close()


@pytest.mark.integration
@pytest.mark.parametrize("strategy", ["range", "cooperative-sticky"])
def test_partitions_are_reassigned_when_members_join_and_leave(
    node: Kafka, topic: str, strategy: str
) -> None:
    more = {"partition.assignment.strategy": strategy}
    members = [a_consumer(node, f"g-{topic}", **more) for _ in range(3)]
    for member in members[:2]:
        member.subscribe([topic])
    wait_for_assignment(members[:2], 2, 2)
    members[2].subscribe([topic])
    wait_for_assignment(members, 1, 1, 2)
    produce(node, topic, 200)
    assert len({each.value() for each in read(members, 200)}) == 200
    for member in members[1:]:
        member.close()
    wait_for_assignment(members[:1], 4)
    members[0].close()


@pytest.mark.integration
@pytest.mark.parametrize("assignor", ["uniform", "range"])
def test_the_new_consumer_protocol_assigns_partitions_on_the_broker(
    node: Kafka, topic: str, assignor: str
) -> None:
    members = [a_new_consumer(node, f"g-{topic}", **{"group.remote.assignor": assignor}) for _ in range(3)]
    for member in members[:2]:
        member.subscribe([topic])
    wait_for_assignment(members[:2], 2, 2)
    members[2].subscribe([topic])
    wait_for_assignment(members, 1, 1, 2)
    produce(node, topic, 200)
    assert len({each.value() for each in read(members, 200)}) == 200
    for member in members[1:]:
        member.close()
    wait_for_assignment(members[:1], 4)
    members[0].close()


@pytest.mark.integration
def test_a_group_is_upgraded_one_consumer_at_a_time(node: Kafka, topic: str) -> None:
    old = [a_consumer(node, f"g-{topic}") for _ in range(2)]
    new = [a_new_consumer(node, f"g-{topic}") for _ in range(2)]
    for consumer in old:
        consumer.subscribe([topic])
    wait_for_assignment(old, 2, 2)
    new[0].subscribe([topic])
    old[0].close()
    wait_for_assignment([old[1], new[0]], 2, 2)
    produce(node, topic, 100)
    assert len({each.value() for each in read([old[1], new[0]], 100)}) == 100
    old[1].close()
    new[1].subscribe([topic])
    wait_for_assignment(new, 2, 2)
    back = a_consumer(node, f"g-{topic}")
    back.subscribe([topic])
    for consumer in new:
        consumer.close()
    wait_for_assignment([back], 4)
    back.close()


def test_new_protocol_consumers_can_subscribe_to_a_regex(node: Kafka, topic: str) -> None:
    consumer = a_new_consumer(node, f"g-{topic}")
    consumer.subscribe([f"^{topic[:-1]}.$"])
    wait_for_assignment([consumer], 4)
    consumer.close()


def a_new_consumer(node: Kafka, group: str, **more: str) -> Consumer:
    """Return a consumer to which the broker assigns partitions (KIP-848)."""
    return Consumer(
        {
            "bootstrap.servers": node.bootstrap,
            "group.id": group,
            "group.protocol": "consumer",
            "auto.offset.reset": "earliest",
            **more,
        }
    )


@pytest.mark.integration
def test_a_static_member_rejoins_without_a_rebalance(admin: AdminClient, node: Kafka, topic: str) -> None:
    group, revoked = f"g-{topic}", []
    one, two, two_again = (
        a_consumer(node, group, **{"group.instance.id": desk}) for desk in ("desk-1", "desk-2", "desk-2")
    )
    one.subscribe([topic], on_revoke=lambda _, partitions: revoked.extend(partitions))
    two.subscribe([topic])
    wait_for_assignment([one, two], 2, 2)
    revoked.clear()
    two.close()
    two_again.subscribe([topic])
    wait_for_assignment([one, two_again], 2, 2)
    assert revoked == []
    described = admin.describe_consumer_groups([group])[group].result(60)
    assert {each.group_instance_id for each in described.members} == {"desk-1", "desk-2"}
    one.close()
    two_again.close()


@pytest.mark.integration
def test_a_paused_partition_is_not_consumed_until_it_is_resumed(node: Kafka, topic: str) -> None:
    produce(node, topic, 40)
    partitions = [TopicPartition(topic, index) for index in range(4)]
    consumer = a_consumer(node, f"g-{topic}")
    consumer.assign(partitions)
    consumer.pause(partitions[:1])
    found = read([consumer], 40, timeout_s=1)
    assert {each.partition() for each in found} == {1, 2, 3}
    consumer.resume(partitions[:1])
    assert {each.partition() for each in read([consumer], 40 - len(found))} == {0}
    consumer.close()


def test_null_and_large_records_are_consumed_unchanged(node: Kafka, topic: str) -> None:
    write(node, topic, [{"key": b"k"}, {"value": BIG}])
    consumer = a_consumer(node, f"g-{topic}")
    consumer.subscribe([topic])
    assert {(each.key(), each.value()) for each in read([consumer], 2)} == {(b"k", None), (None, BIG)}
    consumer.close()


def test_many_partitions_are_written_and_read(admin: AdminClient, node: Kafka) -> None:
    name = f"wide-{uuid4().hex}"
    admin.create_topics([NewTopic(name, MANY, 1)])[name].result(60)
    write(node, name, [{"partition": index} for index in range(MANY)])
    consumer = a_consumer(node, f"g-{name}")
    consumer.subscribe([name])
    assert {each.partition() for each in read([consumer], MANY)} == set(range(MANY))
    consumer.close()


@pytest.mark.integration
def test_a_group_resumes_from_its_committed_offset_and_can_seek_back(node: Kafka, topic: str) -> None:
    produce(node, topic, 40)
    first = a_consumer(node, f"g-{topic}")
    first.subscribe([topic])
    read([first], 40)
    first.commit(asynchronous=False)
    first.close()
    second = a_consumer(node, f"g-{topic}")
    second.subscribe([topic])
    assert read([second], 1, timeout_s=2) == []
    for partition in second.assignment():
        second.seek(TopicPartition(topic, partition.partition, 0))
    assert len(read([second], 40)) == 40
    second.close()


def test_committed_offsets_can_be_listed_and_altered(admin: AdminClient, node: Kafka, topic: str) -> None:
    group = f"g-{topic}"
    consumer = a_consumer(node, group)
    consumer.commit(offsets=[TopicPartition(topic, 0, 17, "why")], asynchronous=False)
    consumer.close()
    assert committed(admin, group) == (17, "why")
    changed = ConsumerGroupTopicPartitions(group, [TopicPartition(topic, 0, 30)])
    admin.alter_consumer_group_offsets([changed])[group].result(60)
    assert committed(admin, group)[0] == 30


def committed(admin: AdminClient, group: str) -> tuple[int, str | None]:
    listed = admin.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)])[group].result(60)
    [partition] = listed.topic_partitions
    return partition.offset, partition.metadata


def test_offsets_can_be_looked_up_by_timestamp(admin: AdminClient, node: Kafka, topic: str) -> None:
    produce(node, topic, 10)
    partitions = [TopicPartition(topic, index) for index in range(4)]
    ends = admin.list_offsets(dict.fromkeys(partitions, LATEST))
    assert sum(each.result(60).offset for each in ends.values()) == 10
    starts = admin.list_offsets({each: OffsetSpec.for_timestamp(0) for each in partitions})
    assert {each.result(60).offset for each in starts.values()} <= {0, -1}


def test_partitions_can_be_added_and_topics_deleted(admin: AdminClient, topic: str) -> None:
    admin.create_partitions([NewPartitions(topic, 6)])[topic].result(60)
    assert len(admin.list_topics(topic, timeout=60).topics[topic].partitions) == 6
    admin.delete_topics([topic])[topic].result(60)
    assert topic not in admin.list_topics(timeout=60).topics


def test_a_topic_configuration_can_be_altered_and_described(admin: AdminClient, topic: str) -> None:
    entry = ConfigEntry("retention.ms", "12345", incremental_operation=AlterConfigOpType.SET)
    resource = ConfigResource(ResourceType.TOPIC, topic, incremental_configs=[entry])
    admin.incremental_alter_configs([resource])[resource].result(60)
    plain = ConfigResource(ResourceType.TOPIC, topic)
    assert admin.describe_configs([plain])[plain].result(60)["retention.ms"].value == "12345"


def test_records_are_deleted_up_to_an_offset(admin: AdminClient, node: Kafka, topic: str) -> None:
    produce(node, topic, 40)
    partition = TopicPartition(topic, 0, 3)
    assert admin.delete_records([partition])[partition].result(60).low_watermark == 3


def test_producing_auto_creates_a_missing_topic(node: Kafka) -> None:
    name = f"auto-{uuid4().hex}"
    produce(node, name, 5)
    consumer = a_consumer(node, f"g-{name}")
    consumer.subscribe([name])
    assert len(read([consumer], 5)) == 5
    consumer.close()


def test_groups_are_listed_described_and_deleted(admin: AdminClient, node: Kafka, topic: str) -> None:
    group = f"g-{topic}"
    produce(node, topic, 4)
    consumer = a_consumer(node, group)
    consumer.subscribe([topic])
    read([consumer], 4)
    consumer.commit(asynchronous=False)
    assert group in {each.group_id for each in admin.list_consumer_groups().result(60).valid}
    described = admin.describe_consumer_groups([group])[group].result(60)
    assert described.state.name == "STABLE"
    assert len(described.members) == 1
    consumer.close()
    admin.delete_consumer_groups([group])[group].result(60)
    assert group not in {each.group_id for each in admin.list_consumer_groups().result(60).valid}


@pytest.mark.integration
def test_records_can_be_consumed_after_a_restart(tmp_path: Path) -> None:
    with ottla_node(tmp_path) as node:
        produce(node, "kept", 50)
        node.stop()
        node.start()
        consumer = a_consumer(node, "g")
        consumer.subscribe(["kept"])
        assert len(read([consumer], 50)) == 50
        consumer.close()
