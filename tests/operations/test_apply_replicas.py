"""`ottla apply` and `ottla export` with replication factors, in a simulated cluster."""

import asyncio
from functools import partial

import pytest

from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.operations.apply.change import ApplyRefused, PlannedChange
from ottla.operations.apply.declarations import TopicDeclaration
from ottla.operations.apply.topics import export_topics, plan_topics
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.mover import Mover
from ottla.operations.planner.layout import Goal
from ottla.operations.planner.plan import plan_moves
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


def orders(factor: int, min_isr: int) -> dict[str, TopicDeclaration]:
    return {"orders": TopicDeclaration(1, factor, {"min.insync.replicas": str(min_isr)})}


async def move(cluster: SmallCluster, goal: Goal) -> None:
    await Mover(cluster.client, 1_000_000).execute_plan(
        goal, plan_moves(await fetch_layout(cluster.client), goal)
    )


async def plan(cluster: SmallCluster, topics: dict[str, TopicDeclaration]) -> list[PlannedChange]:
    return [change async for change in plan_topics(cluster.client, topics, partial(move, cluster))]


def test_a_running_move_is_no_other_replication_factor() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.client.call(alter_reassignments({ORDERS: [2, 3]}))
        await cluster.members.brokers[2].stop()  # so that the next move can't finish
        await cluster.client.call(alter_reassignments({ORDERS: [2, 4]}))
        await asyncio.sleep(1)
        assert await export_topics(cluster.client) == orders(factor=2, min_isr=2)
        assert not await plan(cluster, orders(factor=2, min_isr=2))

    in_a_cluster(check)


def test_the_replication_factor_and_min_isr_fall_and_rise_together() -> None:
    async def check(cluster: SmallCluster) -> None:
        for topics in (orders(factor=1, min_isr=1), orders(factor=3, min_isr=2)):
            for change in await plan(cluster, topics):
                await change.make()
                partition = (await fetch_layout(cluster.client)).partitions[ORDERS]
                assert len(partition.isr) >= partition.min_isr
            assert await export_topics(cluster.client) == topics

    in_a_cluster(check)


def test_fewer_replicas_than_the_declared_min_isr_are_refused() -> None:
    async def check(cluster: SmallCluster) -> None:
        with pytest.raises(ApplyRefused, match="replicas=3"):
            await plan(cluster, orders(factor=2, min_isr=3))

    in_a_cluster(check)
