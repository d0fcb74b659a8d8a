"""Tests that pipelined produce requests are appended together without affecting responses or records."""

import time

import pytest

from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.metadata_request import MetadataRequest, MetadataRequestTopic
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from ottla.testing import Kafka
from tests.system.differential.recorder import Connection, ConnectionClosed

NOW_MS = int(time.time() * 1000)
VERSIONS = (3, 7, 8, 9, 12, 13)
ALL, LEADER = -1, 1


def a_batch(value: bytes, sequence: int | None = None) -> bytes:
    records = [Record(0, NOW_MS, None, value)]
    if sequence is None:
        return bytes(build_batch(records))
    return bytes(build_batch(records, producer_id=77, producer_epoch=0, base_sequence=sequence))


class Topic:
    """Sends produce requests to a topic with one partition."""

    def __init__(self, kafka: Kafka) -> None:
        self._port = int(kafka.bootstrap.rpartition(":")[2])
        self.name, self._kafka = kafka.topic(), kafka
        connection = Connection(self._port)
        connection.send("metadata", 12, MetadataRequest(topics=[MetadataRequestTopic(name=self.name)]))
        self._id: bytes = connection.receive("metadata", 12).topics[0].topic_id
        connection.close()

    def pipelined(self, version: int, batches: list[bytes], acks: int) -> list[bytes]:
        """Send the first request on its own, and then the others pipelined. Returns their responses."""
        connection = Connection(self._port)
        first = self._produce(connection, version, batches[0], acks)
        connection.send("produce", version, *[self._request(version, batch, acks) for batch in batches[1:]])
        responses = [first, *[self._without_topic(connection.receive_frame()) for _ in batches[1:]]]
        connection.close()
        return responses

    def one_by_one(self, version: int, batches: list[bytes], acks: int) -> list[bytes]:
        """Send each request on a new connection. Returns their responses."""
        responses = []
        for batch in batches:
            connection = Connection(self._port)
            responses.append(self._produce(connection, version, batch, acks))
            connection.close()
        return responses

    def damaged(self, version: int, place: str, *, after: int) -> bytes | None:
        """Send a request that is damaged at `place`, after some valid ones.

        Returns None if the connection is closed.
        """
        connection, batch = Connection(self._port), a_batch(b"value" * 30)
        request = self._request(version, batch, LEADER)
        for _ in range(after):
            self._produce(connection, version, batch, LEADER)
        frame = bytearray(connection.frame("produce", version, request))
        at = {"length": frame.index(batch) - 1, "tags of the partition": -3, "tags of the request": -1}[place]
        frame[at] ^= 1
        connection.send_raw(bytes(frame))
        try:
            return self._without_topic(connection.receive_frame())[:-24]
        except ConnectionClosed:
            return None
        finally:
            connection.close()

    def values(self, count: int) -> list[bytes | None]:
        return [record.value for record in self._kafka.read(self.name, count)]

    def _produce(self, connection: Connection, version: int, batch: bytes, acks: int) -> bytes:
        connection.send("produce", version, self._request(version, batch, acks))
        return self._without_topic(connection.receive_frame())

    def _request(self, version: int, batch: bytes, acks: int) -> ProduceRequest:
        by_name = version < 13
        topic = TopicProduceData(
            name=self.name if by_name else "",
            topic_id=ZERO if by_name else self._id,
            partition_data=[PartitionProduceData(index=0, records=batch)],
        )
        return ProduceRequest(acks=acks, timeout_ms=9_000, topic_data=[topic])

    def _without_topic(self, response: bytes) -> bytes:
        return response.replace(self.name.encode(), b"<name>").replace(self._id, b"<id>")


@pytest.fixture
def topics(kafka: Kafka) -> tuple[Topic, Topic]:
    return Topic(kafka), Topic(kafka)


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("acks", [ALL, LEADER])
def test_pipelined_requests_get_the_same_responses_as_single_ones(
    topics: tuple[Topic, Topic], version: int, acks: int
) -> None:
    one, other = topics
    batches = [a_batch(b"%d" % number * number) for number in range(200)]

    assert one.pipelined(version, batches, acks) == other.one_by_one(version, batches, acks)
    assert one.values(200) == other.values(200)


@pytest.mark.parametrize("version", VERSIONS)
def test_rejected_and_duplicate_batches_are_reported_in_order(
    topics: tuple[Topic, Topic], version: int
) -> None:
    one, other = topics
    damaged = a_batch(b"damaged", 4)[:-1] + b"!"
    batches = [
        *[a_batch(b"%d" % number, number) for number in range(4)],
        a_batch(b"3", 3),
        damaged,
        a_batch(b"4", 4),
        a_batch(b"gap", 9),
        a_batch(b"5", 5),
        a_batch(b"4", 4),
        a_batch(b"6", 6),
    ]

    assert one.pipelined(version, batches, ALL) == other.one_by_one(version, batches, ALL)
    assert one.values(7) == other.values(7) == [b"%d" % number for number in range(7)]


@pytest.mark.parametrize("version", VERSIONS)
@pytest.mark.parametrize("place", ["length", "tags of the partition", "tags of the request"])
def test_a_malformed_request_gets_the_same_response_whether_or_not_it_follows_a_valid_one(
    topics: tuple[Topic, Topic], version: int, place: str
) -> None:
    topic, _ = topics

    assert topic.damaged(version, place, after=1) == topic.damaged(version, place, after=0)
