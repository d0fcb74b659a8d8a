"""A simulated cluster under traffic, with the faults that a case can inject and the state that it can
observe."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack
from typing import NamedTuple

from ottla.client.admin import Admin
from ottla.net.channel import Channel, Disconnected
from ottla.protocol.uuid import format_uuid
from ottla.server.core.metadata.image import MetadataImage
from ottla.server.node.configuration.node_config import node_config
from ottla.sim.cluster.members import CLIENT_PORT, CONTROLLER_PORT, Members
from ottla.sim.cluster.roles import Role, find_holder
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.availability.traffic import PARTITIONS, Traffic, read
from tests.sim.scenarios.tiering.store import SimObjects

PROMISE_S = 15.0
"""The longest pause of a client, where the other replicas suffice."""
_RECOVERY_S = 60


class Observation(NamedTuple):
    """What clients have experienced while a fault lasted."""

    pauses_s: dict[str, float]
    """The longest pause of each flow."""
    unreadable: set[str]
    """The partitions that a new consumer could not read at the end."""
    closed: set[str]
    """The hosts of the brokers that served no new connection at the end."""

    def paused(self, longer_than_s: float = PROMISE_S) -> set[str]:
        return {flow for flow, pause_s in self.pauses_s.items() if pause_s > longer_than_s}


class BusyCluster:
    """Brokers 1 to 3 with fsync, and three controllers. Broker 1 leads partition 0 of each topic."""

    def __init__(
        self,
        world: SimWorld,
        settings: Mapping[str, str],
        *,
        is_combined: bool,
        adapt: Callable[[dict[str, str]], dict[str, str]] = dict,
    ) -> None:
        """Combined nodes have one broker listener. Other brokers have a second one for their peers.

        `adapt` can change the properties of each node.
        """
        self.world = world
        self._adapt = adapt
        voters = self._voters = (1, 2, 3) if is_combined else (11, 12, 13)
        machines = {number: self._add_node(number, settings) for number in sorted({1, 2, 3, *voters})}
        self.machines = list(machines.values())
        self.controllers = tuple(machines[number] for number in voters)
        self.brokers = tuple(self.machines[:3])
        self.leader, *self.followers = self.brokers
        self.members = Members(format_uuid(world.entropy.uuid()), self.controllers, self.brokers)
        self.bootstrap = [_address(broker) for broker in self.brokers]
        self.admin = Admin(bootstrap_servers=self.bootstrap[::-1])
        self.traffic = Traffic(self.bootstrap)
        self.observations: list[Observation] = []
        self.repairs = ExitStack()
        """Callbacks that end the faults."""

    async def start(self, release: str | None = None) -> None:
        """Start the nodes and the traffic, and return at a random point between their timers."""
        store = _WorkingStore(self.world.random, ())
        for machine in self.machines:
            machine.object_store = store
            machine.format(self.members.cluster_id, standalone=False, release=release)
        await asyncio.gather(*(machine.start() for machine in self.machines))
        await self.admin.start()
        await self.traffic.start(self.admin)
        await self.wait_for_all_flows()
        await asyncio.sleep(self.world.random.uniform(0, 2))

    async def add_broker(self, number: int) -> SimMachine:
        """Start a broker without replicas. `repair` does not restart it."""
        machine = self._add_node(number, {})
        machine.format(self.members.cluster_id, standalone=False)
        await machine.start()
        return machine

    def _add_node(self, number: int, settings: Mapping[str, str]) -> SimMachine:
        properties = self._adapt({**_properties(number, self._voters), **settings})
        return self.world.add(f"node-{number}", node_config(properties))

    def hang(self, *machines: SimMachine) -> None:
        for machine in machines:
            machine.disk.hang()
            self.repairs.callback(machine.disk.release)

    def cut(self, machine: SimMachine, others: Iterable[SimMachine]) -> None:
        """Drop all packets between `machine` and the `others`."""
        routes = [(machine.host, other.host) for other in others if other is not machine]
        routes += [(to_host, from_host) for from_host, to_host in routes]
        self.world.network.cut(routes)
        self.repairs.callback(self.world.network.restore, routes)

    async def repair(self) -> None:
        """End all faults, start the nodes that are down, and wait until all clients go on."""
        self.repairs.close()
        await asyncio.gather(*(machine.start() for machine in self.machines if machine.node is None))
        await self.wait_for_all_flows()

    async def wait_for_all_flows(self, within_s: float = _RECOVERY_S) -> None:
        start_s = self.world.loop.time()
        while stopped := self.traffic.stopped_since(start_s):
            assert self.world.loop.time() < start_s + within_s, f"{stopped} do not go on"
            await asyncio.sleep(0.5)

    async def observe(self, duration_s: float = 20) -> Observation:
        """Let time pass, and then try new clients."""
        start_s = self.world.loop.time()
        await asyncio.sleep(duration_s)
        pauses_s = self.traffic.pauses_since(start_s)
        serving = [broker for broker in self.brokers if await _serves(broker)]
        bootstrap = [_address(broker) for broker in serving or self.brokers]
        found = await asyncio.gather(*(read(bootstrap, partition, {b"0"}) for partition in PARTITIONS))
        unreadable = {
            str(partition) for partition, values in zip(PARTITIONS, found, strict=True) if not values
        }
        closed = {broker.host for broker in self.brokers if broker not in serving}
        self.observations.append(Observation(pauses_s, unreadable, closed))
        return self.observations[-1]

    @property
    def active_controller(self) -> SimMachine:
        active = find_holder(Role.ACTIVE, self.members)
        assert active is not None
        return active

    @property
    def image(self) -> MetadataImage:
        """The newest metadata that a running node has."""
        replicas = [machine.node.replica for machine in self.machines if machine.node]
        images = [replica.metadata.image for replica in replicas if replica]
        return max(images, key=lambda image: image.provenance.offset)

    @property
    def elections(self) -> int:
        """How often a partition has changed or lost its leader."""
        states = [self.image.topics.partition(*partition) for partition in PARTITIONS]
        return sum(state.leader_epoch for state in states if state)

    @property
    def halts(self) -> int:
        return sum(len(machine.halted) for machine in self.machines)


class _WorkingStore(SimObjects):
    async def _travel(self) -> None:
        await asyncio.sleep(0.01)


def _properties(number: int, voters: tuple[int, ...]) -> dict[str, str]:
    host = f"node-{number}"
    ports = {"CONTROLLER": CONTROLLER_PORT} if number in voters else {"PEERS": 9094}
    roles = ["controller"] if number in voters else []
    if number < 10:
        ports["CLIENTS"] = CLIENT_PORT
        roles.append("broker")
    return {
        "node.id": str(number),
        "process.roles": ",".join(roles),
        "listeners": ",".join(f"{name}://{host}:{port}" for name, port in ports.items()),
        "inter.broker.listener.name": "PEERS" if "PEERS" in ports else "CLIENTS",
        "listener.security.protocol.map": "CONTROLLER:PLAINTEXT,PEERS:PLAINTEXT,CLIENTS:PLAINTEXT",
        "controller.listener.names": "CONTROLLER",
        "controller.quorum.voters": ",".join(f"{voter}@node-{voter}:{CONTROLLER_PORT}" for voter in voters),
        "log.dirs": "/data",
        "log.flush.interval.messages": "1",
        "offsets.topic.num.partitions": "1",
        "transaction.state.log.num.partitions": "1",
    }


def _address(broker: SimMachine) -> str:
    return f"{broker.host}:{CLIENT_PORT}"


async def _serves(broker: SimMachine) -> bool:
    channel = Channel(broker.host, CLIENT_PORT, "probe")
    try:
        await channel.open(timeout_s=0.2)
    except Disconnected:
        return False
    channel.close()
    return True
