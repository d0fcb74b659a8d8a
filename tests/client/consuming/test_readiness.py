"""Tests that a consumer is ready only when it has everything it needs, and reports what is missing."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, ShareConsumer, TopicPartition
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.world import SimWorld
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import single_node
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration
_SETTLE_S = 15


def simulate(test: Callable[[Admin], Awaitable[None]], *, creates_topics: bool = False) -> None:
    """Run `test` in virtual time, with a record in both partitions of the topic `orders`."""
    world = SimWorld(1)
    settings = {
        "auto.create.topics.enable": str(creates_topics),
        "metadata.max.idle.interval.ms": "0",
        "transaction.state.log.num.partitions": "1",
        "share.coordinator.state.topic.num.partitions": "1",
    }
    machine = single_node(world, settings)

    async def work() -> None:
        await machine.start()
        async with Admin(**SETTINGS) as admin, Producer(**SETTINGS) as producer:
            await admin.create_topic("orders", 2)
            for partition in (0, 1):
                await producer.send("orders", b"order", partition=partition)
            await test(admin)

    world.run(work())


async def ignore(record: ConsumerRecord[Any, Any]) -> None:
    pass


async def health_of(consumer: Consumer | ShareConsumer, after_s: float = _SETTLE_S) -> str:
    await asyncio.sleep(after_s)
    return str(consumer.health)


@pytest.mark.parametrize(
    ("class_", "settings"),
    [(Consumer, {}), (Consumer, {"group_id": "a"}), (ShareConsumer, {"group_id": "a"})],
)
def test_a_consumer_waits_for_a_misspelt_topic(class_: Any, settings: dict[str, str]) -> None:
    async def test(admin: Admin) -> None:
        async with class_(["orders", "ordres"], **settings, **SETTINGS) as consumer:
            assert not consumer.health
            assert "waiting: Topics that do not exist yet: [ordres]" in await health_of(consumer)
            await admin.create_topic("ordres")
            await consumer.poll(timeout_ms=1000 * _SETTLE_S)
            assert await health_of(consumer) == "running"

    simulate(test)


def test_a_share_group_that_starts_at_the_end_receives_a_record_written_once_it_is_ready() -> None:
    async def test(admin: Admin) -> None:
        group = ConfigResource(ConfigResourceType.GROUP, "a")
        await admin.alter_configs(group, {"share.auto.offset.reset": "latest"}, [])
        async with (
            Producer(**SETTINGS) as producer,
            ShareConsumer("orders", group_id="a", **SETTINGS) as consumer,
        ):
            assert (
                await health_of(consumer)
                == "waiting: The consumer is waiting for a fetch from node 1 to succeed."
            )
            polling = asyncio.create_task(consumer.poll(timeout_ms=1000 * _SETTLE_S))
            await wait_until_async(lambda: consumer.health.is_ready)
            await producer.send("orders", b"new")
            assert [record.value for record in await polling] == [b"new"]

    simulate(test)


def test_an_auto_created_topic_logs_one_warning(caplog: pytest.LogCaptureFixture) -> None:
    async def test(admin: Admin) -> None:
        async with Consumer("ordres", **SETTINGS) as consumer:
            assert await health_of(consumer) == "running"

    simulate(test, creates_topics=True)
    assert caplog.text.count("Topics that do not exist yet: [ordres]. Check their names.") == 1


def test_a_consumer_waits_for_a_topic_that_matches_its_pattern() -> None:
    async def test(admin: Admin) -> None:
        async with Consumer(re.compile("ordres.*"), group_id="a", **SETTINGS) as consumer:
            assert await health_of(consumer) == "waiting: No topic matches the pattern ordres.*."

    simulate(test)


def test_a_consumer_waits_for_a_partition_without_a_leader() -> None:
    async def test(admin: Admin) -> None:
        async with Consumer((), **SETTINGS) as consumer:
            consumer.assign([TopicPartition("orders", 2)])
            assert await health_of(consumer) == "waiting: orders-2 has no leader."

    simulate(test)


@pytest.mark.parametrize("protocol", ["classic", None])
def test_a_new_member_waits_while_a_slow_one_holds_its_partition(protocol: Any) -> None:
    def member() -> Consumer:
        return Consumer("orders", group_id="a", group_protocol=protocol, **SETTINGS)

    async def test(admin: Admin) -> None:
        async def handle(record: ConsumerRecord[Any, Any]) -> None:
            await asyncio.sleep(3 * _SETTLE_S)

        async with member() as slow:
            processing = asyncio.create_task(slow.process(handle, concurrency=2))
            await asyncio.sleep(_SETTLE_S)
            async with member() as new:
                assert await health_of(new) == "waiting: The group a is rebalancing."
                assert await health_of(new, 2 * _SETTLE_S) == "running"
            slow.stop()
            await processing

    simulate(test)


def test_a_member_with_no_assigned_partitions_is_ready() -> None:
    async def test(admin: Admin) -> None:
        members = [Consumer("orders", group_id="a", **SETTINGS) for _ in range(3)]
        async with members[0], members[1], members[2]:
            assert [await health_of(member) for member in members] == 3 * ["running"]

    simulate(test)


def test_a_member_waits_for_offsets_in_an_open_transaction() -> None:
    async def test(admin: Admin) -> None:
        async with Producer(transactional_id="billing", **SETTINGS) as producer:
            producer.begin_transaction()
            async with Consumer((), group_id="a", **SETTINGS) as old:
                await producer.send_offsets(old.group_metadata, {TopicPartition("orders", 0): 1})
            async with Consumer("orders", group_id="a", **SETTINGS) as consumer:
                assert "waiting: The offsets for newly assigned partitions are not loaded" in await health_of(
                    consumer
                )

    simulate(test)


def test_the_health_check_names_the_transaction_that_blocks_a_consumer() -> None:
    reason = "orders-0 is waiting at offset 1 for the open transaction of 'billing'."

    async def test(admin: Admin) -> None:
        async with (
            Producer(transactional_id="billing", transaction_timeout_ms=600_000, **SETTINGS) as producer,
            Consumer("orders", **SETTINGS) as consumer,
        ):
            processing = asyncio.create_task(consumer.process(ignore))
            async with producer.transaction():
                await producer.send("orders", b"open", partition=0)
                assert await health_of(consumer) == f"running: {reason}"
                assert await health_of(consumer, 60) == f"waiting: {reason}"
            assert await health_of(consumer, 1) == "running"
            consumer.stop()
            await processing

    simulate(test)
