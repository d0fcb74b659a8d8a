"""Tests that manually driven clients survive every kind of broker-side expiry."""

import asyncio

import pytest

from ottla.client import Consumer, Producer, Topic, TopicPartition
from ottla.protocol.errors import ApiError
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.quiet_week import DEPLOY_S, SHORT_EXPIRY, WEEK_S

pytestmark = pytest.mark.integration

ORDERS = Topic("orders", key=str, value=int)
FIRST = TopicPartition("orders", 0)


async def write(producer: Producer, number: int) -> None:
    async with producer.transaction():
        await producer.enqueue(ORDERS, number, key="ana")


def test_an_idempotent_producer_keeps_working() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.producer.send(ORDERS, 1, key="ana")
        await asyncio.sleep(WEEK_S)
        await node.producer.send(ORDERS, 2, key="ana")
        assert await node.read(ORDERS) == [("ana", 1), ("ana", 2)]

    with_a_node(check, SHORT_EXPIRY)


def test_the_first_transaction_commits_after_the_transactional_id_expires() -> None:
    async def check(node: SimulatedNode) -> None:
        async with Producer(bootstrap_servers=SERVERS, transactional_id="billing") as producer:
            await write(producer, 1)
            await asyncio.sleep(WEEK_S)
            await write(producer, 2)
        assert await node.read(ORDERS) == [("ana", 1), ("ana", 2)]

    with_a_node(check, SHORT_EXPIRY)


def test_an_expired_producer_does_not_fence_its_successor() -> None:
    async def check(node: SimulatedNode) -> None:
        async with Producer(bootstrap_servers=SERVERS, transactional_id="billing") as old:
            await asyncio.sleep(WEEK_S)
            async with Producer(bootstrap_servers=SERVERS, transactional_id="billing") as new:
                with pytest.raises(ApiError):
                    await write(old, 1)
                await write(new, 2)
        assert await node.read(ORDERS) == [("ana", 2)]

    with_a_node(check, SHORT_EXPIRY)


@pytest.mark.parametrize("joins", [True, False])
def test_a_manually_committed_offset_is_unchanged_after_an_idle_week(*, joins: bool) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.send(ORDERS, ana=1, luis=2)
        topics = [ORDERS.name] if joins else []
        async with Consumer[bytes, bytes](
            topics, bootstrap_servers=SERVERS, group_id="billing", enable_auto_commit=False
        ) as consumer:
            if not joins:
                consumer.assign([FIRST])
            await consumer.poll(timeout_ms=10_000)
            await consumer.commit({FIRST: 1})
            for _ in range(WEEK_S):
                await consumer.poll(timeout_ms=1_000)
        await asyncio.sleep(DEPLOY_S)
        async with Consumer[bytes, bytes]((), bootstrap_servers=SERVERS, group_id="billing") as consumer:
            assert await consumer.committed([FIRST]) == {FIRST: 1}

    with_a_node(check, SHORT_EXPIRY)


def test_only_the_newer_of_two_producers_renews_an_expired_id() -> None:
    async def check(node: SimulatedNode) -> None:
        async with (
            Producer(bootstrap_servers=SERVERS, transactional_id="billing") as old,
            Producer(bootstrap_servers=SERVERS, transactional_id="billing") as new,
        ):
            await write(new, 1)
            await asyncio.sleep(2 * WEEK_S)
            with pytest.raises(ApiError):
                await write(old, 2)
            await write(new, 3)
        assert await node.read(ORDERS) == [("ana", 1), ("ana", 3)]

    with_a_node(check, SHORT_EXPIRY | {"transactional.id.expiration.ms": "120000"})
