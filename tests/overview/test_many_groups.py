"""Tests that fetching the state of all groups is cheap, and that a failed broker hides only its own
groups."""

import asyncio

import pytest

from ottla.client.administering.groups import alter_offsets
from ottla.overview.findings import NotFound
from ottla.overview.groups import fetch_groups
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration

FEW_SHARDS = {"offsets.topic.num.partitions": "3"}


async def create_groups(cluster: SmallCluster, count: int) -> None:
    await cluster.produce(5)
    for number in range(count):
        await alter_offsets(cluster.client, f"group-{number}", {ORDERS: 2})


def test_each_group_gets_its_own_part_of_a_merged_response() -> None:
    async def check(cluster: SmallCluster) -> None:
        await create_groups(cluster, 9)
        await alter_offsets(cluster.client, "group-4", {ORDERS: 5})
        state = await fetch_groups(cluster.client, None)
        assert [each.lag for each in state.groups] == [3, 3, 3, 3, 0, 3, 3, 3, 3]
        assert state.gap is None

    in_a_cluster(check, FEW_SHARDS)


def test_a_frozen_broker_hides_only_its_own_groups_and_costs_two_seconds() -> None:
    async def check(cluster: SmallCluster) -> None:
        await create_groups(cluster, 9)
        before = (await fetch_groups(cluster.client, None)).groups
        frozen = await cluster.coordinator("group-0")
        cluster.world.loop.freeze(frozen.host)
        async with asyncio.timeout(2.5):
            state = await fetch_groups(cluster.client, None)
        others = [each.listing.id for each in before if each.coordinator != before[0].coordinator]
        assert [each.listing.id for each in state.groups] == others
        assert state.gap == f"Broker {before[0].coordinator} can't list its groups right now."
        with pytest.raises(NotFound, match="can't list its groups"):
            await fetch_groups(cluster.client, "group-0")
        cluster.world.loop.thaw(frozen.host)

    in_a_cluster(check, FEW_SHARDS)
