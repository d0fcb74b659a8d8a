"""Tests for brokers that stop, freeze or lose their disk."""

import asyncio
from itertools import pairwise

import pytest

from ottla.client.core.admin.topics import create_topic
from tests.sim.small_cluster import SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration


def test_no_record_is_lost_if_the_last_broker_to_stop_returns_with_an_empty_disk() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(100)
        last, *others = cluster.brokers
        for machine in (*others, last):
            await machine.stop()
        last.disk.wipe()
        last.format(cluster.members.cluster_id, standalone=False)
        for machine in (last, *others):
            await machine.start()
        await asyncio.sleep(5)
        assert [replica_at(each).high_watermark for each in cluster.brokers] == [100, 100, 100]

    in_a_cluster(check)


def test_a_broker_with_an_empty_disk_is_not_elected_after_all_brokers_are_killed() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.produce(100)
        last, *others = cluster.brokers
        for machine in (*others, last):
            machine.kill()
            await asyncio.sleep(12)
        last.disk.wipe()
        last.format(cluster.members.cluster_id, standalone=False)
        for machine in (*others, last):
            await machine.start()
        await asyncio.sleep(5)
        assert [replica_at(each).log.end_of_records() for each in others] == [100, 100]

    in_a_cluster(check)


def test_a_cleanly_stopped_broker_is_assigned_replicas_of_new_topics() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.brokers[0].stop()
        await cluster.client.call(create_topic("new", 1, 3))

    in_a_cluster(check)


def test_a_broker_keeps_serving_until_a_slow_controller_has_moved_its_partitions() -> None:
    async def check(cluster: SmallCluster) -> None:
        (controller,), leader = cluster.members.controllers, cluster.brokers[0]
        epoch = replica_at(leader).replica.epoch
        await cluster.produce(1)
        cluster.world.loop.freeze(controller.host)
        stopped = asyncio.ensure_future(leader.stop())
        await asyncio.sleep(6)
        assert not stopped.done()
        async with cluster.consumer() as consumer:
            assert await consumer.poll(timeout_ms=1_000)
        cluster.world.loop.thaw(controller.host)
        await stopped
        await asyncio.sleep(0.1)
        assert replica_at(cluster.brokers[0]).replica.epoch == epoch + 1

    in_a_cluster(check)


def test_a_broker_stops_within_seconds_if_no_controller_is_running() -> None:
    async def check(cluster: SmallCluster) -> None:
        await cluster.members.controllers[0].stop()
        async with asyncio.timeout(3):
            await cluster.brokers[0].stop()

    in_a_cluster(check)


def test_a_broker_frozen_for_less_than_the_session_timeout_is_not_fenced() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader = cluster.brokers[0]
        epoch = replica_at(leader).replica.epoch
        cluster.world.loop.freeze(leader.host)
        cluster.world.network.break_some(leader.host, 1.0)  # so that the controller must connect again
        await asyncio.sleep(5)
        cluster.world.loop.thaw(leader.host)
        await asyncio.sleep(5)
        assert replica_at(leader).replica.epoch == epoch

    in_a_cluster(check)


def test_a_starting_broker_yields_while_replaying_many_small_metadata_batches() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.brokers[0]
        for machine in cluster.brokers:
            await machine.stop()
        await asyncio.sleep(3)  # the idle controller appends 300 batches
        cluster.world.loop.iteration_s = 0.001
        starting, offsets = asyncio.ensure_future(broker.start()), [0]
        while not starting.done():
            if broker.node is not None and broker.node.replica is not None:
                offsets.append(broker.node.replica.metadata._next)
            await asyncio.sleep(0)
        assert max(after - before for before, after in pairwise(offsets)) < offsets[-1] / 2

    in_a_cluster(check, {"metadata.max.idle.interval.ms": "10"})
