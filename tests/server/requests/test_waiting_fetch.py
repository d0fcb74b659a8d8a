"""Tests that a fetch keeps waiting for its other partitions when one partition is unreadable."""

import asyncio

import pytest

from ottla.protocol.errors import ErrorCode
from tests.server.requests.node_in_process import (
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    decoded,
)

UNKNOWN_ID = b"\x05" * 16
FOREVER_MS = 600_000
SESSIONS = pytest.mark.parametrize("session_epoch", [-1, 0], ids=["no session", "new session"])


@SESSIONS
def test_a_fetch_with_an_unknown_topic_still_waits_for_the_other_topics(session_epoch: int) -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as consumer, node.connection() as producer:
            topic_id = await node.create_topic("t")
            request = a_fetch_request(topic_id, max_wait_ms=FOREVER_MS)
            request.topics += a_fetch_request(UNKNOWN_ID).topics
            request.session_epoch = session_epoch
            consumer.send(a_frame("fetch", 13, request))
            await producer.ask("fetch", 13, a_fetch_request(topic_id))  # the node has read the first fetch
            await producer.ask("produce", 13, a_produce_request(topic_id))
            response = decoded(await consumer.receive(), "fetch", 13)
            results = {bytes(topic.topic_id): topic.partitions[0] for topic in response.responses}
            assert results[topic_id].records
            assert results[UNKNOWN_ID].error_code == ErrorCode.UNKNOWN_TOPIC_ID

    asyncio.run(live())


@SESSIONS
def test_a_fetch_for_only_unknown_topics_returns_immediately(session_epoch: int) -> None:
    async def live() -> None:
        async with a_node() as node, node.connection() as consumer:
            request = a_fetch_request(UNKNOWN_ID, max_wait_ms=FOREVER_MS)
            request.session_epoch = session_epoch
            response = await consumer.ask("fetch", 13, request)
            assert response.responses[0].partitions[0].error_code == ErrorCode.UNKNOWN_TOPIC_ID

    asyncio.run(live())
