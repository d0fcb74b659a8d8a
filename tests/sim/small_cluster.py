"""Runs a test in a fault-free simulated cluster with controllers and three brokers, each in its own rack."""

import asyncio
from collections.abc import Awaitable, Callable
from dataclasses import dataclass
from typing import Any

from ottla.client.connecting.cluster import Cluster
from ottla.client.consumer import Consumer
from ottla.client.core.admin.topics import create_topic
from ottla.client.producer import Producer
from ottla.host.ports import ObjectStore
from ottla.net.channel import Channel
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.find_coordinator_request import FindCoordinatorRequest
from ottla.server.runtime.partitions.partition import Partition
from ottla.sim.checkers.whole_node import partitions_of
from ottla.sim.cluster.members import CLIENT_PORT, CONTROLLER_PORT, Members, create_cluster
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld

ORDERS = TopicPartition("orders", 0)


@dataclass(frozen=True)
class SmallCluster:
    """A running cluster. `ORDERS` has three replicas, of which two must be in sync."""

    world: SimWorld
    members: Members
    client: Cluster

    @property
    def brokers(self) -> list[SimMachine]:
        """The running brokers, the leader of `ORDERS` first."""
        running = [each for each in self.members.brokers if each.node is not None]
        return sorted(running, key=lambda each: replica_at(each).leader is None)

    async def produce(self, count: int, **settings: Any) -> None:
        """Write one batch with `count` records."""
        async with Producer(**self.members.settings("writer"), **settings) as producer:
            await asyncio.gather(*(producer.send(ORDERS.topic, b"x", partition=0) for _ in range(count)))

    def consumer(self, **settings: Any) -> Consumer:
        return Consumer(
            ORDERS.topic, auto_offset_reset="earliest", **self.members.settings("reader"), **settings
        )

    async def coordinator(self, group_id: str) -> SimMachine:
        """Return the coordinator of a group. The first request creates `__consumer_offsets`."""
        request = FindCoordinatorRequest(coordinator_keys=[group_id])
        await self.ask(self.brokers[0], request)
        await asyncio.sleep(1)
        (found,) = (await self.ask(self.brokers[0], request)).coordinators
        return next(each for each in self.brokers if each.host == found.host)

    async def ask(self, machine: SimMachine, request: Message, version: int | None = None) -> Any:
        """Send a request to one node."""
        port = CLIENT_PORT if machine in self.members.brokers else CONTROLLER_PORT
        channel = Channel(machine.host, port, "asker")
        await channel.open()
        response = await channel.request(request, version=version)
        channel.close()
        return response


def replica_at(machine: SimMachine) -> Partition:
    found = partitions_of(machine.running).find(*ORDERS)
    assert found is not None, "every broker has one"
    return found


def in_a_cluster(
    check: Callable[[SmallCluster], Awaitable[None]],
    settings: dict[str, str] | None = None,
    controllers: int = 1,
    object_store: ObjectStore | None = None,
    seed: int = 1,
) -> None:
    """Start a cluster whose nodes have the `settings`, and run `check`."""
    world = SimWorld(seed)
    members = create_cluster(world, controllers, 3, settings or {})
    for broker in members.brokers:
        broker.object_store = object_store

    async def live() -> None:
        await asyncio.gather(*(machine.start() for machine in members.machines))
        cluster = SmallCluster(world, members, members.connect("client"))
        await cluster.client.call(create_topic(ORDERS.topic, 1, 3, configs={"min.insync.replicas": "2"}))
        await asyncio.sleep(1)
        await check(cluster)
        await cluster.client.close()
        for machine in reversed(members.machines):
            if machine.node is not None:
                await machine.stop()

    world.run(live())
