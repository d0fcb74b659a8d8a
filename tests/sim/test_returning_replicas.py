"""Tests that a replica returning from an outage or a crash doesn't resurrect deleted data."""

import asyncio
import errno
from contextlib import suppress

import pytest

from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.producer import Producer
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.checkers.logs import log_bytes
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.machine import SimMachine
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration

_SETTINGS = {
    "broker.session.timeout.ms": "3000",
    "log.cleaner.backoff.ms": "500",
    "transaction.state.log.num.partitions": "1",
}
_TABLE = {"cleanup.policy": "compact", "max.compaction.lag.ms": "1000", "delete.retention.ms": "500"}


def _log(machine: SimMachine) -> PartitionLog:
    (partition,) = partitions_of(machine.running).of_topic("table")
    return partition.log


async def _write(cluster: SmallCluster, key: bytes, value: bytes | None) -> None:
    async with Producer(**cluster.members.settings("writer")) as producer:
        await producer.send("table", value, key=key)


async def _compact(cluster: SmallCluster, rounds: int) -> None:
    for _ in range(rounds):
        await _write(cluster, b"other", b"x")
        await asyncio.sleep(2)


def test_an_idle_replica_in_a_failed_directory_stays_out_of_the_isr() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, follower, _ = cluster.brokers
        directory = broker_of(follower.running).directories.directory_of(ORDERS)
        assert directory is not None
        directory.fail("Error while writing", OSError(errno.EROFS, "Read-only file system"))
        await asyncio.sleep(3)
        state = replica_at(leader).leader
        assert state is not None
        assert follower.config.node_id not in state.isr

    in_a_cluster(check, {"log.dirs": "/one,/two", "metadata.log.dir": "/metadata"})


@pytest.mark.parametrize("restarts", [False, True], ids=["stays down", "restarts in between"])
def test_a_log_created_just_before_a_kill_is_not_reused_for_a_new_topic(
    restarts: bool,
) -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.members.brokers[2]
        broker.disk.mean_sync_s = 1000
        await cluster.client.call(create_topic("table", assignment={0: [4]}))
        await _write(cluster, b"key", b"old value")
        broker.kill()
        broker.disk.mean_sync_s = 0.002
        if restarts:
            await broker.start()
            assert b"old value" in log_bytes(_log(broker))
            await broker.stop()
        await cluster.client.call(delete_topics(["table"]))
        await cluster.client.call(create_topic("table", assignment={0: [2, 4]}))
        await asyncio.sleep(4)
        await _write(cluster, b"key", b"new value")
        await broker.start()
        await asyncio.sleep(2)
        assert b"new value" in log_bytes(_log(broker))
        assert any(name.endswith("-stray") for name in broker.disk.list("/data"))

    in_a_cluster(check, _SETTINGS)


def test_an_idle_log_is_compacted_after_a_crash() -> None:
    async def check(cluster: SmallCluster) -> None:
        broker = cluster.members.brokers[2]
        await cluster.client.call(create_topic("table", assignment={0: [4]}, configs=_TABLE))
        await _write(cluster, b"patient", b"diagnosis")
        await _write(cluster, b"patient", None)
        _log(broker).roll(broker.clock.now())
        broker.kill()
        await broker.start()
        await asyncio.sleep(3)
        assert b"diagnosis" not in log_bytes(_log(broker))

    in_a_cluster(check, _SETTINGS)


def test_a_tombstone_stays_until_all_replicas_have_it() -> None:
    async def check(cluster: SmallCluster) -> None:
        *others, absent = cluster.members.brokers
        await cluster.client.call(create_topic("table", assignment={0: [2, 3, 4]}, configs=_TABLE))
        await _write(cluster, b"patient", b"diagnosis")
        await absent.stop()
        await _write(cluster, b"patient", None)
        await _compact(cluster, rounds=3)
        for broker in others:
            assert b"diagnosis" not in log_bytes(_log(broker))
            assert b"patient" in log_bytes(_log(broker))
        await absent.start()
        await _compact(cluster, rounds=2)
        assert not any(b"patient" in log_bytes(_log(broker)) for broker in cluster.brokers)

    in_a_cluster(check, _SETTINGS)


def test_an_abort_marker_stays_until_all_replicas_have_it() -> None:
    async def check(cluster: SmallCluster) -> None:
        absent = cluster.members.brokers[2]
        await cluster.client.call(create_topic("table", assignment={0: [2, 3, 4]}, configs=_TABLE))
        async with Producer(**cluster.members.settings("writer"), transactional_id="t") as producer:
            with suppress(InterruptedError):
                async with producer.transaction():
                    await producer.send("table", b"aborted", key=b"patient")
                    await absent.stop()
                    raise InterruptedError
        await _compact(cluster, rounds=4)
        await absent.start()
        await _compact(cluster, rounds=2)
        assert b"aborted" not in log_bytes(_log(absent))

    in_a_cluster(check, _SETTINGS)
