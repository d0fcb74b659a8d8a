"""Tests for the mover in scenarios that the random simulation doesn't generate."""

import asyncio

import pytest

from ottla.client.core.admin.configs import alter_configs
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.client.core.admin.topics import create_topic
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.mover import Mover
from ottla.operations.planner.layout import Goal, Layout
from ottla.operations.planner.plan import plan_moves
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.checkers.whole_node import broker_of
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


async def reach(cluster: SmallCluster, goal: Goal) -> Layout:
    await Mover(cluster.client, 1_000_000).execute_plan(
        goal, plan_moves(await fetch_layout(cluster.client), goal)
    )
    return await fetch_layout(cluster.client)


def test_a_lost_broker_is_decommissioned_using_the_surviving_replicas() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(10)
        lost = cluster.brokers[0]
        await reach(cluster, Goal(replication_factor=2))
        lost.kill()
        await asyncio.sleep(12)
        layout = await reach(cluster, Goal(leaving=frozenset({lost.config.node_id})))
        assert lost.config.node_id not in layout.brokers
        assert len(layout.partitions[ORDERS].isr) == 2

    in_a_cluster(check)


def test_a_single_replica_topic_created_after_planning_is_also_moved() -> None:
    async def check(cluster: SmallCluster) -> None:
        goal = Goal(leaving=frozenset({2}))
        moves = plan_moves(await reach(cluster, Goal(replication_factor=2)), goal)
        await cluster.client.call(create_topic("new", 3, 1))
        await asyncio.wait_for(Mover(cluster.client, 1_000_000).execute_plan(goal, moves), 30)
        assert 2 not in (await fetch_layout(cluster.client)).brokers

    in_a_cluster(check)


def test_the_layout_is_current_even_if_the_first_broker_has_stale_metadata() -> None:
    async def check(cluster: SmallCluster) -> None:
        stale = cluster.members.brokers[0].running.replica
        assert stale is not None
        stale.driver.drop()  # the broker stops fetching metadata, but still forwards requests
        await cluster.client.call(alter_reassignments({ORDERS: [3, 4]}))
        assert (await fetch_layout(cluster.client)).partitions[ORDERS].replicas == (3, 4)
        cluster.members.brokers[0].kill()

    in_a_cluster(check)


def test_a_permanent_throttle_set_by_an_operator_is_preserved() -> None:
    permanent = {
        ConfigResource(ConfigResourceType.BROKER, ""): {"leader.replication.throttled.rate": "7000000"},
        ConfigResource(ConfigResourceType.TOPIC, "orders"): {"leader.replication.throttled.replicas": "*"},
    }

    async def check(cluster: SmallCluster) -> None:
        await cluster.client.call_all(
            alter_configs(resource, added, []) for resource, added in permanent.items()
        )
        await reach(cluster, Goal(replication_factor=2))
        await reach(cluster, Goal(replication_factor=3))
        for resource, expected in permanent.items():
            configs = broker_of(cluster.brokers[0].running).image.configs.get(resource).sorted_items()
            assert {name: value for name, value in configs if "throttled" in name} == expected

    in_a_cluster(check)
