"""Tests for follower fetching: connections to the leader, and responses larger than a segment."""

import asyncio

import pytest

from ottla.client.core.admin.topics import create_topic
from ottla.sim.cluster.members import create_cluster
from ottla.sim.world import SimWorld
from tests.sim.long_logs import LongLog, until
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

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


@pytest.mark.integration
def test_a_follower_catches_up_even_if_a_response_exceeds_its_segment_size() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, follower, _ = cluster.brokers
        await follower.stop()
        log = LongLog(cluster, leader, ORDERS)
        log.append_transactions(20)
        await log.configure("internal.segment.bytes", "1000")

        await follower.start()

        await until(lambda: replica_at(follower).log.log_end_offset == 40)
        assert max(segment.size for segment in replica_at(follower).log.segments) <= 1000

    in_a_cluster(check)
