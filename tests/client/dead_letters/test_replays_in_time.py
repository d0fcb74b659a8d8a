"""Tests that dead letters and replays aren't delayed needlessly, in simulated time."""

import asyncio
from typing import Any

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer, ShareConsumer
from ottla.sim.world import SimWorld
from tests.client.consuming.shares.test_share_consumer import prepare
from tests.overview.letters import operating
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import single_node

pytestmark = pytest.mark.integration

SERVERS = SETTINGS["bootstrap_servers"]
NODE = {
    "auto.create.topics.enable": "false",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "transaction.state.log.num.partitions": "1",
}


async def write(count: int) -> None:
    async with Admin(bootstrap_servers=SERVERS) as admin:
        await admin.create_topic("t")
    await prepare(SERVERS, "t", *range(count))


async def fail(record: ConsumerRecord[Any, Any]) -> None:
    raise LookupError


async def serve(kind: str, retry_delays_ms: list[int]) -> None:
    """Fail at each record of the topic `t`, until cancelled."""
    options: dict[str, Any] = {"retry_delays_ms": retry_delays_ms, "dead_letter_topic": "failed"}
    shared: dict[str, Any] = {"bootstrap_servers": SERVERS, "group_id": "t"}
    if kind == "share-group":
        async with ShareConsumer("t", **shared) as worker:
            return await worker.process(fail, **options)
    async with Consumer("t", auto_offset_reset="earliest", **shared) as consumer:
        if kind == "group":
            return await consumer.process(fail, **options)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="t") as producer:
            return await consumer.process_in_transactions(fail, producer, **options)


@pytest.mark.parametrize("kind", ["group", "transactions"])
def test_a_consumer_creates_its_missing_dead_letter_topic(kind: str) -> None:
    async def work() -> None:
        await machine.start()
        await write(1)
        async with asyncio.timeout(30), asyncio.TaskGroup() as tasks:
            serving = tasks.create_task(serve(kind, []))
            await asyncio.sleep(10)
            async with Consumer("failed", bootstrap_servers=SERVERS, auto_offset_reset="earliest") as reader:
                await anext(aiter(reader))
            serving.cancel()

    world = SimWorld(1)
    machine = single_node(world, NODE)
    world.run(work())


@pytest.mark.parametrize(("kind", "count"), [("group", 1), ("transactions", 1), ("share-group", 12)])
def test_replays_do_not_wait_for_retries_or_fetches(kind: str, count: int) -> None:
    async def work() -> None:
        await machine.start()
        await write(count)
        async with (
            asyncio.timeout(99),
            operating(SERVERS, "failed") as operator,
            asyncio.TaskGroup() as tasks,
        ):
            serving = tasks.create_task(serve(kind, [5_000]))
            await asyncio.sleep(10)
            await operator.until_open(count)
            await operator.replay_all()
            await asyncio.sleep(4)
            letters = await operator.until(bool)
            assert [letter.attempts for letter in letters] == [3] * count
            serving.cancel()

    world = SimWorld(1)
    machine = single_node(world, NODE)
    world.run(work())
