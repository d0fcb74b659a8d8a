"""Tests that a node starts from its latest metadata snapshot, however long the preceding log is."""

import asyncio

import pytest

from ottla.server.runtime.quorum.metadata_log import MetadataLog
from ottla.sim.world import SimWorld
from tests.sim.planted.planting import instead
from tests.sim.scenarios.single_node import single_node


@pytest.mark.integration
def test_startup_does_not_replay_metadata_older_than_the_latest_snapshot() -> None:
    world = SimWorld(1)
    machine = single_node(world, {"metadata.log.max.snapshot.interval.ms": "3000"})
    read = MetadataLog.read
    distances: list[int] = []

    def read_and_note(log: MetadataLog, offset: int, end: int, max_bytes: int) -> bytes:
        latest = max(log.snapshots.found()).offset
        assert log.start_offset < latest
        distances.append(offset - latest)
        return read(log, offset, end, max_bytes)

    async def live() -> None:
        await machine.start()
        await asyncio.sleep(8)
        await machine.stop()
        with instead(MetadataLog, "read", read_and_note):
            await machine.start()
        await machine.stop()

    world.run(live())
    assert min(distances) == 0
