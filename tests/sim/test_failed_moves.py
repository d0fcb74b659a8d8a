"""Tests that a move to a log directory without enough space fails without harming anything else."""

import asyncio
import errno

import pytest

from ottla.client.core.admin.reassignments import alter_log_dirs
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.disk import SimDisk
from tests.sim.planted.planting import instead
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at


@pytest.mark.integration
@pytest.mark.parametrize("is_foreseeable", [True, False], ids=["a small volume", "a quota"])
def test_a_copy_that_does_not_fit_is_removed_and_its_directory_stays_online(is_foreseeable: bool) -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.brokers[0]
        await cluster.produce(300)
        if is_foreseeable:
            broker.disk.free_bytes = replica_at(broker).log.size - 1
        else:
            broker.disk.failing = {"write": errno.EDQUOT}
            broker.disk.failing_below = f"/two/{ORDERS}"
        await cluster.client.call(alter_log_dirs(broker.config.node_id, {ORDERS: "/two"}))
        await asyncio.sleep(1)
        broker.disk.free_bytes = None
        assert not any(directory.offline for directory in broker_of(broker.running).directories.all())
        assert not any(name.startswith(ORDERS.topic) for name in broker.disk.list("/two"))
        await cluster.produce(1)

    in_a_cluster(check, {"log.dirs": "/one,/two"})


@pytest.mark.integration
def test_a_log_moves_to_a_volume_that_reports_no_size() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.brokers[0]
        await cluster.produce(300)
        await cluster.client.call(alter_log_dirs(broker.config.node_id, {ORDERS: "/two"}))
        await asyncio.sleep(1)
        assert str(ORDERS) in broker.disk.list("/two")

    with instead(SimDisk, "usage", lambda *_: (0, 0)):
        in_a_cluster(check, {"log.dirs": "/one,/two"})
