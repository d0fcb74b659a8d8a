"""Tests for the interrupted-commit recipe and the table of shutdown times, using simulated outages."""

import asyncio
import re
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from typing import Any

import pytest

from ottla.client import ApiError, Consumer, KafkaError, Producer, ShareConsumer, Topic, TransactionState
from ottla.sim.loop import context_of
from ottla.streams import App
from tests.docs.test_recipes import RECIPES
from tests.sim.scenarios.single_node import HOST
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.paths import ROOT

ORDERS, BILLS = (Topic(name, key=str, value=str) for name in ("orders", "bills"))
REQUESTS, RESPONSES = ("billing", HOST), (HOST, "billing")
Outage = Callable[[], None]


@pytest.mark.parametrize(
    ("lost", "state", "attempts"),
    [
        (REQUESTS, TransactionState.OPEN, 2),
        (REQUESTS, TransactionState.COMMITTING, 2),
        (RESPONSES, TransactionState.COMMITTING, 1),
    ],
)
def test_the_recipe_bills_once_after_a_long_outage(
    lost: tuple[str, str], state: TransactionState, attempts: int
) -> None:
    recipe: dict[str, Any] = {}
    exec(RECIPES["billing.py"], recipe)
    timeouts: Any = {"request_timeout_ms": 1_000, "default_api_timeout_ms": 3_000, "max_block_ms": 3_000}
    timeouts |= {"transaction_timeout_ms": 3_000, "delivery_timeout_ms": 6_000}
    calls: list[str] = []

    async def check(node: SimulatedNode) -> None:
        async def bill(item: str) -> None:
            calls.append(item)
            await producer.enqueue(BILLS, item, key="ana")
            if state is TransactionState.COMMITTING:
                await producer.flush()
            if len(calls) == 1:
                node.world.network.cut([lost])
                node.world.loop.call_later(30, node.world.network.restore, [lost])

        async with Producer(bootstrap_servers=SERVERS, transactional_id="billing", **timeouts) as producer:
            for item in ("X-ray", "cast"):
                await recipe["commit_once"](producer, partial(bill, item))
        assert await node.read(BILLS) == [("ana", "X-ray"), ("ana", "cast")]

    with_a_node(lambda node: asyncio.create_task(check(node), context=context_of("billing")))
    assert calls.count("X-ray") == attempts


def test_the_recipe_does_not_repeat_work_done_by_a_fenced_producer() -> None:
    recipe: dict[str, Any] = {}
    exec(RECIPES["billing.py"], recipe)

    async def check(_: SimulatedNode) -> None:
        async def bill() -> None:
            await producer.send(BILLS, "X-ray", key="ana")
            await successors.pop().start()

        producer, *successors = (Producer(bootstrap_servers=SERVERS, transactional_id="a") for _ in range(2))
        async with producer:
            with pytest.raises(ApiError):
                await recipe["commit_once"](producer, bill)

    with_a_node(check)


async def close_producer(_: SimulatedNode, outage: Outage) -> None:
    async with Producer(bootstrap_servers=SERVERS) as producer:
        await producer.send(BILLS, "X-ray", key="ana")
        outage()
        await producer.enqueue(BILLS, "cast", key="ana")


async def transact(_: SimulatedNode, outage: Outage, *, closes: bool) -> None:
    producer = Producer(bootstrap_servers=SERVERS, transactional_id="billing")
    await producer.start()
    with suppress(TimeoutError, KafkaError):
        async with asyncio.timeout(5), producer.transaction():
            await producer.send(BILLS, "X-ray", key="ana")
            outage()
            await producer.enqueue(BILLS, "cast", key="ana")
    await producer.close(timeout_ms=None if closes else 0)


async def stop_consumer(node: SimulatedNode, outage: Outage, *, kind: Any) -> None:
    async def handle(_: object) -> None:
        outage()
        consumer.stop()

    async with kind(ORDERS, bootstrap_servers=SERVERS, group_id="billing") as consumer:
        processing = asyncio.create_task(consumer.process(handle, dead_letter_topic="failed"))
        await asyncio.sleep(15)  # a share group starts at the end of the topic
        await node.producer.enqueue(ORDERS, "X-ray", key="ana", on_delivery=lambda _: None)
        await processing


async def stop_transactions(node: SimulatedNode, outage: Outage) -> None:
    async def handle(_: object) -> None:
        await producer.send(BILLS, "X-ray", key="ana")
        outage()
        await producer.enqueue(BILLS, "cast", key="ana")
        consumer.stop()

    await node.send(ORDERS, ana="X-ray")
    producer = Producer(bootstrap_servers=SERVERS, transactional_id="billing")
    async with producer, Consumer(ORDERS, bootstrap_servers=SERVERS, group_id="billing") as consumer:
        await consumer.process_in_transactions(handle, producer)


async def stop_streams(node: SimulatedNode, outage: Outage, *, guarantee: Any) -> None:
    app = App("billing", bootstrap_servers=SERVERS, processing_guarantee=guarantee)
    app.stream(ORDERS).peek(lambda key, _: outage() if key == "luis" else None).to(BILLS)
    await node.send(ORDERS, ana="X-ray")
    process = await node.start(app)
    await node.producer.enqueue(ORDERS, "cast", key="luis", on_delivery=lambda _: None)
    await asyncio.sleep(1)
    await process.stop()


def duration_s(stop: Callable[[SimulatedNode, Outage], Awaitable[None]], fault: str) -> float:
    """Return the time from the broker's failure to the end of `stop`."""
    times_s: list[float] = []

    async def check(node: SimulatedNode) -> None:
        def outage() -> None:
            times_s.append(node.world.loop.time())
            getattr(node.world.machines[HOST], fault)()

        await node.create(ORDERS.name, BILLS.name)
        with suppress(KafkaError):
            await stop(node, outage)
        times_s.append(node.world.loop.time())

    with_a_node(check)
    failed_s, stopped_s = times_s
    return stopped_s - failed_s


STOPS: dict[str, Callable[[SimulatedNode, Outage], Awaitable[None]]] = {
    "Stop `Consumer.process`": partial(stop_consumer, kind=Consumer),
    "Stop `ShareConsumer.process`": partial(stop_consumer, kind=ShareConsumer),
    "Close a producer without transactions": close_producer,
    "Leave `producer.transaction()`, even under a shorter `asyncio.timeout`": partial(transact, closes=False),
    "Leave that block, and close the producer": partial(transact, closes=True),
    "Stop `process_in_transactions`, and close its clients": stop_transactions,
    "Stop Streams with `at_least_once`": partial(stop_streams, guarantee="at_least_once"),
    "Stop Streams with `exactly_once_v2`": partial(stop_streams, guarantee="exactly_once_v2"),
}
PAGE = (ROOT / "docs/clients/services.md").read_text()


@pytest.mark.parametrize(("row", "seconds"), re.findall(r"^\| (.+) \| (\d+) s \|$", PAGE, re.MULTILINE))
def test_shutdown_without_a_broker_takes_the_documented_time(row: str, seconds: str) -> None:
    longest_s = max(duration_s(STOPS[row], fault) for fault in ("kill", "cut_power"))
    assert longest_s == pytest.approx(int(seconds), abs=2)
