"""Tests for requests that a broker forwards while the active controller changes."""

import asyncio

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.create_topics_request import CreatableTopic, CreateTopicsRequest
from ottla.sim.cluster.roles import Role, find_holder
from ottla.sim.machine import SimMachine
from tests.sim.small_cluster import SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


def test_a_request_pending_at_a_resigning_controller_is_resent_to_its_successor() -> None:
    async def check(cluster: SmallCluster) -> None:
        loop, active = cluster.world.loop, find_holder(Role.ACTIVE, cluster.members)
        for machine in cluster.members.controllers:
            if machine is not active:
                loop.freeze(machine.host)
        topic = CreatableTopic(name="new", num_partitions=1, replication_factor=1)
        asking = asyncio.ensure_future(cluster.ask(cluster.brokers[0], CreateTopicsRequest(topics=[topic])))
        await asyncio.sleep(4)
        loop.thaw_all()
        assert (await asking).topics[0].error_code in (ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS)

    in_a_cluster(check, controllers=3)


@pytest.mark.parametrize("is_connected", [False, True])
def test_requests_pending_at_a_frozen_controller_are_resent_to_its_successor(is_connected: bool) -> None:
    async def check(cluster: SmallCluster) -> None:
        async def create(broker: SimMachine, name: str) -> int:
            topic = CreatableTopic(name=name, num_partitions=1, replication_factor=1)
            return int((await cluster.ask(broker, CreateTopicsRequest(topics=[topic]))).topics[0].error_code)

        for broker in cluster.brokers if is_connected else ():
            await create(broker, f"first-{broker.host}")
        active = find_holder(Role.ACTIVE, cluster.members)
        assert active is not None
        cluster.world.loop.freeze(active.host)
        async with asyncio.timeout(8):
            errors = await asyncio.gather(*(create(broker, broker.host) for broker in cluster.brokers))
        cluster.world.loop.thaw_all()
        assert errors == [ErrorCode.NONE] * 3

    in_a_cluster(check, controllers=3)
