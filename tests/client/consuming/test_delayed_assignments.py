"""A member that can't read its new partitions yet stays in its group, and reads them as soon as it can."""

from collections.abc import Iterator
from contextlib import AsyncExitStack
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerGroupMetadata, Producer, TopicPartition
from ottla.testing import broker
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration

SESSION_MS = 2_000


@pytest.fixture(scope="module")
def servers() -> Iterator[str]:
    with broker(
        group_min_session_timeout_ms=SESSION_MS,
        group_consumer_heartbeat_interval_ms=100,
        group_consumer_min_heartbeat_interval_ms=100,
    ) as node:
        yield node.bootstrap


def test_a_member_sends_heartbeats_while_a_transaction_holds_its_offsets(servers: str, topic: str) -> None:
    async def work() -> None:
        settings: dict[str, Any] = {"session_timeout_ms": SESSION_MS, "heartbeat_interval_ms": 100}
        async with (
            Admin(bootstrap_servers=servers) as admin,
            Producer(bootstrap_servers=servers, transactional_id=topic) as producer,
            producer.transaction(),
        ):
            await producer.send(topic)
            await producer.send_offsets(ConsumerGroupMetadata(topic), {TopicPartition(topic, 0): 0})
            async with Consumer(topic, bootstrap_servers=servers, group_id=topic, **settings) as consumer:
                await wait_until_async(lambda: consumer.group_metadata.generation > 0)
                assert await consumer.poll(timeout_ms=SESSION_MS + 500) == []
                assert len((await admin.describe_group(topic)).members) == 1

    run(work)


def test_a_member_without_partitions_is_assigned_a_recreated_topic(servers: str, topic: str) -> None:
    async def work() -> None:
        settings: dict[str, Any] = {"group_protocol": "consumer", "allow_auto_create_topics": False}
        async with Admin(bootstrap_servers=servers) as admin, AsyncExitStack() as stack:
            await admin.create_topic(topic, 1)
            members = [Consumer(topic, bootstrap_servers=servers, group_id=topic, **settings) for _ in "ab"]
            for member in members:
                await stack.enter_async_context(member)
            await wait_until_async(lambda: all(each.group_metadata.generation > 0 for each in members))
            await admin.delete_topics([topic])
            await admin.create_topic(topic, 2)
            await wait_until_async(lambda: all(each.assignment for each in members), timeout_s=15)

    run(work)
