"""Tests that `ottla status topic` fails while the topic can't accept writes, even though all its replicas are
in sync."""

import asyncio

import pytest

from ottla.cli.commands.status.subjects import topic_reports
from ottla.client.connecting.cluster import cluster_of
from ottla.client.producer import Producer
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.case import Case

pytestmark = pytest.mark.integration


async def _exit_code(cluster: BusyCluster, topic: str) -> int:
    return (await anext(topic_reports(cluster_of(cluster.admin), topic))).exit_code


def test_hung_writes_fail_the_status_check_only_for_the_affected_topics() -> None:
    async def story(cluster: BusyCluster) -> None:
        cluster.hang(*cluster.followers)
        await asyncio.sleep(2)
        assert await _exit_code(cluster, "triple") == 3
        assert await _exit_code(cluster, "single") == 0

    Case(4, story).judge(seed=1)


def test_full_disks_fail_the_status_check_only_for_the_affected_topics() -> None:
    async def story(cluster: BusyCluster) -> None:
        await cluster.admin.create_topic("scans", assignment={0: (2, 3)})
        async with Producer(bootstrap_servers=cluster.bootstrap) as producer:
            await producer.send("scans", cluster.world.random.randbytes(900_000))
        for follower in cluster.followers:
            follower.disk.capacity_bytes = follower.disk.used_bytes + 80_000
            cluster.repairs.callback(setattr, follower.disk, "capacity_bytes", None)
        await asyncio.sleep(2)
        assert await _exit_code(cluster, "triple") == 3
        assert await _exit_code(cluster, "single") == 0

    Case(10, story).judge(seed=1)
