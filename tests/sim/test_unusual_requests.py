"""Tests for requests that ordinary clients rarely send, or that arrive at an unusual time."""

import asyncio
from contextlib import closing

import pytest

from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.end_txn_request import EndTxnRequest
from ottla.protocol.wire.messages.list_offsets_request import (
    ListOffsetsPartition,
    ListOffsetsRequest,
    ListOffsetsTopic,
)
from tests.server.core.log.a_log import a_batch, a_transactional_batch
from tests.server.requests.node_in_process import Client, a_frame, decoded
from tests.server.requests.transactional_producer import new_producer_id
from tests.sim.one_node import OneNode, fetch_request, on_one_node, produce_request
from tests.sim.scenarios.single_node import CONTROLLER_PORT, HOST
from tests.sim.small_cluster import ORDERS, replica_at

pytestmark = pytest.mark.integration

_DISCONNECTED = asyncio.IncompleteReadError, ConnectionError
_LATEST_TIERED = -5


def test_a_client_cannot_produce_to_an_internal_topic() -> None:
    async def check(node: OneNode) -> None:
        await node.load_coordinator()
        request = produce_request()
        request.topic_data[0].name = "__consumer_offsets"
        assert await node.produce(request) == [(ErrorCode.INVALID_TOPIC_EXCEPTION, -1)]

    on_one_node(check)


def test_a_rejected_request_with_acks_0_closes_the_connection() -> None:
    async def check(node: OneNode) -> None:
        without_transactional_id = produce_request(a_transactional_batch(b"x", producer=7), acks=0)
        with pytest.raises(_DISCONNECTED):
            await node.produce(without_transactional_id)
        assert replica_at(node.machine).log.log_end_offset == 0

    on_one_node(check)


@pytest.mark.parametrize("version", [7, 9])
@pytest.mark.parametrize("batch", [b"", b"\x01" * 8 + a_batch(b"x")[8:]], ids=["empty", "with an offset"])
def test_an_odd_batch_gets_the_same_error_in_a_repeated_request(version: int, batch: bytes) -> None:
    async def check(node: OneNode) -> None:
        ((first, _),) = await node.produce(produce_request(batch), version=version)
        await node.produce(produce_request(), version=version)
        ((repeated, _),) = await node.produce(produce_request(batch), version=version)
        assert repeated is first is ErrorCode.INVALID_RECORD

    on_one_node(check)


def test_a_repeated_request_with_an_endless_length_closes_the_connection() -> None:
    async def check(node: OneNode) -> None:
        batch = a_batch(b"x")
        await node.produce(produce_request(batch))
        frame = bytearray(a_frame("produce", 9, produce_request(batch)))
        length_at = frame.index(batch) - 1
        frame[length_at : length_at + 6] = b"\xff" * 6

        with pytest.raises(_DISCONNECTED):
            await node.client.exchange(bytes(frame))
        assert replica_at(node.machine).log.log_end_offset == 1

    on_one_node(check)


@pytest.mark.parametrize(
    ("is_verified", "error"), [("true", ErrorCode.INVALID_TXN_STATE), ("false", ErrorCode.NONE)]
)
def test_a_write_outside_its_transaction_is_accepted_only_without_verification(
    is_verified: str, error: ErrorCode
) -> None:
    async def check(node: OneNode) -> None:
        request = produce_request(a_transactional_batch(b"x", producer=await new_producer_id(node.client)))
        request.transactional_id = "x"
        assert [found for found, _ in await node.produce(request)] == [error]

    settings = {"transaction.partition.verification.enable": is_verified}
    on_one_node(check, {"transaction.state.log.num.partitions": "1", **settings})


@pytest.mark.parametrize(
    ("version", "error"), [(1, ErrorCode.INVALID_PRODUCER_EPOCH), (2, ErrorCode.PRODUCER_FENCED)]
)
def test_a_fenced_producer_gets_an_error_that_its_version_knows(version: int, error: ErrorCode) -> None:
    async def check(node: OneNode) -> None:
        producer_id = await new_producer_id(node.client)
        await new_producer_id(node.client)
        request = EndTxnRequest(transactional_id="x", producer_id=producer_id, committed=True)
        assert (await node.client.ask("end_txn", version, request)).error_code == error

    on_one_node(check, {"transaction.state.log.num.partitions": "1"})


def test_a_log_without_tiered_storage_has_no_latest_tiered_offset() -> None:
    async def check(node: OneNode) -> None:
        await node.produce(produce_request())
        topic = ListOffsetsTopic(
            name=ORDERS.topic, partitions=[ListOffsetsPartition(timestamp=_LATEST_TIERED)]
        )
        response = await node.client.ask("list_offsets", 9, ListOffsetsRequest(replica_id=-1, topics=[topic]))
        (found,) = response.topics[0].partitions
        assert (found.error_code, found.offset) == (ErrorCode.NONE, -1)

    on_one_node(check)


def test_a_session_that_uses_topic_names_follows_a_recreated_topic() -> None:
    async def check(node: OneNode) -> None:
        session_id = (await node.fetch(fetch_request(session_epoch=0))).session_id
        await node.fetch(fetch_request(session_id=session_id, session_epoch=1))
        await node.admin.call(delete_topics([ORDERS.topic]))
        await node.admin.call(create_topic(ORDERS.topic, 1, 1))
        await asyncio.sleep(1)
        await node.fetch(fetch_request(session_id=session_id, session_epoch=2))

        await node.produce(produce_request(a_batch(b"in the new topic")))
        unchanged = fetch_request(session_id=session_id, session_epoch=3)
        unchanged.topics = []
        response = await node.fetch(unchanged)
        assert b"in the new topic" in bytes(response.responses[0].partitions[0].records)

    on_one_node(check)


def test_a_consumer_gets_smaller_responses_while_memory_for_responses_is_short() -> None:
    async def check(node: OneNode) -> None:
        batch = a_batch(bytes(600_000))
        await node.produce(produce_request(batch), produce_request(batch))
        services = node.machine.running.services
        assert services is not None, "the node has started"

        async def batches_fetched() -> int:
            return len((await node.fetch(fetch_request())).responses[0].partitions[0].records) // len(batch)

        stalled = asyncio.WriteTransport()
        services.response_memory.hold(stalled, services.response_memory.fetch_bytes_max)
        assert await batches_fetched() == 1
        services.response_memory.release(stalled)
        assert await batches_fetched() == 2

    on_one_node(check)


def test_a_client_with_a_newer_api_versions_request_is_told_which_version_to_use() -> None:
    async def check(node: OneNode) -> None:
        frame = bytearray(a_frame("api_versions", 3, ApiVersionsRequest()))
        frame[6:8] = (99).to_bytes(2)  # the version
        node.client.send(bytes(frame))
        response = decoded(await node.client.receive(), "api_versions", 0)
        assert response.error_code == ErrorCode.UNSUPPORTED_VERSION

        request = ApiVersionsRequest(client_software_name="test", client_software_version="1")
        retried = await node.client.ask("api_versions", response.api_keys[0].max_version, request)
        assert not retried.error_code

    on_one_node(check)


def test_a_controller_closes_the_connection_of_a_producer() -> None:
    async def check(node: OneNode) -> None:
        reader, writer = await asyncio.open_connection(HOST, CONTROLLER_PORT)
        with closing(writer), pytest.raises(_DISCONNECTED):
            await Client(reader, writer).ask("produce", 9, produce_request())
        assert replica_at(node.machine).log.log_end_offset == 0

    on_one_node(check)
