"""Tests that a broker rejects controllers that have lost committed metadata, and recovers once it is
restored."""

import asyncio

import pytest

from ottla.server.runtime.peers.broker_lifecycle import RegistrationFailed
from ottla.sim.machine import NodeHalted, SimMachine
from tests.sim.small_cluster import SmallCluster, in_a_cluster, replica_at

pytestmark = pytest.mark.integration


def _logs(broker: SimMachine) -> dict[str, bytes]:
    return {path: data for path, data in broker.disk.contents("/data").items() if path.endswith(".log")}


async def _restart(controller: SimMachine, times: int) -> None:
    for _ in range(times):
        await controller.stop()
        await controller.start()


@pytest.mark.parametrize(
    ("old_restarts", "new_restarts", "age_s"),
    [(0, 0, 0), (0, 0, 40), (0, 3, 0), (2, 0, 0)],
    ids=["a shorter log", "a longer log", "a higher epoch", "a lower epoch"],
)
def test_a_broker_rejects_a_quorum_that_started_with_empty_disks(
    old_restarts: int, new_restarts: int, age_s: int, caplog: pytest.LogCaptureFixture
) -> None:
    async def check(cluster: SmallCluster) -> None:
        (controller,) = cluster.members.controllers
        broker = cluster.brokers[0]
        await _restart(controller, old_restarts)
        await cluster.produce(3)
        await asyncio.sleep(3)
        for machine in (*reversed(cluster.brokers), controller):
            await machine.stop()
        volume = controller.disk.copied()
        before = _logs(broker)

        controller.disk.wipe()
        controller.format(cluster.members.cluster_id, standalone=False)
        await controller.start()
        await _restart(controller, new_restarts)
        await asyncio.sleep(age_s)
        with pytest.raises((NodeHalted, RegistrationFailed)) as refusal:
            await asyncio.wait_for(broker.start(), 10)
        broker.kill()
        assert "without their volumes" in f"{refusal.value} {caplog.text}"
        assert _logs(broker) == before

        await controller.stop()
        controller.disk = volume
        await controller.start()
        await broker.start()
        assert replica_at(broker).log.log_end_offset == 3

    in_a_cluster(check, {"initial.broker.registration.timeout.ms": "5000"})


def test_a_running_broker_rejects_a_quorum_that_returns_with_empty_disks() -> None:
    async def check(cluster: SmallCluster) -> None:
        (controller,) = cluster.members.controllers
        broker, *others = cluster.brokers
        for other in others:
            await other.stop()
        await asyncio.sleep(3)
        await controller.stop()
        await asyncio.sleep(1)
        before = _logs(broker)

        routes = [(broker.host, controller.host)]
        cluster.world.network.cut(routes)
        controller.disk.wipe()
        controller.format(cluster.members.cluster_id, standalone=False)
        await controller.start()
        await asyncio.sleep(40)  # its new log grows longer than the old one
        cluster.world.network.restore(routes)
        await asyncio.sleep(5)
        assert _logs(broker) == before
        assert "without their volumes" in broker.halted[0]

    in_a_cluster(check)
