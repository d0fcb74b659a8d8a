"""Tests that the fast path covers produce requests for other partitions of a topic, and a transaction's first
request."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.init_producer_id_request import InitProducerIdRequest
from ottla.protocol.wire.messages.partition_record import PartitionRecord
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.metadata.partitions import partition_of
from ottla.server.core.replication.leader import StateChanged
from ottla.server.runtime.loop.clock import Clock
from ottla.sim.checkers.whole_node import partitions_of
from tests.server.requests.node_in_process import (
    Client,
    a_frame,
    a_node,
    a_produce_request,
    called_files,
    decoded,
)
from tests.server.requests.transactional_producer import add_partition, new_producer_id, produce

pytestmark = pytest.mark.integration

GENERAL_PATH = "server/requests/apis/data/produce.py"


async def places(
    client: Client, version: int, topic_id: bytes, *indexes: int, batch: bytearray | None = None
) -> list[tuple[int, int]]:
    """Send a request for each partition with one write. Return partition and offset of each response."""
    requests = [a_produce_request(topic_id, index) for index in indexes]
    for request in requests:
        request.topic_data[0].name = "topic"
        if batch is not None:
            request.topic_data[0].partition_data[0].records = batch
    client.send(b"".join(a_frame("produce", version, request) for request in requests))
    responses = [decoded(await client.receive(), "produce", version) for _ in indexes]
    results = [response.responses[0].partition_responses[0] for response in responses]
    return [(result.index, result.base_offset) for result in results]


@pytest.mark.interpreted
@pytest.mark.parametrize("version", [7, 9, 13])
def test_each_batch_goes_to_the_requested_partition(version: int) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic", partitions=3)
            await places(client, version, topic_id, 0)
            with called_files() as files:
                found = await places(client, version, topic_id, 1, 2, 2, 0, 1)
            assert found == [(1, 0), (2, 0), (2, 1), (0, 1), (1, 1)]
            assert GENERAL_PATH not in files

    asyncio.run(run())


def test_a_batch_for_an_unknown_partition_is_not_appended() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic")
            assert await places(client, 13, topic_id, 0, 1, -1, 0) == [(0, 0), (1, -1), (-1, -1), (0, 1)]

    asyncio.run(run())


def test_a_request_for_another_topic_is_not_treated_as_a_repeat() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            first, second = [await node.create_topic(name, partitions=2) for name in ("first", "second")]
            await places(client, 13, first, 0)
            await places(client, 13, second, 1)
            written = {each.topic_partition for each in partitions_of(node.node) if each.log.log_end_offset}
            assert written == {("first", 0), ("second", 1)}

    asyncio.run(run())


@pytest.mark.interpreted
@pytest.mark.parametrize("version", [7, 9, 13])
@pytest.mark.parametrize(
    ("sent", "stored"), [(Codec.GZIP, "uncompressed"), (Codec.GZIP, "lz4"), (Codec.NONE, "gzip")]
)
def test_batches_for_a_topic_with_a_different_codec_are_appended_once(
    version: int, sent: Codec, stored: str
) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic", 2, {"compression.type": stored})
            batch = build_batch([Record(0, 0, None, bytes(40_000))], compression=sent)
            assert await places(client, version, topic_id, 0, batch=batch) == [(0, 0)]
            with called_files() as files:
                assert await places(client, version, topic_id, 1, 0) == [(1, 0), (0, 1)]
            assert GENERAL_PATH not in files

    asyncio.run(run())


def test_a_batch_validated_twice_keeps_its_client_timestamp() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic", 1, {"compression.type": "gzip"})
            batch = build_batch([Record(0, 1, None, b"v")], timestamp_type=LOG_APPEND_TIME, log_append_time=5)
            await places(client, 13, topic_id, 0, 0, 0, batch=batch)
            (log,) = [each.log for each in partitions_of(node.node)]
            stored = log.segments.active.batches_from(0)
            assert [header.max_timestamp for _, header in stored] == [5, 5, 5]

    asyncio.run(run())


@pytest.mark.parametrize("acks", [-2, 2])
def test_invalid_acks_are_rejected_on_every_request(acks: int) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            request = a_produce_request(await node.create_topic("topic"))
            request.acks = acks
            for _ in range(2):
                (topic,) = (await client.ask("produce", 13, request)).responses
                assert topic.partition_responses[0].error_code == ErrorCode.INVALID_REQUIRED_ACKS

    asyncio.run(run())


@asynccontextmanager
async def after_a_transaction() -> AsyncIterator[tuple[Client, int]]:
    """Yield the connection and the id of a producer that has committed one batch."""
    async with a_node(transaction_state_log_num_partitions="1") as node, node.connection() as client:
        await node.create_topic("t")
        producer_id = await new_producer_id(client)
        await add_partition(client, producer_id)
        assert await produce(client, 9, producer_id, 0) is ErrorCode.NONE
        end = EndTxnRequest(transactional_id="x", producer_id=producer_id, committed=True)
        assert not (await client.ask("end_txn", 3, end)).error_code
        yield client, producer_id


@pytest.mark.interpreted
def test_the_first_batch_of_the_next_transaction_takes_the_fast_path() -> None:
    async def run() -> None:
        async with after_a_transaction() as (client, producer_id):
            await add_partition(client, producer_id)
            with called_files() as files:
                assert await produce(client, 9, producer_id, 1) is ErrorCode.NONE
            assert GENERAL_PATH not in files

    asyncio.run(run())


def test_a_repeated_request_is_rejected_after_its_transaction_ends() -> None:
    async def run() -> None:
        async with after_a_transaction() as (client, producer_id):
            assert await produce(client, 9, producer_id, 1) is ErrorCode.INVALID_TXN_STATE

    asyncio.run(run())


def test_a_repeated_request_from_a_fenced_producer_is_rejected() -> None:
    async def run() -> None:
        async with after_a_transaction() as (client, producer_id):
            successor = InitProducerIdRequest(transactional_id="x", transaction_timeout_ms=60_000)
            epoch = (await client.ask("init_producer_id", 4, successor)).producer_epoch
            await add_partition(client, producer_id, epoch)
            assert await produce(client, 9, producer_id, 1) is ErrorCode.INVALID_PRODUCER_EPOCH

    asyncio.run(run())


@pytest.mark.interpreted
def test_retrying_a_committed_batch_does_not_wait_for_later_records() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            request = a_produce_request(await node.create_topic("topic"))
            request.acks, request.timeout_ms = -1, 1
            record = Record(0, 0, None, b"v")
            batch = build_batch([record], producer_id=1, producer_epoch=0, base_sequence=0)
            request.topic_data[0].partition_data[0].records = batch
            await client.ask("produce", 13, request)
            (partition,) = partitions_of(node.node)
            joined = PartitionRecord(replicas=[1, 2], isr=[1, 2], leader=1, leader_epoch=0, partition_epoch=1)
            partition.step(StateChanged(partition_of(joined)), Clock().now())  # broker 2 never fetches
            partition.append(build_batch([record]), Clock().now(), Origin.CLIENT, 1)
            assert not partition.is_committed
            with called_files() as files:
                (result,) = (await client.ask("produce", 13, request)).responses[0].partition_responses
            assert (result.error_code, result.base_offset) == (ErrorCode.NONE, 0)
            assert GENERAL_PATH not in files

    asyncio.run(run())


@pytest.mark.parametrize("flush_messages", ["1", "3", "9223372036854775807"])
def test_the_fast_path_is_used_with_and_without_fsync(flush_messages: str) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            topic_id = await node.create_topic("topic", configs={"flush.messages": flush_messages})
            assert await places(client, 13, topic_id, 0) == [(0, 0)]
            with called_files() as files:
                assert await places(client, 13, topic_id, 0, 0) == [(0, 1), (0, 2)]
            assert GENERAL_PATH not in files

    asyncio.run(run())


def test_repeats_that_are_written_together_wait_until_they_are_committed() -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            request = a_produce_request(await node.create_topic("topic"))
            request.timeout_ms = 1
            await client.ask("produce", 13, request)
            (partition,) = partitions_of(node.node)
            joined = PartitionRecord(replicas=[1, 2], isr=[1, 2], leader=1, leader_epoch=0, partition_epoch=1)
            partition.step(StateChanged(partition_of(joined)), Clock().now())  # broker 2 never fetches

            client.send(a_frame("produce", 13, request) * 3)
            for _ in range(3):
                (result,) = decoded(await client.receive(), "produce", 13).responses[0].partition_responses
                assert result.error_code == ErrorCode.REQUEST_TIMED_OUT
            assert (partition.high_watermark, partition.log.log_end_offset) == (1, 4)

    asyncio.run(run())
