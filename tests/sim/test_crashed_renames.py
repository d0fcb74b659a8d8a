"""Tests for power loss at every file rename, before or after the rename reaches the disk."""

import asyncio
from collections.abc import Callable

import pytest

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.client.core.settings import ClientSettings
from ottla.client.producer import Producer
from ottla.sim.checkers.logs import check_log, log_bytes
from ottla.sim.checkers.recovery import check_recovery
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.machine import SimMachine
from ottla.sim.mount import ProcessKilled
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import HOST, PORT, single_node

pytestmark = pytest.mark.integration

_SETTINGS = {
    "log.flush.interval.messages": "1",
    "log.cleaner.backoff.ms": "100",
    "internal.metadata.log.segment.bytes": "2000",
    "metadata.log.max.record.bytes.between.snapshots": "1000",
}
_SMALL = {"segment.bytes": "1048576", "internal.segment.bytes": "250"}
_COMPACTED = _SMALL | {"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"}
_RENAMES_MIN = 20
"""Expected number of renames, so that the test covers enough of them."""


def _fail_at_rename(machine: SimMachine, turn: int, is_kept: bool, then: Callable[[], None]) -> None:
    """Cut the power at the `turn`-th rename from now. `is_kept`: whether the medium has the rename."""
    disk, rename = machine.disk, machine.disk.rename
    left = turn

    def interrupted(old: str, new: str, *, durable: bool = True) -> None:
        nonlocal left
        left -= 1
        if left or is_kept:
            rename(old, new, durable=durable)
        if not left:
            disk.rename = rename  # type: ignore[method-assign]
            machine.cut_power()
            then()
            raise ProcessKilled

    disk.rename = interrupted  # type: ignore[method-assign]


async def _cause_renames(machine: SimMachine, cluster: Cluster, acknowledged: list[bytes]) -> None:
    """Do everything that makes a node rename files. Add the acknowledged values to `acknowledged`."""
    await machine.start()
    await cluster.call(create_topic("kept", 1, 1, configs=_SMALL))
    await cluster.call(create_topic("compacted", 1, 1, configs=_COMPACTED))
    await cluster.call(create_topic("deleted", 1, 1))
    async with Producer(bootstrap_servers=f"{HOST}:{PORT}") as producer:
        for number in range(8):
            value = b"value %d;" % number
            await producer.send("compacted", value, key=b"key", partition=0)
            await producer.send("kept", value, partition=0)
            acknowledged.append(value)
    await cluster.call(delete_topics(["deleted"]))
    await asyncio.sleep(2)
    await machine.stop()


def _check(machine: SimMachine, acknowledged: list[bytes]) -> None:
    partitions = partitions_of(machine.running)
    for partition in partitions:
        check_log(partition.log)
    if acknowledged:
        kept, compacted = partitions.find("kept", 0), partitions.find("compacted", 0)
        assert kept is not None
        assert compacted is not None
        assert all(value in log_bytes(kept.log) for value in acknowledged)
        assert acknowledged[-1] in log_bytes(compacted.log)


def _survives(turn: int, is_kept: bool) -> bool:
    """Cut the power at a rename and check the restarted node. Return False if there was no such rename."""
    world = SimWorld(1)
    machine = single_node(world, _SETTINGS)
    acknowledged: list[bytes] = []
    is_dark = asyncio.Event()

    async def live() -> None:
        _fail_at_rename(machine, turn, is_kept, is_dark.set)
        cluster = Cluster([(HOST, PORT)], ClientSettings())
        life = asyncio.ensure_future(_cause_renames(machine, cluster, acknowledged))
        dark = asyncio.ensure_future(is_dark.wait())
        await asyncio.wait([life, dark], return_when=asyncio.FIRST_COMPLETED)
        if is_dark.is_set():
            life.cancel()
            check_recovery(machine)
            await machine.start()
            _check(machine, acknowledged)
            await machine.stop()
        else:
            life.result()

    world.run(live())
    return is_dark.is_set()


@pytest.mark.parametrize(
    "is_kept",
    [False, pytest.param(True, marks=pytest.mark.slow)],
    ids=["the old name stays", "the new name is there"],
)
def test_acknowledged_records_survive_a_power_loss_at_any_rename(is_kept: bool) -> None:
    turn = 1
    while _survives(turn, is_kept):
        turn += 1
    assert turn > _RENAMES_MIN
