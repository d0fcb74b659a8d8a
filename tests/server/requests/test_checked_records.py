"""Tests that a node validates every record that it stores, on every produce path."""

import asyncio
import time
from collections.abc import Mapping
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.records.batch import BatchHeader, read_header
from ottla.protocol.records.batch_builder import assemble, build_batch
from ottla.protocol.records.compression import Codec, compress
from ottla.protocol.records.record_encoding import put_record
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.server.requests.node_in_process import Client, a_frame, a_node, decoded

NOW_MS = int(time.time() * 1000)
DAY_MS = 86_400_000
CODECS = pytest.mark.parametrize("codec", [Codec.NONE, Codec.ZSTD], ids=["uncompressed", "zstd"])


def a_record(offset: int, ms: int = 0, value: bytes = b"v", key: bytes | None = b"k") -> bytes:
    data = bytearray()
    put_record(data, ms, offset, key, value)
    return bytes(data)


def a_batch(content: bytes, count: int, codec: Codec = Codec.NONE, **changes: Any) -> bytes:
    """Return a batch around any bytes, with the right checksum."""
    header: BatchHeader = read_header(build_batch([Record(0, NOW_MS, None, b"")], compression=codec))
    header = header._replace(record_count=count, last_offset_delta=count - 1, **changes)
    return bytes(assemble(header, bytes(compress(codec, content))))


def produce_frame(batch: bytes, acks: int = 1) -> bytes:
    topic = TopicProduceData(name="t", partition_data=[PartitionProduceData(index=0, records=batch)])
    return a_frame("produce", 9, ProduceRequest(acks=acks, timeout_ms=10_000, topic_data=[topic]))


async def produced(client: Client, *batches: bytes) -> list[Any]:
    """Send a request for each batch with one write, and return the results."""
    client.send(b"".join(map(produce_frame, batches)))
    responses = [decoded(await client.receive(), "produce", 9) for _ in batches]
    return [response.responses[0].partition_responses[0] for response in responses]


async def looked_up(client: Client, timestamp: int) -> Any:
    topic = ListOffsetsTopic(name="t", partitions=[ListOffsetsPartition(timestamp=timestamp)])
    response = await client.ask("list_offsets", 7, ListOffsetsRequest(replica_id=-1, topics=[topic]))
    return response.topics[0].partitions[0]


def on_every_path(batch: bytes, configs: Mapping[str, str] = {}, **node_configs: str) -> list[Any]:
    """Return the results for `batch` as the first request, as a repeat, and in a run of repeats."""
    valid = a_batch(a_record(0), 1)

    async def live() -> list[Any]:
        async with a_node(**node_configs) as node, node.connection() as client:
            await node.create_topic("t", configs=configs)
            results = await produced(client, batch)
            await produced(client, valid)
            results += await produced(client, batch)
            before, result, after = await produced(client, valid, batch, valid)
            assert not before.error_code
            assert not after.error_code
            return [*results, result]

    return asyncio.run(live())


@pytest.mark.integration
@CODECS
@pytest.mark.parametrize(
    ("content", "count"),
    [
        pytest.param(b"\xff" * 20, 1, id="no records at all"),
        pytest.param(a_record(0)[:-1] + b"\x02", 1, id="a missing header"),
        pytest.param(a_record(0), 2, id="too few records"),
        pytest.param(a_record(0) + a_record(1), 1, id="too many records"),
        pytest.param(a_record(0) + a_record(0), 2, id="a repeated offset"),
        pytest.param(a_record(0, key=None).replace(b"\x01", b"\x03"), 1, id="a key of size -2"),
    ],
)
def test_malformed_records_with_a_valid_checksum_are_rejected(
    content: bytes, count: int, codec: Codec
) -> None:
    results = on_every_path(a_batch(content, count, codec))
    assert [result.error_code for result in results] == [ErrorCode.INVALID_RECORD] * 3


@CODECS
def test_a_future_timestamp_is_rejected_even_if_the_batch_header_hides_it(codec: Codec) -> None:
    for result in on_every_path(a_batch(a_record(0) + a_record(1, ms=DAY_MS), 2, codec)):
        assert result.error_code == ErrorCode.INVALID_TIMESTAMP
        assert [error.batch_index for error in result.record_errors] == [1]


def test_decompressed_record_size_is_limited() -> None:
    large, small = a_record(0, value=bytes(1_000)), a_record(0, value=bytes(900))
    limit = {"max.decompressed.message.bytes": "1000"}
    refused = on_every_path(a_batch(large, 1, Codec.GZIP), limit)
    refused += on_every_path(a_batch(large, 1, Codec.LZ4), max_decompressed_message_bytes="1000")
    assert {result.error_code for result in refused} == {ErrorCode.INVALID_RECORD}
    accepted = on_every_path(a_batch(small + a_record(1, value=bytes(900)), 2, Codec.GZIP), limit)
    accepted += on_every_path(a_batch(large, 1), limit)
    assert {result.error_code for result in accepted} == {ErrorCode.NONE}


@CODECS
def test_a_timestamp_lookup_finds_records_in_a_batch_without_a_max_timestamp(codec: Codec) -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t")
            batches = [a_batch(a_record(0, ms), 1, codec, max_timestamp=-1) for ms in range(4)]
            for some in (batches[:1], batches[1:2], batches[2:]):
                await produced(client, *some)
            assert [(await looked_up(client, NOW_MS + ms)).offset for ms in range(4)] == [0, 1, 2, 3]

    asyncio.run(live())


def test_an_out_of_order_sequence_is_still_reported_in_log_append_time_mode() -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t", configs={"message.timestamp.type": "LogAppendTime"})
            for sequence, error in [(0, ErrorCode.NONE), (5, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)]:
                batch = a_batch(a_record(0), 1, producer_id=1, producer_epoch=0, base_sequence=sequence)
                assert [result.error_code for result in await produced(client, batch)] == [error]

    asyncio.run(live())


def test_a_response_lists_at_most_ten_thousand_record_errors() -> None:
    content = b"".join(a_record(offset, key=None) for offset in range(10_001))
    result, *_ = on_every_path(a_batch(content, 10_001, Codec.ZSTD), {"cleanup.policy": "compact"})
    assert len(result.record_errors) == 10_000
    assert "due to 10001 record errors" in result.error_message


def test_a_request_that_lists_a_partition_twice_stores_nothing() -> None:
    data = PartitionProduceData(index=0, records=a_batch(a_record(0), 1))
    request = ProduceRequest(acks=1, topic_data=[TopicProduceData(name="t", partition_data=[data])] * 2)

    async def story() -> None:
        async with a_node() as node, node.connection() as client:
            await node.create_topic("t")
            response = await client.ask("produce", 9, request)
            assert response.responses[0].partition_responses[0].error_code == ErrorCode.INVALID_REQUEST
            assert (await looked_up(client, -1)).offset == 0

    asyncio.run(story())
