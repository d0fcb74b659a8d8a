"""Tests that a broker creates and deletes many partitions in small steps, between which anything can
happen."""

import asyncio
from collections.abc import Callable, Coroutine
from itertools import pairwise
from typing import Any

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.core.settings import ClientSettings
from ottla.sim.checkers.whole_node import broker_of, partitions_of
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import DATA, HOST, PORT, single_node

pytestmark = pytest.mark.integration

_MANY = 300
_TURN_S = 0.001
_FEW = 8
"""Limit for one iteration of the event loop."""
Scene = Callable[[SimMachine, Cluster], Coroutine[Any, Any, None]]


def _play(scene: Scene) -> None:
    world = SimWorld(1)
    world.loop.iteration_s = _TURN_S
    machine = single_node(world)

    async def live() -> None:
        await machine.start()
        cluster = Cluster([(HOST, PORT)], ClientSettings())
        await scene(machine, cluster)
        await cluster.close()
        await machine.stop()

    world.run(live())


def _count(machine: SimMachine) -> int:
    return len(partitions_of(machine.running))


def _folders(machine: SimMachine) -> int:
    return sum(name.startswith("wide-") for name in machine.mount.list(DATA))


async def _until_there_are(count: int, machine: SimMachine) -> list[int]:
    """Return the number of partitions after each iteration of the event loop, until it is `count`."""
    seen = [_count(machine)]
    while seen[-1] != count:
        await asyncio.sleep(0)
        seen.append(_count(machine))
    return seen


def test_only_a_few_partitions_are_created_or_deleted_per_iteration() -> None:
    async def scene(machine: SimMachine, cluster: Cluster) -> None:
        for change, goal in ((create_topic("wide", _MANY, 1), _MANY), (delete_topics(["wide"]), 0)):
            changing = asyncio.ensure_future(cluster.call(change))
            seen = await _until_there_are(goal, machine)
            assert max(abs(after - before) for before, after in pairwise(seen)) <= _FEW
            await changing

    _play(scene)


def test_a_topic_deleted_during_creation_leaves_no_files_behind() -> None:
    async def scene(machine: SimMachine, cluster: Cluster) -> None:
        await cluster.call(create_topic("wide", _MANY, 1))
        assert 0 < _count(machine) < _MANY
        await cluster.call(delete_topics(["wide"]))
        await asyncio.sleep(1)
        assert (_count(machine), _folders(machine)) == (0, 0)

    _play(scene)


def test_a_topic_can_be_recreated_while_the_old_one_is_being_deleted() -> None:
    async def scene(machine: SimMachine, cluster: Cluster) -> None:
        await cluster.call(create_topic("wide", _MANY, 1))
        await _until_there_are(_MANY, machine)
        await cluster.call(delete_topics(["wide"]))
        await cluster.call(create_topic("wide", _MANY, 1))
        topic = broker_of(machine.running).image.topics.by_name("wide")
        assert topic is not None
        partitions = partitions_of(machine.running)
        assert any(each.topic_id != topic.id for each in partitions), "some of the old ones are still there"
        assert all(each.leader is None for each in partitions if each.topic_id != topic.id)
        await asyncio.sleep(1)
        assert [each.topic_id for each in partitions if each.leader is not None] == _MANY * [topic.id]

    _play(scene)


@pytest.mark.parametrize("is_clean", [True, False])
def test_a_node_stopped_during_topic_creation_has_all_partitions_after_restart(is_clean: bool) -> None:
    async def scene(machine: SimMachine, cluster: Cluster) -> None:
        await cluster.call(create_topic("wide", _MANY, 1))
        assert 0 < _count(machine) < _MANY
        if is_clean:
            await machine.stop()
        else:
            machine.kill()
        await machine.start()
        assert _count(machine) == _MANY

    _play(scene)
