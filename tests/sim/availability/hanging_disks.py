"""Cases in which disks hang or are slow."""

import asyncio
from collections.abc import Sequence
from contextvars import copy_context
from functools import partial
from unittest.mock import patch

from ottla.client import TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.host.ports import Done, File
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.sim.machine import SimMachine
from tests.sim.availability.busy_cluster import PROMISE_S, BusyCluster
from tests.sim.availability.traffic import PARTITIONS

_OFFSETS = TopicPartition("__consumer_offsets", 0)


async def a_leaders_disk_hangs(cluster: BusyCluster) -> None:
    cluster.hang(cluster.leader)
    seen = await cluster.observe()
    assert seen.paused() == seen.unreadable == {"single-0"}, seen
    assert not cluster.image.brokers.is_active(1)


async def no_leadership_returns_before_the_disk(cluster: BusyCluster) -> None:
    await a_leaders_disk_hangs(cluster)
    elections = cluster.elections
    assert (await cluster.observe(30)).paused(1) == {"single-0"}
    assert cluster.elections == elections


async def the_replicas_move_away_from_a_hanging_disk(cluster: BusyCluster) -> None:
    cluster.hang(cluster.leader)
    await asyncio.sleep(PROMISE_S)
    moves = {partition: [2, 3] for partition in PARTITIONS if partition.topic != "single"}
    await cluster_of(cluster.admin).call(alter_reassignments(moves | {_OFFSETS: [2, 3]}))
    assert (await cluster.observe(8)).paused(2) == {"single-0"}
    assert not cluster.image.brokers.is_active(1), "deleting a log does not end its fsync"


async def a_leaders_disk_hangs_while_a_follower_restarts(cluster: BusyCluster) -> None:
    restarting = cluster.followers[1]
    await restarting.stop()
    cluster.hang(cluster.leader)
    await asyncio.sleep(15)
    state = cluster.image.topics.partition("triple", 0)
    assert state is not None
    assert (state.leader, state.elr) == (2, (1,))
    await restarting.start()
    seen = await cluster.observe(10)
    assert seen.paused(5) == {"single-0"}, seen


async def all_disks_hang(cluster: BusyCluster) -> None:
    cluster.hang(*cluster.machines)
    await cluster.observe()


async def the_disks_of_all_brokers_hang(cluster: BusyCluster) -> None:
    cluster.hang(*cluster.brokers)
    await cluster.observe()
    assert not cluster.elections


async def all_brokers_need_2_to_14_s_for_each_fsync(cluster: BusyCluster) -> None:
    for broker in cluster.brokers:
        _slow_down(cluster, broker, 2, 14)
    fenced: set[int] = set()
    for _ in range(200):
        await asyncio.sleep(0.25)
        fenced |= {broker.id for broker in cluster.image.brokers.sorted() if broker.fenced}
    assert len(fenced) <= 1


async def the_disks_of_both_followers_hang(cluster: BusyCluster) -> None:
    cluster.hang(*cluster.followers)
    await cluster.observe()
    assert not cluster.elections


async def a_leaders_disk_is_slow(cluster: BusyCluster) -> None:
    _slow_down(cluster, cluster.leader, 2, 6)
    await asyncio.sleep(30)
    assert not cluster.elections


async def a_disk_hangs_that_only_follows(cluster: BusyCluster) -> None:
    follower = cluster.followers[1]
    await follower.stop()
    await follower.start()
    await asyncio.sleep(3)
    cluster.hang(follower)
    seen = await cluster.observe(50)
    assert not seen.paused(46), "replica.lag.time.max.ms ends the pause"
    assert cluster.image.brokers.is_active(3)


async def a_disk_hangs_without_fsync(cluster: BusyCluster) -> None:
    cluster.hang(cluster.leader)
    await asyncio.sleep(20)
    assert not cluster.elections


async def the_network_between_the_brokers_is_overloaded(cluster: BusyCluster) -> None:
    slow_routes = cluster.world.network.slow_routes
    slow_routes.update({(one.host, other.host): 0.7 for one in cluster.brokers for other in cluster.brokers})
    cluster.repairs.callback(slow_routes.clear)
    await cluster.observe(15)
    assert not cluster.elections


async def a_disk_hangs_beside_a_working_one(cluster: BusyCluster) -> None:
    disk = cluster.leader.disk
    sync_later = disk.sync_later

    def hold_second_disk(files: Sequence[File], done: Done, directories: Sequence[str]) -> None:
        if files[0].path.startswith("/second"):
            cluster.repairs.callback(copy_context().run, sync_later, files, done, directories)
        else:
            sync_later(files, done, directories)

    with patch.object(disk, "sync_later", hold_second_disk):
        assert (await cluster.observe()).paused()
    assert not cluster.elections


async def a_move_is_throttled(cluster: BusyCluster) -> None:
    await cluster.admin.alter_configs("single", {"leader.replication.throttled.replicas": "*"})
    leader = ConfigResource(ConfigResourceType.BROKER, "1")
    await cluster.admin.alter_configs(leader, {"leader.replication.throttled.rate": "1"})
    await cluster_of(cluster.admin).call(alter_reassignments({TopicPartition("single", 0): [1, 2, 3]}))
    await cluster.observe(15)
    assert cluster.image.brokers.is_active(1)


def _slow_down(cluster: BusyCluster, machine: SimMachine, least_s: float, most_s: float) -> None:
    duration_s = partial(cluster.world.random.uniform, least_s, most_s)
    cluster.repairs.enter_context(patch.object(machine.disk, "_sync_duration_s", duration_s))
