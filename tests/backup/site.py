"""A simulated node and its backup store, running on virtual time."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from ottla.backup.copying.backup import Backup, BackupOptions
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import find_point
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.server.node.configuration.node_config import node_config
from ottla.server.node.storage.formatter import FormatOptions
from ottla.sim.machine import SimMachine
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.single_node import CONTROLLER_PORT, DATA, HOST, PORT, single_node

ADDRESS: dict[str, Any] = {"bootstrap_servers": f"{HOST}:{PORT}"}
VITALS = TopicPartition("vitals", 0)
_SETTINGS = {
    "transaction.state.log.num.partitions": "1",
    "share.coordinator.state.topic.num.partitions": "1",
    "log.cleaner.backoff.ms": "200",
}


class Site:
    def __init__(self, world: SimWorld, settings: dict[str, str]) -> None:
        self.world = world
        self.machine = single_node(world, _SETTINGS | settings)
        self.store = SimStore()
        self.admin = Admin(**ADDRESS)
        self.point_times: list[int] = []

    async def write(self, *values: str | None, **options: Any) -> None:
        async with Producer(**ADDRESS) as producer:
            for value in values:
                await producer.send(VITALS.topic, value, **options)

    async def records(self, topic: str = VITALS.topic) -> list[RawRecord]:
        found: list[RawRecord] = []
        async with Consumer(
            topic, auto_offset_reset="earliest", isolation_level="read_committed", **ADDRESS
        ) as consumer:
            while records := await consumer.poll(timeout_ms=1000):
                found += records
        return found

    async def values(self, topic: str = VITALS.topic) -> dict[int, str]:
        """Return the committed values by offset."""
        return {record.offset: (record.value or b"").decode() for record in await self.records(topic)}

    async def repository(self) -> Repository:
        return await Repository.open_or_create(self.store, None, (await self.admin.describe_cluster()).id)

    async def back_up(self, **options: Any) -> Manifest:
        async def on_point(manifest: Manifest) -> None:
            self.point_times.append(max(manifest.point_ms, manifest.confirmed_ms))

        repository = await self.repository()
        async with Admin(**ADDRESS) as admin:
            await Backup(cluster_of(admin), repository, BackupOptions(**options), on_point).run()
        return await find_point(repository)

    async def add_broker(self) -> SimMachine:
        properties = {
            "node.id": "2",
            "process.roles": "broker",
            "listeners": f"PLAINTEXT://broker:{PORT}",
            "controller.listener.names": "CONTROLLER",
            "controller.quorum.bootstrap.servers": f"{HOST}:{CONTROLLER_PORT}",
            "log.dirs": DATA,
        }
        broker = self.world.add("broker", node_config(properties))
        broker.format((await self.admin.describe_cluster()).id, standalone=False)
        await broker.start()
        return broker

    def lose_disk(self) -> None:
        self.machine.kill()
        self.machine = self.world.add(HOST, self.machine.config)
        self.admin = Admin(**ADDRESS)

    async def restore(self, at_ms: int | None = None) -> None:
        repository = await Repository.open(self.store, None)
        point = await find_point(repository, at_ms)
        cluster = NewCluster(point, [1], label="", history=await repository.history(point))
        node = NodeToRestore(
            self.machine.config, Mount(self.machine.disk), FormatOptions("", standalone=True)
        )
        await restore_nodes(repository, cluster, [node])
        await self.machine.start()

    async def lose_and_restore(self, at_ms: int | None = None) -> None:
        self.lose_disk()
        await self.restore(at_ms)


def on_site(**settings: str) -> Callable[[Callable[[Site], Awaitable[None]]], Callable[[], None]]:
    """Run a test with a started node. The names of its settings have `_` for `.`."""

    def decorate(test: Callable[[Site], Awaitable[None]]) -> Callable[[], None]:
        async def run(world: SimWorld) -> None:
            site = Site(world, {name.replace("_", "."): value for name, value in settings.items()})
            await site.machine.start()
            await asyncio.wait_for(test(site), 1_000)

        def simulate() -> None:
            world = SimWorld(1)
            world.run(run(world))

        return simulate

    return decorate
