"""Tests that a broker that violates the protocol causes a clear error and wastes little time or memory."""

import asyncio
import gzip
import tracemalloc
from collections.abc import Awaitable, Callable, Iterator, Sequence
from typing import Any

import pytest

from ottla.client import Admin, ApiError, CallTimedOut, Consumer, ErrorCode, Producer, TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.protocol.records.batch import HEADER_SIZE, LOG_OVERHEAD, MAGIC, BatchHeader
from ottla.protocol.records.batch_builder import assemble
from ottla.protocol.records.compression import Codec
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.protocol.wire.messages.fetch_response import FetchableTopicResponse, FetchResponse, PartitionData
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.protocol.wire.messages.find_coordinator_response import Coordinator, FindCoordinatorResponse
from ottla.protocol.wire.messages.list_offsets_request import ListOffsetsRequest
from ottla.protocol.wire.messages.list_offsets_response import (
    ListOffsetsPartitionResponse,
    ListOffsetsResponse,
    ListOffsetsTopicResponse,
)
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.metadata_response import MetadataResponse
from ottla.protocol.wire.messages.produce_request import ProduceRequest
from tests.client.connecting.hostile_broker import TOPIC_ID, Reply, hostile_broker
from tests.client.running import run

pytestmark = pytest.mark.integration

BROKEN: Sequence[Reply] = (
    b"\x7f\xff\xff\xff" + bytes(100),  # 2 GiB
    b"HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n",
    b"\xff\xff\xff\xff" + bytes(100),  # a negative size
    bytes(40),  # no size
    b"\0\0\0\x08\0\0\x30\x39" + bytes(4),  # another correlation id
    b"\0\0\0\x10\0\0\0\0\0\0\x7f\xff\xff\xff" + bytes(6),  # an array that is too long
    b"\0\0\0\x10\0\0",  # half a response
    b"",
)
MOVED = FindCoordinatorResponse(coordinators=[Coordinator(key="g", node_id=1, host="127.0.0.1", port=1)])
START = ListOffsetsResponse(
    topics=[
        ListOffsetsTopicResponse(
            name="t", partitions=[ListOffsetsPartitionResponse(partition_index=0, offset=0)]
        )
    ]
)
FAST: Any = {"request_timeout_ms": 200, "default_api_timeout_ms": 500}
_BYTES_MAX = 200_000_000


@pytest.fixture(autouse=True)
def little_memory() -> Iterator[None]:
    tracemalloc.start()
    try:
        yield
        assert tracemalloc.get_traced_memory()[1] < _BYTES_MAX
    finally:
        tracemalloc.stop()


@pytest.fixture(autouse=True)
def no_lost_errors(caplog: pytest.LogCaptureFixture) -> Iterator[None]:
    yield
    assert not [record for record in caplog.records if record.name == "asyncio"]


def check_all(
    request_class: type[Message],
    replies: Sequence[Reply],
    check: Callable[[str], Awaitable[None]],
    others: dict[type[Message], Reply] | None = None,
    leader: int = 1,
) -> None:
    """Call `check` with the addresses of brokers that each have one of these replies, at the same time."""

    async def check_one(reply: Reply) -> None:
        async with hostile_broker({**(others or {}), request_class: reply}, leader=leader) as address:
            async with asyncio.timeout(20):
                await check(address)

    async def work() -> None:
        await asyncio.gather(*map(check_one, replies))

    run(work)


@pytest.mark.parametrize("request_class", [ApiVersionsRequest, MetadataRequest])
def test_client_startup_fails_on_malformed_responses(request_class: type[Message]) -> None:
    async def check(address: str) -> None:
        with pytest.raises(ApiError, match=r"No connection to 127\.0\.0\.1"):
            await Producer(
                bootstrap_servers=address, socket_connection_setup_timeout_ms=1_000, **FAST
            ).start()

    check_all(request_class, BROKEN, check)


@pytest.mark.parametrize("leader", [-1, 1, 7])
def test_a_send_fails_within_its_timeout_on_malformed_responses(leader: int) -> None:
    async def check(address: str) -> None:
        async with Producer(
            bootstrap_servers=address, enable_idempotence=False, delivery_timeout_ms=700, **FAST
        ) as producer:
            with pytest.raises(ApiError):
                await producer.send("t", "72")

    check_all(ProduceRequest, BROKEN if leader == 1 else BROKEN[:1], check, leader=leader)


