"""Tests that no acknowledged record is lost, no matter at which byte the disk fills up."""

import asyncio

import pytest

from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.records import Record
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.state_machine.now import Now
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.logs import check_log, log_bytes
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.history import History
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import single_node
from tests.sim.scenarios.workloads.topic_setup import create_topic

pytestmark = pytest.mark.integration

_ROLLING = {"segment.bytes": "1048576", "internal.segment.bytes": "500"}


def _fill(partition: Partition, now: Now) -> list[bytes]:
    """Append until the disk is full. Return the acknowledged values."""
    written: list[bytes] = []
    while True:
        value = b"value %d;" % len(written)
        batch = build_batch([Record(0, now.wall_ms, None, value)])
        try:
            partition.append(batch, now, Origin.CLIENT, 1)
        except OSError:
            return written
        written.append(value)


@pytest.mark.parametrize("free_bytes", range(0, 2_400, 150))
def test_acknowledged_records_are_still_in_the_log_after_space_is_freed(free_bytes: int) -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def live() -> None:
        await machine.start()
        (topic_partition,) = await create_topic("t", 1, _ROLLING, History())
        partition = partitions_of(machine.running).find(topic_partition.topic, topic_partition.partition)
        assert partition is not None
        machine.disk.free_bytes = free_bytes
        written = _fill(partition, machine.clock.now())
        await asyncio.sleep(1)
        assert machine.halted, "its only directory is offline"
        machine.disk.free_bytes = None
        await machine.start()
        partition = partitions_of(machine.running).find(topic_partition.topic, topic_partition.partition)
        assert partition is not None
        check_log(partition.log)
        kept = log_bytes(partition.log)
        assert all(value in kept for value in written)
        await machine.stop()

    world.run(live())
