"""`num.replica.fetchers`: the number of connections over which a broker fetches from one leader."""

import asyncio

import pytest

from ottla.client.core.admin.topics import create_topic
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld

_PARTITIONS = 30


@pytest.mark.parametrize("fetchers", [1, 3])
def test_a_broker_opens_one_connection_per_fetcher_to_each_leader(fetchers: int) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 2, {"num.replica.fetchers": str(fetchers)})

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        await cluster.call(create_topic("copied", _PARTITIONS, 2))
        await asyncio.sleep(1)
        one, other = (machine.host for machine in members.brokers)
        assert world.network.connections(one, other) == fetchers + 1  # one asks for the free space
        assert world.network.connections(other, one) == fetchers + 1  # one asks for the free space
        await cluster.close()
        for machine in reversed(members.machines):
            await machine.stop()

    world.run(live())