def test_a_call_times_out_without_a_coordinator() -> None:
    async def check(address: str) -> None:
        async with Admin(bootstrap_servers=address, **FAST) as admin:
            with pytest.raises((ApiError, CallTimedOut)):
                await admin.fetch_group_offsets("g", None)

    check_all(FindCoordinatorRequest, [*BROKEN, FindCoordinatorResponse(), MOVED], check)


@pytest.mark.parametrize("request_class", [FindCoordinatorRequest, ListOffsetsRequest, FetchRequest])
def test_a_consumer_keeps_retrying_after_malformed_responses(request_class: type[Message]) -> None:
    async def check(address: str) -> None:
        group = "g" if request_class is FindCoordinatorRequest else None
        settings = FAST | {"socket_connection_setup_timeout_ms": 10_000}  # connecting must succeed
        async with Consumer(
            "t", bootstrap_servers=address, group_id=group, auto_offset_reset="earliest", **settings
        ) as consumer:
            assert await consumer.poll(timeout_ms=500) == []

    check_all(request_class, BROKEN, check, {ListOffsetsRequest: START})


def test_corrupt_records_raise_an_error_until_the_application_seeks() -> None:
    bomb = gzip.compress(bytes(70_000_000))
    damaged = [
        fetched(bytes(200)),
        fetched(batch(b"\xff\xff\xff\xff\x0f" + bytes(50), Codec.NONE)),  # a record of 2 GiB
        fetched(batch(bytes(50), Codec.NONE, count=2**31 - 1)),
        fetched(batch(bomb, Codec.GZIP)),
        fetched(batch(bytes(50), Codec.ZSTD)),
    ]

    async def check(address: str) -> None:
        async with Consumer("t", bootstrap_servers=address, auto_offset_reset="earliest", **FAST) as consumer:
            for _ in range(2):
                with pytest.raises(ApiError, match="next record from t-0") as error:
                    await consumer.poll()
                assert error.value.code is ErrorCode.CORRUPT_MESSAGE
            assert consumer.position(TopicPartition("t", 0)) == 0

    check_all(FetchRequest, damaged, check, {ListOffsetsRequest: START})


def batch(records: bytes, codec: Codec, count: int = 1) -> bytes:
    length = HEADER_SIZE + len(records) - LOG_OVERHEAD
    return bytes(assemble(BatchHeader(0, length, 0, MAGIC, 0, codec, 0, 0, 0, -1, -1, -1, count), records))


def fetched(records: bytes) -> FetchResponse:
    data = PartitionData(partition_index=0, high_watermark=1, records=records)
    return FetchResponse(responses=[FetchableTopicResponse(topic_id=TOPIC_ID, partitions=[data])])


def test_an_authorization_error_is_raised_immediately() -> None:
    refused = Coordinator(key="g", error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED, error_message=None)

    async def check(address: str) -> None:
        async with Consumer("t", bootstrap_servers=address, group_id="g") as consumer:
            with pytest.raises(ApiError) as error:
                await consumer.poll()
            assert error.value.code is ErrorCode.GROUP_AUTHORIZATION_FAILED

    check_all(FindCoordinatorRequest, [FindCoordinatorResponse(coordinators=[refused])], check)


def test_a_consumer_keeps_retrying_while_brokers_require_a_rebootstrap() -> None:
    async def work() -> None:
        replies: dict[type[Message], Reply] = {ListOffsetsRequest: START}
        async with (
            hostile_broker(replies) as address,
            Consumer("t", bootstrap_servers=address, auto_offset_reset="earliest", **FAST) as consumer,
        ):
            assert await consumer.poll(timeout_ms=100) == []
            replies[MetadataRequest] = MetadataResponse(error_code=ErrorCode.REBOOTSTRAP_REQUIRED)
            cluster_of(consumer).view.nodes.clear()
            assert await consumer.poll(timeout_ms=800) == []

    run(work)
