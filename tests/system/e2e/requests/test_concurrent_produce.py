"""Tests that concurrent requests from several connections are appended together, with no visible effect on
clients."""

import signal
from collections.abc import Iterator

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.testing.kafka import Kafka
from ottla.testing.loop_thread import LoopThread
from tests.support.nodes.served import Served, serving
from tests.system.differential.recorder import Connection, ConnectionClosed

NOW_MS = 1_700_000_000_000
VERSION, PRODUCERS = 9, 12
ALL, LEADER = -1, 1
Result = tuple[ErrorCode, int]


def a_batch(value: bytes, producer: int = -1, sequence: int = -1) -> bytes:
    epoch = -1 if producer < 0 else 0
    records = [Record(0, NOW_MS, None, value)]
    return bytes(build_batch(records, producer_id=producer, producer_epoch=epoch, base_sequence=sequence))


class Producers:
    """Connections that send requests while the node is paused, so that it receives them together."""

    def __init__(self, node: Served, topics: list[str], acks: int) -> None:
        self._node, self._acks, self._topics = node, acks, topics
        self._connections = [Connection(node.port) for _ in topics]

    def produce_one_by_one(self, batches: list[bytes]) -> list[Result]:
        """Send one batch per connection, each after the previous response."""
        results = []
        for connection, topic, batch in zip(self._connections, self._topics, batches, strict=True):
            connection.send("produce", VERSION, self._request(topic, batch))
            results.append(self._receive(connection))
        return results

    def produce_together(self, *batches: list[bytes]) -> list[list[Result]]:
        """Send one batch of each list per connection while the node is paused.

        Returns results by connection.
        """
        process = self._node.process
        process.send_signal(signal.SIGSTOP)
        for connection, topic, *own in zip(self._connections, self._topics, *batches, strict=True):
            connection.send("produce", VERSION, *[self._request(topic, batch) for batch in own])
        process.send_signal(signal.SIGCONT)
        return [[self._receive(connection) for _ in batches] for connection in self._connections]

    def close(self) -> None:
        for connection in self._connections:
            connection.close()

    def _request(self, topic: str, batch: bytes) -> ProduceRequest:
        data = TopicProduceData(name=topic, partition_data=[PartitionProduceData(index=0, records=batch)])
        return ProduceRequest(acks=self._acks, timeout_ms=9_000, topic_data=[data])

    def _receive(self, connection: Connection) -> Result:
        response = connection.receive("produce", VERSION).responses[0].partition_responses[0]
        return ErrorCode(response.error_code), response.base_offset


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("node")) as started:
        yield started


@pytest.fixture(scope="module")
def kafka(node: Served) -> Iterator[Kafka]:
    loop = LoopThread()
    yield Kafka("127.0.0.1", node.port, loop)
    loop.close()


def stored(kafka: Kafka, topic: str, count: int) -> dict[int, bytes | None]:
    return {record.offset: record.value for record in kafka.read(topic, count)}


@pytest.mark.parametrize("acks", [ALL, LEADER])
def test_each_response_has_the_offset_of_its_own_record(node: Served, kafka: Kafka, acks: int) -> None:
    producers = Producers(node, [topic := kafka.topic()] * PRODUCERS, acks)
    producers.produce_one_by_one([a_batch(b"first")] * PRODUCERS)
    values = [b"%d" % number * number for number in range(PRODUCERS)]
    results = producers.produce_together([a_batch(value) for value in values])
    producers.close()

    assert {error for ((error, _),) in results} == {ErrorCode.NONE}
    records = stored(kafka, topic, 2 * PRODUCERS)
    assert [records[offset] for ((_, offset),) in results] == values


def test_requests_on_one_connection_stay_in_order(node: Served, kafka: Kafka) -> None:
    producers = Producers(node, [kafka.topic()] * PRODUCERS, ALL)
    numbered = [[a_batch(b"", producer, sequence) for producer in range(PRODUCERS)] for sequence in range(4)]
    producers.produce_one_by_one(numbered[0])
    results = producers.produce_together(*numbered[1:])
    producers.close()

    assert {error for own in results for error, _ in own} == {ErrorCode.NONE}
    assert all(own == sorted(own) for own in results)


def test_rejected_and_duplicate_batches_do_not_affect_other_producers(node: Served, kafka: Kafka) -> None:
    producers = Producers(node, [topic := kafka.topic()] * PRODUCERS, ALL)
    first = producers.produce_one_by_one([a_batch(b"first", producer, 0) for producer in range(PRODUCERS)])
    batches = [a_batch(b"%d" % producer, producer, 1) for producer in range(PRODUCERS)]
    batches[3] = batches[3][:-1] + b"!"
    batches[5] = a_batch(b"first", 5, 0)
    batches[7] = a_batch(b"gap", 7, 9)
    results = [own for (own,) in producers.produce_together(batches)]
    producers.close()

    assert results.pop(7)[0] == ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert results.pop(5) == first[5]
    assert results.pop(3)[0] == ErrorCode.CORRUPT_MESSAGE
    assert sorted(results) == [(ErrorCode.NONE, PRODUCERS + number) for number in range(PRODUCERS - 3)]
    assert len(stored(kafka, topic, 2 * PRODUCERS - 3)) == 2 * PRODUCERS - 3


def test_producers_to_different_topics_get_independent_offsets(node: Served, kafka: Kafka) -> None:
    producers = Producers(node, [kafka.topic() for _ in range(PRODUCERS)], LEADER)
    producers.produce_one_by_one([a_batch(b"first")] * PRODUCERS)
    results = producers.produce_together([a_batch(b"second")] * PRODUCERS)
    producers.close()

    assert results == [[(ErrorCode.NONE, 1)]] * PRODUCERS


def test_only_the_connection_with_a_malformed_frame_is_closed(node: Served, kafka: Kafka) -> None:
    producers, connection = Producers(node, [kafka.topic()] * PRODUCERS, LEADER), Connection(node.port)
    producers.produce_one_by_one([a_batch(b"first")] * PRODUCERS)
    connection.send_raw(b"\xff\xff\xff\xff\0\0")
    results = producers.produce_together([a_batch(b"second")] * PRODUCERS)
    producers.close()

    with pytest.raises(ConnectionClosed):
        connection.receive_frame()
    connection.close()
    assert {error for ((error, _),) in results} == {ErrorCode.NONE}
