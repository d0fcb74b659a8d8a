"""Tests that a tombstone erases its key's old values from all disks within `max.compaction.lag.ms`."""

import asyncio

import pytest

from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.sim.cluster.members import create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

_LAG_S, _PASS_S = 8, 1
_TABLE = {"cleanup.policy": "compact", "max.compaction.lag.ms": f"{_LAG_S}000"}


def _stored(machine: SimMachine) -> bytes:
    """Return the content of all files of the partition, including those that wait for their removal."""
    folder = "/data/patients-0"
    return b"".join(machine.disk.read_all(f"{folder}/{name}") for name in machine.disk.list(folder))


@pytest.mark.integration
@pytest.mark.parametrize(
    ("ahead_ms", "restarts"),
    [(0, False), (3_000_000, False), (0, True)],
    ids=["idle", "timestamps in the future", "a restart in between"],
)
def test_an_erased_value_is_removed_from_every_replica_of_an_idle_partition(
    ahead_ms: int, restarts: bool
) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 2, {"log.cleaner.backoff.ms": f"{_PASS_S}000"})
    leader, follower = members.brokers

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        await cluster.call(create_topic("patients", assignment={0: [2, 3]}, configs=_TABLE))
        await cluster.close()
        timestamp = leader.clock.now().wall_ms + ahead_ms
        async with Producer(**members.settings("writer")) as producer:
            for key, value in [(b"7", b"diagnosis of 7"), (b"8", b"diagnosis of 8"), (b"7", None)]:
                await producer.send("patients", value, key=key, timestamp_ms=timestamp)
        limit = asyncio.create_task(asyncio.sleep(_LAG_S + _PASS_S + 0.5))
        await asyncio.sleep(_LAG_S / 2)
        assert all(b"diagnosis of 7" in _stored(broker) for broker in members.brokers)
        if restarts:
            await follower.stop()
            await follower.start()
        await limit
        for broker in members.brokers:
            assert b"diagnosis of 7" not in _stored(broker)
            assert b"diagnosis of 8" in _stored(broker)
        for machine in (*members.brokers, *members.controllers):
            await machine.stop()

    world.run(live())
