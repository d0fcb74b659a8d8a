"""Tests that acknowledged administrative changes survive a node crash at every disk operation."""

import asyncio
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from inspect import isawaitable
from itertools import count

import pytest

from ottla.client.connecting.attempt import CallTimedOut
from ottla.protocol.errors import ApiError
from ottla.server.core.log.files.checkpoints import read_partition_metadata
from ottla.sim.checkers.logs import check_log
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.mount import ProcessKilled
from ottla.sim.trace import Trace
from ottla.sim.world import SimWorld
from tests.sim.administrative_changes import CHANGES, REPLICATED, SINGLE, VALUES, Change, has_values, prepare
from tests.sim.scenarios.cluster.secured_scenario import CLIENT_LOGIN, NODE_SECURITY
from tests.sim.small_cluster import SmallCluster

pytestmark = pytest.mark.integration

Crash = Callable[[SimMachine], None]
_SETTINGS = {
    "log.dirs": "/one,/two",
    "log.flush.interval.messages": "1",
    "log.cleaner.backoff.ms": "300",
    "log.retention.check.interval.ms": "300",
    "broker.session.timeout.ms": "1500",
    "broker.heartbeat.interval.ms": "500",
    "metadata.max.idle.interval.ms": "0",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "delegation.token.secret.key": "secret",
    **NODE_SECURITY,
    "connections.max.reauth.ms": "0",
}


class _Tripwire(Trace):
    """The trace of one disk. Calls `on_operation` for each operation that changes the disk."""

    def __init__(self, machine: SimMachine, on_operation: Crash) -> None:
        self._machine = machine
        self._on_operation = on_operation

    def note(self, what: str, *details: object) -> None:
        self._on_operation(self._machine)

    def record_bytes(self, what: str, data: bytes | bytearray | memoryview) -> None:
        self._on_operation(self._machine)


async def _interrupt(
    cluster: SmallCluster, change: Change, crash: Crash, operation: int
) -> tuple[bool, bool]:
    """Make the change, and crash and restart the node that does the disk operation with this number.

    Return whether the change was acknowledged, and whether it had so many operations.
    """
    operations = count()
    restarts = []

    def on_operation(machine: SimMachine) -> None:
        if next(operations) == operation:
            crash(machine)
            restarts.append(asyncio.create_task(_restart(machine)))
            raise ProcessKilled

    for machine in cluster.members.machines:
        machine.disk.trace = _Tripwire(machine, on_operation)
    is_acknowledged = False
    with suppress(ApiError, CallTimedOut):
        await change.make(cluster)
        is_acknowledged = True
    await asyncio.sleep(1)
    for machine in cluster.members.machines:
        machine.disk.trace = cluster.world.trace
    await asyncio.gather(*restarts)
    return is_acknowledged, bool(restarts)


async def _restart(machine: SimMachine) -> None:
    await asyncio.sleep(0.1)
    await machine.start()


def _check_replicas(broker: SimMachine) -> None:
    partitions = partitions_of(broker.running)
    for partition in partitions:
        check_log(partition.log, lost_power=True)
        assert partitions.is_fully_replicated(partition)
        assert read_partition_metadata(broker.mount, partition.log.directory) == partition.topic_id
    for directory in broker.config.log_dirs:
        assert not [name for name in broker.disk.list(directory) if name.endswith(("-future", "-delete"))]


def _run(change: Change, crash: Crash, operation: int) -> bool:
    """Check one crash. If the change has no such operation, crash all nodes after it, and return False."""
    world = SimWorld(1)
    members = replace(create_cluster(world, change.controllers, 2, _SETTINGS), login=CLIENT_LOGIN)
    was_interrupted = False

    async def live() -> None:
        nonlocal was_interrupted
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = SmallCluster(world, members, members.connect("client"))
        await prepare(cluster)
        if change.prepare:
            await change.prepare(cluster)
        await asyncio.sleep(0.1)
        is_acknowledged, was_interrupted = await _interrupt(cluster, change, crash, operation)
        if not was_interrupted:
            assert is_acknowledged
            for machine in members.machines:
                crash(machine)
            await asyncio.gather(*map(_restart, members.machines))
        await asyncio.sleep(4)
        for broker in members.brokers:
            _check_replicas(broker)
        for partition in {SINGLE, REPLICATED} - {change.erases}:
            assert has_values(cluster, partition, VALUES), f"after a crash at operation {operation}"
        if is_acknowledged and (change.survives_power_cuts or crash is SimMachine.kill):
            holds = change.holds(cluster)
            assert await holds if isawaitable(holds) else holds, f"after a crash at operation {operation}"
        await cluster.client.close()
        for machine in members.machines:
            machine.kill()

    world.run(live())
    return was_interrupted


def _sweep(change: Change, crash: Crash, step: int) -> None:
    operation = 0
    while _run(change, crash, operation):
        operation += step


@pytest.mark.parametrize("name", ["create a topic again", "delete records", "move to another directory"])
def test_an_acknowledged_change_survives_a_kill_at_sampled_disk_operations(name: str) -> None:
    _sweep(CHANGES[name], SimMachine.kill, step=25)


@pytest.mark.slow
@pytest.mark.parametrize("crash", [SimMachine.kill, SimMachine.cut_power])
@pytest.mark.parametrize("name", CHANGES)
def test_an_acknowledged_change_survives_a_crash_at_every_disk_operation(name: str, crash: Crash) -> None:
    _sweep(CHANGES[name], crash, step=1)
