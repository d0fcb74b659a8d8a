"""Tests that a cluster recovers even when DNS lookups take longer than its connection timeouts."""

import asyncio

import pytest

from ottla.sim.cluster.roles import Role, find_holder
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("lookup_s", [0, 5])
def test_a_leader_is_elected_even_if_resolving_a_stopped_controller_takes_ten_seconds(
    lookup_s: float,
) -> None:
    async def check(cluster: SmallCluster) -> None:
        names = cluster.world.network.names
        names.lookup_s = lookup_s
        names.stopped_host_s = 10
        killed = find_holder(Role.ACTIVE, cluster.members)
        assert killed is not None
        restarted = next(machine for machine in cluster.members.controllers if machine is not killed)
        killed.kill()
        async with asyncio.timeout(30):
            await restarted.stop()
            await restarted.start()
            while find_holder(Role.ACTIVE, cluster.members) is None:
                await asyncio.sleep(0.1)
        await killed.start()

    in_a_cluster(check, controllers=3)
