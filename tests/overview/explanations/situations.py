"""Set up a situation in a simulated cluster and return its explanation."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any

from ottla.client.administering.groups import alter_offsets
from ottla.client.consumer import Consumer
from ottla.client.producer import Producer
from ottla.overview.explanations.explanation import Explanation
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

Verify = Callable[[Explanation], None]
Situation = Callable[[SmallCluster, AsyncExitStack], Awaitable[list[Explanation]]]
_QUIET = {"replica.fetch.wait.max.ms": "2000", "transaction.state.log.num.partitions": "1"}
"""Fewer requests make simulated minutes cheaper."""


def explained(situation: Situation, cause: str, **settings: str) -> Explanation:
    """Return the one explanation with this cause. The situation puts its clients on the stack."""
    found: list[Explanation] = []

    async def check(cluster: SmallCluster) -> None:
        async with AsyncExitStack() as stack:
            found.extend(await situation(cluster, stack))
        cluster.world.loop.thaw_all()

    in_a_cluster(check, _QUIET | {key.replace("_", "."): value for key, value in settings.items()})
    assert [each.cause for each in found].count(cause) == 1, found
    return next(each for each in found if each.cause == cause)


async def committed(cluster: SmallCluster, *, records: int, offset: int) -> None:
    """Write records, and commit an offset for the group `ward`."""
    await cluster.produce(records)
    await alter_offsets(cluster.client, "ward", {ORDERS: offset})


@asynccontextmanager
async def member(cluster: SmallCluster, **settings: Any) -> AsyncIterator[Consumer]:
    """Run a member of the group `ward` that polls once, and commits only at the request of the test."""
    async with cluster.consumer(group_id="ward", enable_auto_commit=False, **settings) as consumer:
        await consumer.poll(timeout_ms=2_000)
        yield consumer


@asynccontextmanager
async def open_transaction(cluster: SmallCluster) -> AsyncIterator[Producer]:
    settings = cluster.members.settings("biller")
    async with Producer(transactional_id="billing", transaction_timeout_ms=120_000, **settings) as producer:
        producer.begin_transaction()
        await asyncio.gather(producer.send(ORDERS.topic, b"x", partition=0))
        yield producer
