"""Tests for replication factors in `ottla apply` and `ottla export`, using a simulated cluster."""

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
    return [
        change
        async for change in plan_topics(cluster.client, topics, prune=False, move=partial(move, cluster))
    ]


def test_an_ongoing_reassignment_does_not_count_as_a_replication_factor_change() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.client.call(alter_reassignments({ORDERS: [2, 3]}))
        await cluster.members.brokers[2].stop()  # so that the next move can't finish
        await cluster.client.call(alter_reassignments({ORDERS: [2, 4]}))
        await asyncio.sleep(1)
        assert await export_topics(cluster.client) == orders(factor=2, min_isr=2)
        assert not await plan(cluster, orders(factor=2, min_isr=2))

    in_a_cluster(check)


def test_replication_factor_and_min_isr_can_be_lowered_and_raised_together() -> None:
    async def check(cluster: SmallCluster) -> None:
        for topics in (orders(factor=1, min_isr=1), orders(factor=3, min_isr=2)):
            for change in await plan(cluster, topics):
                await change.make()
                partition = (await fetch_layout(cluster.client)).partitions[ORDERS]
                assert len(partition.isr) >= partition.min_isr
            assert await export_topics(cluster.client) == topics

    in_a_cluster(check)


def test_a_replication_factor_below_the_declared_min_isr_is_rejected() -> None:
    async def check(cluster: SmallCluster) -> None:
        with pytest.raises(ApplyRefused, match="replicas=3"):
            await plan(cluster, orders(factor=2, min_isr=3))

    in_a_cluster(check)
