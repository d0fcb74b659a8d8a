"""Tests for connections that only call a coordinator, like Streams heartbeats, in simulated time."""

import asyncio
from contextlib import suppress

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.groups import describe_classic_group
from ottla.client.core.settings import ClientSettings
from ottla.protocol.errors import GroupNotFound
from ottla.sim.cluster.members import CLIENT_PORT, create_cluster
from ottla.sim.world import SimWorld


def test_a_coordinator_only_client_learns_the_cluster_id_and_all_brokers() -> None:
    world = SimWorld(seed=1)
    members = create_cluster(world, controllers=1, brokers=3, settings={})

    async def work() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        await asyncio.sleep(1)
        cluster = Cluster([(members.brokers[0].host, CLIENT_PORT)], ClientSettings())
        with suppress(GroupNotFound):
            await cluster.call(describe_classic_group("ward"))
        assert cluster.view.cluster_id == members.cluster_id
        assert len(cluster.view.nodes) == 3
        await cluster.close()

    world.run(work())
