"""Tests that a client over its byte-rate quota has to wait, and that a consumer misses no records."""

import asyncio
from typing import Any

import pytest

from ottla.client.core.admin.quotas import alter_quotas
from ottla.sim.checkers.whole_node import broker_of
from tests.server.core.log.a_log import a_batch
from tests.server.requests.node_in_process import a_frame, decoded
from tests.sim.one_node import OneNode, fetch_request, on_one_node, produce_request

pytestmark = pytest.mark.integration

_QUOTA = {"consumer_byte_rate": 1_000.0}
_VALUE = b"x" * 6_000
"""The quota allows a burst of about 10,000 bytes, which is one of these values but not two."""


async def limit(node: OneNode, quotas: dict[str, float]) -> None:
    """Write two batches, and then give the client its quotas."""
    await node.produce(*(produce_request(a_batch(_VALUE)) for _ in range(2)))
    await node.admin.call(alter_quotas((("client-id", "client"),), quotas))
    await asyncio.sleep(1)


def values_in(response: Any) -> int:
    return sum(bytes(each.records).count(_VALUE) for topic in response.responses for each in topic.partitions)


@pytest.mark.parametrize("partitions", [1, 10], ids=["no session", "an implicit session"])
def test_a_throttled_fetch_returns_no_records_and_is_not_charged(partitions: int) -> None:
    async def check(node: OneNode) -> None:
        await limit(node, _QUOTA)
        request = fetch_request(partitions=partitions)
        assert values_in(await node.fetch(request)) == 1

        first, second = await node.fetch(request), await node.fetch(request)
        assert values_in(first) == values_in(second) == 0
        assert 0 < second.throttle_time_ms <= first.throttle_time_ms

        await asyncio.sleep(12)
        assert values_in(await node.fetch(request)) == 1

    on_one_node(check, partitions=partitions)


def test_a_throttled_fetch_does_not_open_a_session() -> None:
    async def check(node: OneNode) -> None:
        await limit(node, _QUOTA)
        await node.fetch(fetch_request())

        response = await node.fetch(fetch_request(1, session_epoch=0))
        assert response.throttle_time_ms > 0
        assert response.session_id == 0
        assert len(broker_of(node.machine.running).fetch_sessions) == 0

    on_one_node(check)


def test_a_session_sends_the_withheld_records_once_the_quota_allows() -> None:
    async def check(node: OneNode) -> None:
        await limit(node, _QUOTA)
        session_id = (await node.fetch(fetch_request(session_epoch=0))).session_id

        throttled = await node.fetch(fetch_request(1, session_id=session_id, session_epoch=1))
        assert (throttled.session_id, values_in(throttled)) == (session_id, 0)
        assert throttled.throttle_time_ms > 0

        await asyncio.sleep(12)
        unchanged = fetch_request(session_id=session_id, session_epoch=2)
        unchanged.topics = []
        assert values_in(await node.fetch(unchanged)) == 1

    on_one_node(check)


def test_a_produce_quota_does_not_limit_fetches() -> None:
    async def check(node: OneNode) -> None:
        await limit(node, {"producer_byte_rate": 1.0})
        response = await node.fetch(fetch_request())
        assert (values_in(response), response.throttle_time_ms) == (2, 0)

    on_one_node(check)


def test_a_producer_with_several_requests_in_flight_waits_for_the_longest_throttle_time() -> None:
    async def check(node: OneNode) -> None:
        await limit(node, {"producer_byte_rate": 500.0})
        node.client.send(a_frame("produce", 9, produce_request(a_batch(_VALUE))) * 2)
        first, second = [decoded(await node.client.receive(), "produce", 9) for _ in range(2)]
        assert 0 < first.throttle_time_ms < second.throttle_time_ms

        throttled_s = node.world.loop.time()
        await node.produce(produce_request())
        assert node.world.loop.time() - throttled_s == pytest.approx(second.throttle_time_ms / 1000, abs=0.1)

    on_one_node(check, {"log.flush.interval.messages": "1"})  # both requests wait for the disk
