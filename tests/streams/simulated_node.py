"""Runs applications alongside one simulated node, so that a test controls the timing of events."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

from ottla.client import Admin, Consumer, Producer, Topic
from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.protocol.ids import TopicPartition
from ottla.sim.streams.process import BROKER_SETTINGS, SimProcess
from ottla.sim.world import SimWorld
from ottla.streams import App
from tests.sim.scenarios.single_node import HOST, PORT, single_node

SERVERS = f"{HOST}:{PORT}"
_SETTLE_S = 3
"""Simulated time in which an application notices a change and processes all records."""


class SimulatedNode:
    """A running node. Topics have one partition by default."""

    def __init__(self, world: SimWorld, producer: Producer) -> None:
        self.world, self.producer = world, producer
        self.processes: list[SimProcess] = []

    async def start(self, app: App, *, is_paused: bool = False) -> SimProcess:
        name = f"process-{len(self.processes) + 1}"
        self.processes.append(SimProcess(self.world, name, app.topology, app.settings, self.world.wall_s))
        self.processes[-1].is_paused = is_paused
        await self.settle()
        return self.processes[-1]

    async def settle(self) -> None:
        await asyncio.sleep(_SETTLE_S)
        for process in self.processes:
            if process.failure.done():
                raise process.failure.result()

    async def create(self, *topics: str, partitions: int = 1) -> None:
        for topic in topics:
            await cluster_of(self.producer).call(create_topic(topic, partitions))
        await cluster_of(self.producer).refresh(topics)

    async def grow(self, *topics: str, partitions: int) -> None:
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.create_partitions(dict.fromkeys(topics, partitions))

    async def delete(self, topic: str) -> None:
        await cluster_of(self.producer).call(delete_topics([topic]))

    async def recreate(self, topic: str) -> None:
        await self.delete(topic)
        await self.create(topic)

    async def expire(self, topic: str, before: int) -> None:
        (await delete_before(cluster_of(self.producer), {TopicPartition(topic, 0): before})).complete()

    async def send(self, topic: Topic[str, Any], **values: Any) -> None:
        """Write one record for each keyword."""
        async with Producer(bootstrap_servers=SERVERS) as producer:
            for key, value in values.items():
                await producer.send(topic, value, key=key)

    async def read(self, topic: Topic[Any, Any]) -> list[tuple[Any, Any]]:
        """Return all results."""
        await self.settle()
        async with Consumer(
            topic, bootstrap_servers=SERVERS, auto_offset_reset="earliest", isolation_level="read_committed"
        ) as consumer:
            found: list[tuple[Any, Any]] = []
            while records := await consumer.poll(timeout_ms=500):
                found += [(record.key, record.value) for record in records]
            return found


def with_a_node(
    check: Callable[[SimulatedNode], Awaitable[None]], settings: dict[str, str] | None = None, seed: int = 1
) -> None:
    world = SimWorld(seed)
    own = {"default.replication.factor": "1", "min.insync.replicas": "1"} | (settings or {})
    machine = single_node(world, BROKER_SETTINGS | own | {"transaction.state.log.num.partitions": "1"})

    async def live() -> None:
        await machine.start()
        async with Producer(bootstrap_servers=SERVERS) as producer:
            await check(SimulatedNode(world, producer))

    world.run(live())
