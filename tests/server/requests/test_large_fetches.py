"""Tests that large fetch responses arrive intact and in order, even though they bypass the connection's
buffer."""

import asyncio
import os
from collections.abc import Callable, Coroutine
from pathlib import Path
from random import Random
from typing import Any

import pytest
import uvloop

from ottla.net.tls.contexts import client_context
from ottla.net.tls.settings import TlsSettings
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from ottla.protocol.wire.messages.delete_topics_request import DeleteTopicsRequest, DeleteTopicState
from tests.server.requests.node_in_process import (
    Client,
    RunningNode,
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    decoded,
)
from tests.support.odd_certificates import Holder, common_name
from tests.support.oracle.ports import free_ports
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

VALUE = Random(1).randbytes(900_000)
SMALL = a_frame("api_versions", 0, ApiVersionsRequest())
Run = Callable[[Coroutine[Any, Any, None]], None]
LOOPS = pytest.mark.parametrize("run", [asyncio.run, uvloop.run], ids=["asyncio", "uvloop"])


async def append(client: Client, topic_id: bytes) -> None:
    request = a_produce_request(topic_id)
    request.topic_data[0].partition_data[0].records = bytes(build_batch([Record(0, 1, None, VALUE)]))
    await client.ask("produce", 13, request)


def has_value(frame: bytes) -> bool:
    return VALUE in bytes(decoded(frame, "fetch", 13).responses[0].partitions[0].records)


@LOOPS
@pytest.mark.parametrize("session_epoch", [-1, 0], ids=["repeats", "general path"])
def test_large_and_small_responses_keep_their_order_and_are_counted(run: Run, session_epoch: int) -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as consumer, node.connection() as producer:
            topic_id = await node.create_topic("t")
            request = a_fetch_request(topic_id, max_wait_ms=600_000)
            request.session_epoch = session_epoch
            large = a_frame("fetch", 13, request)
            requests = [large, large, SMALL, large, SMALL, SMALL, *[large] * 10, SMALL]
            consumer.send(b"".join(requests))
            await producer.exchange(SMALL)  # the first fetch waits
            await append(producer, topic_id)
            frames = [await consumer.receive() for _ in requests]
            assert [len(frame) > len(VALUE) for frame in frames] == [each is large for each in requests]
            fetched = [frame for frame in frames if len(frame) > len(VALUE)]
            assert all(map(has_value, fetched))
            assert node.metrics["FetchConsumer", 13].response_bytes == sum(4 + len(each) for each in fetched)

    run(live())


@LOOPS
def test_a_slow_reader_holds_one_response_and_does_not_keep_deleted_files_open(run: Run) -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as consumer, node.connection() as other:
            assert node.node.services is not None
            memory, counts = node.node.services.response_memory, node.metrics["FetchConsumer", 13]
            topic_id = await node.create_topic("slowly-read")
            await append(other, topic_id)
            consumer.send(a_frame("fetch", 13, a_fetch_request(topic_id)) * 100)
            await wait_until_async(lambda: memory.held_bytes, interval_s=0.001)
            deletion = DeleteTopicsRequest(topics=[DeleteTopicState(name="slowly-read")], timeout_ms=10_000)
            await other.ask("delete_topics", 6, deletion)
            await wait_until_async(lambda: not is_open("slowly-read"), interval_s=0.001)
            assert memory.held_bytes < 2 * len(VALUE)
            assert counts.requests < 100
            frames = [await consumer.receive() for _ in range(100)]
            assert has_value(frames[0])
            assert all(has_value(frame) for frame in frames if len(frame) > 1_000)

    run(live())


@LOOPS
def test_a_large_response_is_encrypted_with_tls(run: Run) -> None:
    authority = Holder(common_name(b"authority"), is_authority=True)
    (port, controller_port, tls_port), own = free_ports(3), Holder(common_name(b"node"), authority)
    settings = {
        "listeners": f"PLAINTEXT://127.0.0.1:{port},CONTROLLER://127.0.0.1:{controller_port},"
        f"SSL://127.0.0.1:{tls_port}",
        "controller.quorum.bootstrap.servers": f"127.0.0.1:{controller_port}",
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SSL:SSL",
        "ssl.keystore.key": own.key_pem,
        "ssl.keystore.certificate.chain": own.certificate,
    }
    trust = TlsSettings(truststore_certificates=authority.certificate, endpoint_identification_algorithm="")

    async def live() -> None:
        async with a_node(**settings) as node:
            topic_id = await RunningNode(node.node, port).create_topic("t")
            reader, writer = await asyncio.open_connection("127.0.0.1", tls_port, ssl=client_context(trust))
            client = Client(reader, writer)
            await append(client, topic_id)
            for _ in "general path", "repeat":
                client.send(a_frame("fetch", 13, a_fetch_request(topic_id)))
                assert has_value(await client.receive())
            writer.transport.abort()

    run(live())


def is_open(name: str) -> bool:
    """Return whether this process has a file open whose path contains `name`."""
    return any(name in os.path.realpath(path) for path in Path("/dev/fd").iterdir())
