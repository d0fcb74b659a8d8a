"""Simulation of a cluster that grows and shrinks while nodes fail and the operator's commands are killed."""

import asyncio
from collections import Counter
from contextlib import suppress
from typing import Final

from ottla.client.connecting.attempt import CallTimedOut
from ottla.operations.mover.fetching import fetch_layout
from ottla.operations.mover.mover import Mover
from ottla.operations.planner.layout import BrokerDown, Goal
from ottla.operations.planner.plan import moves_in_progress, plan_moves
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError
from ottla.protocol.ids import TopicPartition
from ottla.server.core.metadata.image import MetadataImage
from ottla.sim.cluster.fault_injector import FaultInjector
from ottla.sim.cluster.members import Members, create_cluster
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.roles import Role, find_holder
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.machine import SimMachine
from ottla.sim.world import SimWorld
from tests.sim.scenarios.cluster.reassigner import Reassigner
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun

_REPLICAS: Final = 3
_MEAN_LIFE_S: Final = 6.0
"""The mean time after which a command is killed."""
_BYTES_PER_S: Final = 20_000


class GrowthRun(ClusterRun):
    """Four brokers. Again and again, one is decommissioned, returns empty, and gets its share of replicas."""

    def _create_members(self, settings: dict[str, str]) -> Members:
        return create_cluster(self._world, 3, _REPLICAS + 1, settings)

    def _admit(self, fault: Fault, machine: SimMachine) -> bool:
        # The repair of bit rot expects that the replica stays on its broker.
        return fault.kind is not Kind.ROT and machine is not self._operator.restarting

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        self._operator = Operator(self._world, self._members, self._injector)
        writers = [writer for writer in super()._writers(partitions) if not isinstance(writer, Reassigner)]
        return [*writers, self._operator]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions), self._ledger_reader("committed")]


class Operator:
    """Runs each command until it succeeds, and checks its result in the metadata of the controllers."""

    def __init__(self, world: SimWorld, members: Members, injector: FaultInjector) -> None:
        self._random = world.random
        self._members = members
        self._injector = injector
        self.restarting: SimMachine | None = None
        self.stopping = False

    async def run(self) -> None:
        while not self.stopping:
            machine = self._random.choice(self._members.brokers)
            await self._decommission(machine)
            await self._register_again(machine)
            await self._repeat(Goal(balance=True))
        await asyncio.sleep(5)  # the last faults may have hidden a broker, or delayed a request
        await self._repeat(Goal(balance=True))
        self._check_at_rest()

    async def _decommission(self, machine: SimMachine) -> None:
        broker = machine.config.node_id
        process = machine.node if machine.node is not None and machine.node.has_started else None
        await self._repeat(Goal(leaving=frozenset({broker})))
        image = self._image()
        # A broker that has restarted meanwhile may have registered again.
        has_restarted = process is None or machine.node is not process
        if image and not has_restarted and (image.brokers.get(broker) or _replica_counts(image)[broker]):
            raise Violation(Invariant.COMPLETE_MOVES, f"broker {broker} is still registered or has replicas")

    async def _register_again(self, machine: SimMachine) -> None:
        while self._injector.is_down(machine):
            await asyncio.sleep(0.1)
        self.restarting = machine
        machine.kill()
        await self._injector.restart_node(machine)
        self.restarting = None

    async def _repeat(self, goal: Goal) -> None:
        while not await self._try(goal, cancel=False):
            await asyncio.sleep(self._random.random())
            if self._random.random() < 0.2:
                await self._try(goal, cancel=True)

    async def _try(self, goal: Goal, *, cancel: bool) -> bool:
        """Run a command like a new process. Return False if it was killed, or refused during an outage."""
        cluster = self._members.connect("operator")
        try:
            with suppress(TimeoutError, CallTimedOut, BrokerDown):
                async with asyncio.timeout(
                    None if self.stopping else self._random.expovariate(1 / _MEAN_LIFE_S)
                ):
                    layout = await fetch_layout(cluster)
                    mover = Mover(cluster, _BYTES_PER_S)
                    if cancel:
                        with suppress(ApiError):  # only new replicas may be in sync
                            await mover.cancel(moves_in_progress(layout, goal))
                    else:
                        await mover.execute_plan(goal, plan_moves(layout, goal))
                    return True
            return False
        finally:
            await cluster.close()

    def _check_at_rest(self) -> None:
        image = self._image()
        assert image is not None, "the faults have ended"
        resources = [ConfigResource(ConfigResourceType.BROKER, "")]
        for topic in image.topics.sorted_by_name():
            resources.append(ConfigResource(ConfigResourceType.TOPIC, topic.name))
            for index, partition in topic.sorted_partitions():
                if len(partition.replicas) != _REPLICAS:
                    raise Violation(
                        Invariant.COMPLETE_MOVES, f"{topic.name}-{index} is on {partition.replicas}"
                    )
        for resource in resources:
            if any("throttled" in name for name, _ in image.configs.get(resource).sorted_items()):
                raise Violation(Invariant.COMPLETE_MOVES, f"{resource} is still throttled")
        counts = [_replica_counts(image)[machine.config.node_id] for machine in self._members.brokers]
        if max(counts) - min(counts) > 1:
            raise Violation(Invariant.COMPLETE_MOVES, f"the brokers have {counts} replicas")

    def _image(self) -> MetadataImage | None:
        """Return the metadata of the active controller, if there is one."""
        machine = find_holder(Role.ACTIVE, self._members)
        replica = None if machine is None else machine.running.replica
        return None if replica is None else replica.metadata.image


def _replica_counts(image: MetadataImage) -> Counter[int]:
    return Counter(
        broker
        for topic in image.topics.sorted_by_name()
        for _, partition in topic.sorted_partitions()
        for broker in partition.replicas
    )
