"""Tests that DeleteRecords succeeds only after all running replicas have deleted the records."""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.records import delete_records
from ottla.client.core.admin.topics import create_topic
from ottla.client.core.call import Call
from ottla.client.producer import Producer
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

pytestmark = pytest.mark.integration

_NAME = TopicPartition("shortened", 0)
Brokers = list[SimMachine]


def _replica(machine: SimMachine) -> Partition:
    found = partitions_of(machine.running).find(*_NAME)
    assert found is not None, "every broker has one"
    return found


def _in_a_cluster(check: Callable[[SimWorld, Cluster, Brokers], Awaitable[None]]) -> None:
    """Run `check` with three brokers that have five records. The leader is the first broker in the list."""
    world = SimWorld(1)
    members = create_cluster(world, 1, 3, {})

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        await cluster.call(create_topic(_NAME.topic, 1, 3))
        async with Producer(**members.settings("writer")) as producer:
            for number in range(5):
                await producer.send(_NAME.topic, b"%d" % number, partition=0)
        await check(world, cluster, sorted(members.brokers, key=lambda each: _replica(each).leader is None))
        await cluster.close()
        for machine in reversed(members.machines):
            if machine.node is not None:
                await machine.stop()

    world.run(live())


def test_all_running_replicas_have_deleted_the_records_when_the_response_arrives() -> None:
    async def check(world: SimWorld, cluster: Cluster, brokers: Brokers) -> None:
        deleted = await cluster.call(delete_records(brokers[0].config.node_id, {_NAME: 3}))
        assert deleted[_NAME] == (3, ErrorCode.NONE)
        assert [_replica(each).log.log_start_offset for each in brokers] == [3, 3, 3]

    _in_a_cluster(check)


def test_the_leader_does_not_wait_for_a_failed_replica() -> None:
    async def check(world: SimWorld, cluster: Cluster, brokers: Brokers) -> None:
        leader, follower, dead = brokers
        dead.cut_power()
        asked_s = world.loop.time()
        deleted = await cluster.call(delete_records(leader.config.node_id, {_NAME: 3}))
        assert deleted[_NAME] == (3, ErrorCode.NONE)
        assert world.loop.time() < asked_s + 15, "the controller has noticed"
        assert _replica(follower).log.log_start_offset == 3

    _in_a_cluster(check)


def test_the_request_times_out_if_a_running_replica_still_has_the_records() -> None:
    async def check(world: SimWorld, cluster: Cluster, brokers: Brokers) -> None:
        leader, _, deaf = brokers
        world.network.cut([(leader.host, deaf.host)])
        call = delete_records(leader.config.node_id, {_NAME: 3})
        call.request.timeout_ms = 2_000  # type: ignore[attr-defined]
        response = await cluster.call(Call(call.name, call.to, call.request, lambda response: response))
        assert response.topics[0].partitions[0].error_code == ErrorCode.REQUEST_TIMED_OUT
        world.network.restore([(leader.host, deaf.host)])

    _in_a_cluster(check)
