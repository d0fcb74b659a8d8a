"""Tests that clients that exceed their quota are throttled."""

import time
from collections.abc import Iterator
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.alter_client_quotas_request import (
    AlterClientQuotasRequest,
    EntityData,
    EntryData,
    OpData,
)
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.testing import Kafka
from tests.system.differential.recorder import Connection

pytest_plugins = ["ottla.testing.plugin"]

BATCH = bytes(build_batch([Record(0, 1_700_000_000_000, None, bytes(5_000))]))


@pytest.fixture
def client(kafka: Kafka, request: pytest.FixtureRequest) -> Iterator[Connection]:
    """A connection whose client id is the name of the test."""
    connection = Connection(int(kafka.bootstrap.rpartition(":")[2]), request.node.name)
    yield connection
    connection.close()


def ask(connection: Connection, api: str, version: int, request: Message) -> Any:
    connection.send(api, version, request)
    return connection.receive(api, version)


def limit(connection: Connection, client_id: str, key: str, value: float) -> None:
    entity = EntityData(entity_type="client-id", entity_name=client_id)
    entry = EntryData(entity=[entity], ops=[OpData(key=key, value=value, remove=False)])
    response = ask(connection, "alter_client_quotas", 1, AlterClientQuotasRequest(entries=[entry]))
    assert [each.error_code for each in response.entries] == [0]


def produce(connection: Connection, topic: str) -> Any:
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=BATCH)])
    return ask(connection, "produce", 9, ProduceRequest(acks=-1, timeout_ms=5_000, topic_data=[data]))


def fetch(connection: Connection, topic: str) -> Any:
    partition = FetchPartition(partition=0, fetch_offset=0, partition_max_bytes=1 << 20)
    topics = [FetchTopic(topic=topic, partitions=[partition])]
    return ask(connection, "fetch", 12, FetchRequest(max_wait_ms=0, max_bytes=1 << 20, topics=topics))


def test_a_producer_is_throttled_after_the_response_is_sent(
    client: Connection, kafka_topic: str, request: pytest.FixtureRequest
) -> None:
    produce(client, kafka_topic)
    limit(client, request.node.name, "producer_byte_rate", 1_000)
    responses = [produce(client, kafka_topic) for _ in range(2)]  # 10 s at 1,000 bytes are used up
    throttle_ms = responses[-1].throttle_time_ms
    assert responses[0].throttle_time_ms == 0
    assert 0 < throttle_ms < 1_000
    start_s = time.monotonic()
    ask(client, "metadata", 1, MetadataRequest())
    assert time.monotonic() - start_s >= throttle_ms / 1_000 - 0.05


def test_a_throttled_consumer_receives_an_empty_response(
    client: Connection, kafka_topic: str, request: pytest.FixtureRequest
) -> None:
    produce(client, kafka_topic)
    assert fetch(client, kafka_topic).responses
    limit(client, request.node.name, "consumer_byte_rate", 520)
    first, second = fetch(client, kafka_topic), fetch(client, kafka_topic)
    assert first.responses
    assert not second.responses
    assert second.throttle_time_ms > 0


def test_creating_partitions_beyond_the_quota_is_rejected(
    client: Connection, request: pytest.FixtureRequest
) -> None:
    def create(name: str) -> Any:
        topic = CreatableTopic(name=f"quota-{name}", num_partitions=20, replication_factor=1)
        return ask(client, "create_topics", 7, CreateTopicsRequest(topics=[topic], timeout_ms=5_000))

    limit(client, request.node.name, "controller_mutation_rate", 1)
    assert create("first").topics[0].error_code == ErrorCode.NONE  # 11 are allowed, and may be exceeded once
    response = create("second")
    assert response.topics[0].error_code == ErrorCode.THROTTLING_QUOTA_EXCEEDED
    assert response.throttle_time_ms > 0


def test_the_request_percentage_quota_throttles_a_client(
    client: Connection, request: pytest.FixtureRequest
) -> None:
    limit(client, request.node.name, "request_percentage", 0.00001)  # 1 µs in a window of 10 s
    responses = [ask(client, "metadata", 5, MetadataRequest()) for _ in range(3)]
    assert 0 < responses[-1].throttle_time_ms <= 1_000


def test_other_clients_are_not_throttled(
    kafka: Kafka, client: Connection, kafka_topic: str, request: pytest.FixtureRequest
) -> None:
    limit(client, request.node.name, "producer_byte_rate", 1)
    produce(client, kafka_topic)
    other = Connection(int(kafka.bootstrap.rpartition(":")[2]), "other")
    assert produce(other, kafka_topic).throttle_time_ms == 0
    other.close()
