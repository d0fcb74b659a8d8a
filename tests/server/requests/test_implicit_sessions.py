"""Tests for the cost of sessionless fetches. `tests/sim/test_fetches_without_a_session.py` checks the
responses."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from ottla.protocol.wire.messages.fetch_request import FetchRequest
from ottla.server.requests.data import implicit_sessions
from tests.server.requests.node_in_process import (
    Client,
    RunningNode,
    a_fetch_request,
    a_frame,
    a_node,
    a_produce_request,
    decoded,
)
from tests.support.waiting import wait_until_async

PARTITIONS = 10


class Topic:
    """An empty topic on a running node."""

    def __init__(self, node: RunningNode, topic_id: bytes) -> None:
        assert node.node.services is not None
        assert node.node.services.broker is not None
        self.node, self.id, self.broker = node, topic_id, node.node.services.broker

    def fetch_request(self, max_wait_ms: int = 0) -> FetchRequest:
        topics = [a_fetch_request(self.id, index).topics[0] for index in range(PARTITIONS)]
        return FetchRequest(max_wait_ms=max_wait_ms, min_bytes=1, topics=topics)

    async def reads_per_fetch(self, client: Client) -> int:
        """Fetch three times, and return the number of partitions that the last fetch has read."""
        traffic = self.broker.partitions.traffic["topic"]
        for _ in range(3):
            before = traffic.fetches
            response = await client.ask("fetch", 16, self.fetch_request())
            assert len(response.responses[0].partitions) == PARTITIONS
        return traffic.fetches - before


def with_a_topic(check: Callable[[Topic, Client], Awaitable[None]]) -> None:
    async def run() -> None:
        async with a_node() as node, node.connection() as client:
            await check(Topic(node, await node.create_topic("topic", PARTITIONS)), client)

    asyncio.run(run())


def test_only_partitions_with_records_are_read_and_no_cache_slot_is_used() -> None:
    async def check(topic: Topic, client: Client) -> None:
        assert await topic.reads_per_fetch(client) == 0
        await client.ask("produce", 13, a_produce_request(topic.id, 3))
        assert await topic.reads_per_fetch(client) == 1
        assert len(topic.broker.fetch_sessions) == 0

    with_a_topic(check)


@pytest.mark.interpreted
def test_a_connection_over_the_session_limit_reads_all_partitions_until_another_closes(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    async def check(topic: Topic, client: Client) -> None:
        async with topic.node.connection() as other:
            assert await topic.reads_per_fetch(other) == 0
            assert await topic.reads_per_fetch(client) == PARTITIONS
        await wait_until_async(lambda: topic.broker.implicit_sessions().reserved == 0, interval_s=0.001)
        assert await topic.reads_per_fetch(client) == 0

    monkeypatch.setattr(implicit_sessions, "PARTITIONS_MAX", 2 * PARTITIONS)
    with_a_topic(check)


def test_records_committed_in_one_iteration_reach_a_waiting_consumer_in_one_response() -> None:
    async def check(topic: Topic, producer: Client) -> None:
        async with topic.node.connection() as consumer:
            consumer.send(a_frame("fetch", 16, topic.fetch_request(max_wait_ms=60_000)))
            await wait_until_async(lambda: topic.broker.implicit_sessions().reserved, interval_s=0.001)
            request = a_produce_request(topic.id)
            request.topic_data[0].partition_data += (
                a_produce_request(topic.id, 1).topic_data[0].partition_data
            )
            await producer.ask("produce", 13, request)
            partitions = decoded(await consumer.receive(), "fetch", 16).responses[0].partitions
            assert [partition.partition_index for partition in partitions if partition.records] == [0, 1]

    with_a_topic(check)
