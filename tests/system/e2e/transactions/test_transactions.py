"""Tests for transactions with librdkafka."""

import asyncio
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

from ottla.net.channel import Channel, Disconnected
from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.describe_transactions_request import DescribeTransactionsRequest
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.support.nodes.served import Served, serving
from tests.support.waiting import wait_until

_TIMEOUT_S = 20


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("node")) as served:
        yield served


def _producer(node: Served, transactional_id: str, **config: object) -> Producer:
    client = {"bootstrap.servers": f"127.0.0.1:{node.port}", "transactional.id": transactional_id}
    producer = Producer({**client, **config})
    producer.init_transactions(_TIMEOUT_S)
    return producer


def read(node: Served, topic: str, count: int, isolation: str = "read_committed") -> list[bytes | None]:
    """Return the next `count` records of a new consumer, or fewer if there are no more."""
    consumer = Consumer(
        {
            "bootstrap.servers": f"127.0.0.1:{node.port}",
            "group.id": "unused",
            "isolation.level": isolation,
            "enable.partition.eof": True,
        }
    )
    partitions = consumer.list_topics(topic).topics[topic].partitions
    consumer.assign([TopicPartition(topic, partition, 0) for partition in partitions])
    values: list[bytes | None] = []
    ended: set[int | None] = set()
    while len(values) < count and len(ended) < len(partitions):
        record = consumer.poll(_TIMEOUT_S)
        assert record is not None
        if record.error():
            ended.add(record.partition())
        else:
            values.append(record.value())
    consumer.close()
    return sorted(values, key=lambda value: value or b"")


def test_all_records_in_a_transaction_become_visible_together(node: Served) -> None:
    assert node.create("results", 2) is ErrorCode.NONE
    producer = _producer(node, "laboratory")
    producer.begin_transaction()
    producer.produce("results", b"a", partition=0)
    producer.produce("results", b"b", partition=1)
    producer.flush(_TIMEOUT_S)
    assert read(node, "results", 2, "read_uncommitted") == [b"a", b"b"]
    assert read(node, "results", 2) == []
    producer.commit_transaction(_TIMEOUT_S)
    assert read(node, "results", 2) == [b"a", b"b"]


def test_records_of_an_aborted_transaction_are_not_read(node: Served) -> None:
    assert node.create("aborted", 1) is ErrorCode.NONE
    producer = _producer(node, "aborting")
    producer.begin_transaction()
    producer.produce("aborted", b"wrong")
    producer.flush(_TIMEOUT_S)
    producer.abort_transaction(_TIMEOUT_S)
    producer.begin_transaction()
    producer.produce("aborted", b"right")
    producer.commit_transaction(_TIMEOUT_S)
    assert read(node, "aborted", 2) == [b"right"]


def test_offsets_are_committed_with_the_transaction_or_not_at_all(node: Served) -> None:
    assert node.create("orders", 1) is ErrorCode.NONE
    consumer = Consumer({"bootstrap.servers": f"127.0.0.1:{node.port}", "group.id": "laboratory"})
    consumer.subscribe(["orders"])
    wait_until(lambda: consumer.poll(0.1) is None and consumer.assignment())
    order = TopicPartition("orders", 0)
    producer = _producer(node, "offsets")
    for offset, commits in ((5, False), (7, True), (9, False)):
        producer.begin_transaction()
        producer.send_offsets_to_transaction(
            [TopicPartition("orders", 0, offset)], consumer.consumer_group_metadata(), _TIMEOUT_S
        )
        if commits:
            producer.commit_transaction(_TIMEOUT_S)
        else:
            producer.abort_transaction(_TIMEOUT_S)
    assert consumer.committed([order], _TIMEOUT_S)[0].offset == 7
    consumer.close()


def test_a_new_producer_fences_the_old_one(node: Served) -> None:
    assert node.create("fenced", 1) is ErrorCode.NONE
    old = _producer(node, "one at a time")
    old.begin_transaction()
    old.produce("fenced", b"old")
    old.flush(_TIMEOUT_S)
    new = _producer(node, "one at a time")
    with pytest.raises(KafkaException, match="fenced"):
        old.commit_transaction(_TIMEOUT_S)
    new.begin_transaction()
    new.produce("fenced", b"new")
    new.commit_transaction(_TIMEOUT_S)
    assert read(node, "fenced", 2) == [b"new"]


