"""Tests that a node creates no reference cycles, because garbage collection blocks the event loop."""

import asyncio
import gc

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.core.settings import ClientSettings
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import HOST, PORT, single_node

_PARTITIONS = 200
_FORGOTTEN_S = 70
"""Longer than `file.delete.delay.ms` and the longest request timeout."""


@pytest.mark.slow
def test_creating_and_deleting_topics_leaves_no_reference_cycles() -> None:
    world = SimWorld(1)
    machine = single_node(world)
    found = []

    async def live() -> None:
        await machine.start()
        cluster = Cluster([(HOST, PORT)], ClientSettings())
        for name in ("first", "second"):  # the first loads modules, whose classes are cycles
            gc.collect()
            await cluster.call(create_topic(name, _PARTITIONS, 1))
            await cluster.call(delete_topics([name]))
            await asyncio.sleep(_FORGOTTEN_S)
            found.append(gc.collect())
        await cluster.close()
        await machine.stop()

    gc.disable()
    try:
        world.run(live())
    finally:
        gc.enable()
    assert found[-1] < _PARTITIONS, "a partition is more than one object"
