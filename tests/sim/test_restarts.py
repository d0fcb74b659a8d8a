"""Tests that `ottla may-stop` and `/ready` stay accurate while nodes fail and return."""

import asyncio

import pytest

from ottla.client.core.admin.reassignments import alter_reassignments
from ottla.client.producer import Producer
from ottla.overview.cluster.stop_check import check_stop
from tests.sim.small_cluster import ORDERS, SmallCluster, in_a_cluster

pytestmark = pytest.mark.integration


def test_no_broker_may_stop_until_a_crashed_broker_is_back_in_sync() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, crashed, _ = cluster.brokers
        crashed.kill()
        [blocker] = await check_stop(cluster.client, leader.config.node_id)
        assert blocker.topics == ("orders",)
        assert not await check_stop(cluster.client, crashed.config.node_id)
        await crashed.start()
        await asyncio.sleep(2)
        assert not await check_stop(cluster.client, leader.config.node_id)

    in_a_cluster(check)


def test_no_controller_may_stop_just_after_another_has_stopped() -> None:
    async def check(cluster: SmallCluster) -> None:
        assert not await check_stop(cluster.client, 1)
        await cluster.members.controllers[2].stop()
        [blocker] = await check_stop(cluster.client, 1)
        assert blocker.what.endswith("controller 3.")

    in_a_cluster(check, controllers=3)


def test_a_broker_is_not_ready_until_it_has_caught_up() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, follower, _ = cluster.brokers
        await follower.stop()
        await cluster.produce(10)
        leader.kill()  # nothing can be copied until another broker leads
        node = await follower.start()
        assert node.reason_not_ready() == "Replicas that are still catching up: 1."
        await asyncio.sleep(15)
        assert node.reason_not_ready() is None

    in_a_cluster(check)


def test_nodes_started_together_become_ready_and_stay_ready_when_others_fail() -> None:
    async def check(cluster: SmallCluster) -> None:
        machines = cluster.members.machines
        await cluster.produce(10)
        for machine in machines:
            machine.kill()
        nodes = await asyncio.gather(*(machine.start() for machine in machines))
        await asyncio.sleep(3)
        assert not any(node.reason_not_ready() for node in nodes)
        for machine in machines[2:-1]:
            machine.kill()
        await asyncio.sleep(15)
        assert (nodes[0].reason_not_ready(), nodes[-1].reason_not_ready()) == (None, None)

    in_a_cluster(check, controllers=3)


def test_a_broker_is_not_ready_while_its_heartbeats_go_unacknowledged() -> None:
    async def check(cluster: SmallCluster) -> None:
        [controller] = cluster.members.controllers
        node = cluster.brokers[0].running
        assert node.reason_not_ready() is None
        controller.kill()
        await asyncio.sleep(15)
        assert "fenced" in str(node.reason_not_ready())
        await controller.start()
        await asyncio.sleep(15)
        assert node.reason_not_ready() is None

    in_a_cluster(check)


def test_the_stop_check_uses_fresh_metadata_even_if_the_first_broker_is_stale() -> None:
    async def check(cluster: SmallCluster) -> None:
        stale = cluster.members.brokers[0].running.replica
        assert stale is not None
        stale.driver.drop()  # the broker stops fetching metadata, but still forwards requests
        await cluster.client.call(alter_reassignments({ORDERS: [3, 4]}))
        [blocker] = await check_stop(cluster.client, 3)
        assert blocker.topics == ("orders",)
        cluster.members.brokers[0].kill()

    in_a_cluster(check)


def test_no_other_broker_may_stop_until_a_full_disk_has_room_again() -> None:
    async def check(cluster: SmallCluster) -> None:
        leader, full, _ = cluster.brokers
        async with Producer(**cluster.members.settings("writer")) as producer:
            await producer.send(ORDERS.topic, bytes(900_000))
        full.disk.capacity_bytes = full.disk.used_bytes + 50_000
        await asyncio.sleep(16)
        [blocker] = await check_stop(cluster.client, leader.config.node_id)
        assert blocker.what.startswith(f"Broker {full.config.node_id} is low on disk space")
        full.disk.capacity_bytes *= 2
        await asyncio.sleep(2)
        assert not await check_stop(cluster.client, leader.config.node_id)

    in_a_cluster(check)