def test_the_transaction_topic_uses_the_configured_properties(tmp_path: Path) -> None:
    keys = ("transaction.state.log.num.partitions=2", "transaction.state.log.segment.bytes=2000000")
    with serving(tmp_path, *keys) as node:
        request = FindCoordinatorRequest(key="x", key_type=1)
        wait_until(lambda: node.ask(request, 1).error_code, equals=ErrorCode.NONE)
        assert len(node.metadata("__transaction_state").topics[0].partitions) == 2
        configs = node.configs("__transaction_state")
        assert configs["segment.bytes"] == "2000000"
        assert configs["min.insync.replicas"] == "1"


def test_transaction_max_timeout_ms_limits_the_transaction_timeout(tmp_path: Path) -> None:
    with serving(tmp_path, "transaction.max.timeout.ms=5000") as node:
        request = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=5_001)
        assert node.ask(request, 4).error_code == ErrorCode.INVALID_TRANSACTION_TIMEOUT


@pytest.mark.parametrize("verifies", [True, False])
def test_any_transactional_batch_is_appended_if_verification_is_disabled(
    tmp_path: Path, verifies: bool
) -> None:
    with serving(tmp_path, f"transaction.partition.verification.enable={verifies}") as node:
        assert node.create("t", 1) is ErrorCode.NONE
        request = _produce_request("t", "unknown", producer_id=5, epoch=0, sequence=0)
        error = node.ask(request, 11).responses[0].partition_responses[0].error_code
        assert (error == ErrorCode.NONE) is not verifies


def test_a_rejected_transactional_batch_with_acks_0_closes_only_its_connection(node: Served) -> None:
    assert node.create("unacknowledged", 1) is ErrorCode.NONE
    request = _produce_request("unacknowledged", "unknown", producer_id=5, epoch=0, sequence=0)
    request.acks = 0
    with pytest.raises(Disconnected):
        node.ask(request, 11)
    assert node.metadata("unacknowledged").topics[0].error_code == ErrorCode.NONE


def test_batches_keep_their_order_while_a_transaction_starts(node: Served) -> None:
    assert node.create("ordered", 1) is ErrorCode.NONE
    config = {"batch.num.messages": 1, "linger.ms": 0}
    producer = _producer(node, "ordered", **config)
    sent = [b"%04d" % number for number in range(1000)]
    for first in range(0, len(sent), 50):
        producer.begin_transaction()
        for value in sent[first : first + 50]:
            producer.produce("ordered", value)
        producer.commit_transaction(_TIMEOUT_S)
    assert read(node, "ordered", len(sent)) == sent


def test_a_record_that_arrives_after_its_transaction_ends_is_rejected(node: Served) -> None:
    """The fast path for repeated requests also checks the transaction."""
    assert node.create("late", 1) is ErrorCode.NONE
    _producer(node, "late")  # creates the transactional id
    started = node.ask(InitProducerIdRequest(transactional_id="late", transaction_timeout_ms=60_000), 4)
    producer = started.producer_id, started.producer_epoch
    end = EndTxnRequest(
        transactional_id="late", producer_id=producer[0], producer_epoch=producer[1], committed=True
    )

    async def talk() -> list[ErrorCode]:
        channel = Channel("127.0.0.1", node.port, "late")
        await channel.open()
        errors = []
        for sequence in range(4):
            if sequence == 3:
                await channel.request(end, version=5)
                while await _state(channel, "late") != "CompleteCommit":
                    await asyncio.sleep(0.01)
            request = _produce_request("late", "late", *producer, sequence)
            response = await channel.request(request, version=12)
            errors.append(ErrorCode(response.responses[0].partition_responses[0].error_code))
        channel.close()
        return errors

    assert asyncio.run(talk()) == [*[ErrorCode.NONE] * 3, ErrorCode.INVALID_PRODUCER_EPOCH]


async def _state(channel: Channel, transactional_id: str) -> str:
    request = DescribeTransactionsRequest(transactional_ids=[transactional_id])
    response = await channel.request(request, version=0)
    return str(response.transaction_states[0].transaction_state)


def _produce_request(
    topic: str, transactional_id: str, producer_id: int, epoch: int, sequence: int
) -> ProduceRequest:
    """Return a request with one transactional record."""
    batch = build_batch(
        [Record(0, 0, None, b"x")],
        producer_id=producer_id,
        producer_epoch=epoch,
        base_sequence=sequence,
        transactional=True,
    )
    data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=batch)])
    return ProduceRequest(transactional_id=transactional_id, acks=-1, timeout_ms=5_000, topic_data=[data])
