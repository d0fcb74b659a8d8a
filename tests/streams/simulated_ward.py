"""A simulated cluster without random faults, on which a test starts application processes."""

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Any

from ottla.client import Consumer, Producer, Topic
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from ottla.sim.cluster.members import create_cluster
from ottla.sim.streams.process import BROKER_SETTINGS, SimProcess
from ottla.sim.world import SimWorld
from ottla.streams import App

_SETTINGS = BROKER_SETTINGS | {
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "offsets.topic.num.partitions": "1",
    "offsets.topic.replication.factor": "1",
    "transaction.state.log.num.partitions": "1",
    "transaction.state.log.replication.factor": "1",
    "transaction.state.log.min.isr": "1",
    "group.streams.session.timeout.ms": "6000",
    "log.retention.ms": "-1",
}
RESULTS = Topic("results", key=str, value=int)
Input = tuple[Topic[str, int], str, int, int]
"""Topic, key, value and timestamp."""


class SimulatedWard:
    """Brokers, a producer, and a consumer of `RESULTS`."""

    def __init__(self, world: SimWorld, brokers: int) -> None:
        self.world, self.members = world, create_cluster(world, 1, brokers, _SETTINGS)
        self.results: list[tuple[str, int]] = []

    async def start(self) -> None:
        await asyncio.gather(*(machine.start() for machine in self.members.machines))
        self.producer = Producer(**self.members.settings("test"))
        await self.producer.start()
        await self.create(RESULTS)
        self._consumer = Consumer(
            RESULTS,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
            **self.members.settings("results"),
        )
        await self._consumer.start()

    async def create(self, *topics: Topic[str, int], partitions: int = 1) -> None:
        for topic in topics:
            await cluster_of(self.producer).call(create_topic(topic.name, partitions, 1))
        await asyncio.sleep(1)

    def app(self, **settings: Any) -> App:
        return App("ward", state_store="memory", **settings, **self.members.settings("ward"))

    def run(self, app: App, name: str = "process") -> SimProcess:
        return SimProcess(self.world, name, app.topology, app.settings, self.world.wall_s)

    async def send(self, records: Iterable[Input], partition: int | None = None) -> None:
        for topic, key, value, timestamp_ms in records:
            await self.producer.enqueue(topic, value, key=key, timestamp_ms=timestamp_ms, partition=partition)
        await self.producer.flush()

    async def read(self, count: int, within_s: float) -> list[tuple[str, int]]:
        """Return all results, when there are `count` of them or the time is over."""
        ends_s = self.world.loop.time() + within_s
        while len(self.results) < count and self.world.loop.time() < ends_s:
            self.results += [(each.key, each.value) for each in await self._consumer.poll(timeout_ms=500)]
        return self.results


def simulate(test: Callable[[SimulatedWard], Awaitable[None]], brokers: int = 1, seed: int = 1) -> None:
    async def work() -> None:
        ward = SimulatedWard(world, brokers)
        await ward.start()
        await test(ward)

    world = SimWorld(seed)
    world.run(work())
