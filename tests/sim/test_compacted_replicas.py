"""Tests that a follower doesn't mistake compaction gaps for records lost in a power cut."""

import asyncio

import pytest

from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.server.core.log.partition_log import PartitionLog
from ottla.sim.checkers.durability import records_of
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

pytestmark = pytest.mark.integration

_SESSION_S = 3
_SETTINGS = {
    "broker.session.timeout.ms": f"{_SESSION_S}000",
    "log.cleaner.backoff.ms": "1000",
    "replica.fetch.max.bytes": "500",
}
_TABLE = {
    "cleanup.policy": "compact",
    "internal.segment.bytes": "1000",
    "min.cleanable.dirty.ratio": "0.01",
    "flush.messages": "1",
    "unclean.leader.election.enable": "true",
}
_KEYS = [b"%d" % number if number % 3 == 0 else b"often" for number in range(90)]


def _log(machine: SimMachine) -> PartitionLog:
    (partition,) = partitions_of(machine.running)
    return partition.log


@pytest.mark.parametrize("copies_late", [False, True], ids=["own compaction", "compaction of the leader"])
def test_a_killed_follower_still_has_all_keys_when_it_takes_over_from_a_lost_leader(
    copies_late: bool,
) -> None:
    world = SimWorld(1)
    members = create_cluster(world, 1, 2, _SETTINGS)
    leader, follower = members.brokers

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = members.connect("client")
        await cluster.call(create_topic("table", assignment={0: [2, 3]}, configs=_TABLE))
        await cluster.close()
        if copies_late:
            await follower.stop()
        async with Producer(**members.settings("writer")) as producer:
            for key in _KEYS:
                await producer.send("table", b"x" * 100, key=key)
        await asyncio.sleep(2)
        if copies_late:
            await follower.start()
            await asyncio.sleep(0.3)  # before its first compaction
        assert len(records_of(_log(follower))) < len(_KEYS) == _log(follower).log_end_offset
        follower.kill()
        await asyncio.sleep(2 * _SESSION_S)
        leader.cut_power()
        await follower.start()  # follows the leader until the session of the leader ends
        await asyncio.sleep(2 * _SESSION_S)
        assert all(partition.leader for partition in partitions_of(follower.running))
        assert {record.key for record in records_of(_log(follower)).values()} == set(_KEYS)
        await follower.stop()
        await members.controllers[0].stop()

    world.run(live())
