"""A restored cluster keeps its records even if some nodes miss the restore or fail on first startup."""

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import suppress
from dataclasses import replace

import pytest

from ottla.backup.copying.status import StatusReporter
from ottla.backup.restoring.new_cluster import BROKER_EPOCH, NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.client import Consumer, Producer
from ottla.client.administering.topic_descriptions import fetch_topic_descriptions
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.features import FeatureUpgradeType, update_features
from ottla.server.core.metadata.features import ELR_VERSION
from ottla.server.runtime.peers.broker_lifecycle import RegistrationFailed
from ottla.sim.cluster.isr_checker import newest_image
from ottla.sim.cluster.members import Members, add_machines
from ottla.sim.machine import NodeHalted, SimMachine
from ottla.sim.mount import Mount
from tests.backup.site import Site, on_site

pytestmark = pytest.mark.integration
Failure = Callable[[Members, SimMachine], Awaitable[None]]


async def restore(site: Site, members: Members, *, without: Sequence[SimMachine]) -> Members:
    """Restore one record in each of two partitions. The machines `without` get empty disks instead."""
    broker = await site.add_broker()
    await site.admin.create_topic("vitals", partitions=2, replication_factor=2)
    await site.write("Ana", partition=0)
    await site.write("Luis", partition=1)
    cluster = NewCluster(await site.back_up(), [it.config.node_id for it in members.brokers], label="")
    nodes = [NodeToRestore(it.config, Mount(it.disk)) for it in members.machines if it not in without]
    await restore_nodes(await site.repository(), cluster, nodes)
    broker.kill()
    site.machine.kill()
    for machine in without:
        machine.format(cluster.id, standalone=False)
    return replace(members, cluster_id=cluster.id)


async def values(members: Members) -> set[bytes | None]:
    found: set[bytes | None] = set()
    async with Consumer("vitals", **members.settings("reader")) as consumer:
        while records := await consumer.poll(timeout_ms=3_000):
            found |= {record.value for record in records}
    return found


async def start(*machines: SimMachine) -> None:
    with suppress(NodeHalted):
        await asyncio.gather(*(machine.start() for machine in machines))


async def starts_late(members: Members, _: SimMachine) -> None:
    await start(*members.controllers)


async def is_killed_before_it_registers(members: Members, broker: SimMachine) -> None:
    asyncio.get_running_loop().call_later(2, broker.kill)
    await start(broker)
    await start(*members.controllers)


async def gives_up_waiting_for_the_controller(members: Members, broker: SimMachine) -> None:
    with pytest.raises(RegistrationFailed):
        await broker.start()
    await broker.stop()
    await start(*members.controllers)


async def is_killed_after_it_registers(members: Members, broker: SimMachine) -> None:
    def has_registered() -> bool:
        image = newest_image(members.controllers)
        registration = image and image.brokers.get(broker.config.node_id)
        return bool(registration and registration.epoch != BROKER_EPOCH)

    await start(*members.controllers)
    starting = asyncio.create_task(start(broker))
    while not has_registered():
        await asyncio.sleep(0.0005)
    broker.kill()
    await starting


async def is_killed_as_the_leader(members: Members, broker: SimMachine) -> None:
    await start(*members.controllers, broker)
    broker.kill()
    await asyncio.sleep(10)


@pytest.mark.parametrize(
    "failure",
    [
        is_killed_as_the_leader,
        starts_late,
        is_killed_before_it_registers,
        gives_up_waiting_for_the_controller,
        is_killed_after_it_registers,
    ],
)
@pytest.mark.parametrize("elr_level", [0, 1])
@pytest.mark.parametrize("missing", [0, 1])
def test_a_broker_that_missed_the_restore_does_not_lead_with_its_empty_log(
    missing: int, elr_level: int, failure: Failure
) -> None:
    @on_site()
    async def check(site: Site) -> None:
        await cluster_of(site.admin).call(
            update_features({ELR_VERSION: elr_level}, FeatureUpgradeType.SAFE_DOWNGRADE)
        )
        members = add_machines(site.world, 1, 2, {})
        empty, restored = members.brokers[missing], members.brokers[1 - missing]
        members = await restore(site, members, without=[empty])
        await failure(members, restored)
        await empty.start()
        await restored.start()
        assert await values(members) == {b"Ana", b"Luis"}

    check()


@on_site()
async def test_the_first_election_is_clean_even_if_unclean_elections_are_enabled(site: Site) -> None:
    settings = {"unclean.leader.election.enable": "true", "unclean.leader.election.interval.ms": "1000"}
    members = add_machines(site.world, 1, 2, settings)
    empty, restored = members.brokers
    members = await restore(site, members, without=[empty])
    await start(*members.controllers, empty)
    await asyncio.sleep(2)
    await restored.start()
    assert await values(members) == {b"Ana", b"Luis"}


@on_site()
async def test_controllers_that_missed_the_restore_do_not_bootstrap_an_empty_cluster(site: Site) -> None:
    members = add_machines(site.world, 3, 2, {})
    *empty, restored = members.controllers
    members = await restore(site, members, without=empty)
    await start(*empty)
    await asyncio.sleep(10)
    await start(restored, *members.brokers)
    assert await values(members) == {b"Ana", b"Luis"}
    assert any("Restore it to the same point" in reason for it in empty for reason in it.halted)


@on_site()
async def test_the_status_topic_is_assigned_to_a_broker_that_has_not_started_yet(site: Site) -> None:
    members = await restore(site, add_machines(site.world, 1, 2, {}), without=[])
    await start(*members.controllers, *members.brokers[1:])
    async with Producer(**members.settings("backup")) as producer:
        await StatusReporter(producer, follows=True).report_replacement()
        [topic] = await fetch_topic_descriptions(cluster_of(producer), ["_backup-status"])
    assert len(topic.partitions[0].replicas) == len(members.brokers)
