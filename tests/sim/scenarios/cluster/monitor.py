"""Periodically runs all checks on a simulated cluster."""

import asyncio
from collections.abc import Callable

from ottla.sim.checkers.delivery import DeliveryChecker
from ottla.sim.checkers.logs import check_log
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.cluster.fault_injector import FaultInjector
from ottla.sim.cluster.isr_checker import IsrChecker
from ottla.sim.cluster.log_start_checker import LogStartChecker
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.timeline import Timeline
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.world import SimWorld
from tests.sim.scenarios.checkers.resources import check_bounds
from tests.sim.scenarios.cluster.metadata_checker import MetadataChecker, check_images
from tests.sim.scenarios.cluster.replica_checker import ReplicaChecker
from tests.sim.scenarios.cluster.topic_churn import TopicChurn

_CHECK_INTERVAL_S = 0.05
_AGREE_WITHIN_S = 30.0
_BOUNDS_EVERY_S = 1.0


class Monitor:
    """Reads the state of the nodes directly, without requests."""

    def __init__(
        self,
        world: SimWorld,
        members: Members,
        injector: FaultInjector,
        delivery: DeliveryChecker,
        starts: LogStartChecker,
        timeline: Timeline | None,
    ) -> None:
        self._world = world
        self._members = members
        self._injector = injector
        self._delivery = delivery
        self._starts = starts
        self._timeline = timeline
        self._metadata = MetadataChecker()
        self._replicas = ReplicaChecker()
        self._isrs = IsrChecker()
        self._bounds_due_s = 0.0
        if timeline is not None:
            timeline.injected = injector.injected

    async def run(self) -> None:
        """Run the checks every 50 ms. Ends only by raising Violation."""
        while True:
            self._check()
            await asyncio.sleep(_CHECK_INTERVAL_S)

    def _check(self) -> None:
        members = self._members
        if self._timeline is not None:
            self._timeline.sample(self._world.loop.time(), members.machines, len(self._delivery.acknowledged))
        self._metadata.check(members.machines)
        self._starts.check()
        self._replicas.check(members.brokers)
        self._isrs.check(members.controllers, members.brokers)
        for machine in members.machines:
            if machine.halted and not self._injector.is_down(machine):
                raise Violation(
                    Invariant.NO_UNEXPECTED_ERRORS, f"{machine.host} stopped itself: {machine.halted[0]}"
                )
        if self._world.loop.time() >= self._bounds_due_s:
            self._bounds_due_s = self._world.loop.time() + _BOUNDS_EVERY_S
            for machine in members.machines:
                check_bounds(machine, self._world.network.accepted(machine.host))

    async def until_all_agree(self, topic_churn: TopicChurn) -> None:
        """Wait until all replicas are equal, and check all logs and metadata. Raises Violation."""
        await self._until(self._replicas.are_equal, "the replicas do not become equal")
        await self._until(self._metadata_is_equal, "the metadata logs do not become equal")
        check_images(self._members.machines)
        for machine in self._members.machines:
            assert machine.running.replica is not None, "all are started"
            topic_churn.check(machine.host, machine.running.replica.metadata.image)
        for machine in self._members.brokers:
            for partition in broker_of(machine.running).partitions:
                check_log(partition.log)

    async def _until(self, holds: Callable[[], bool], failure: str) -> None:
        deadline_s = self._world.loop.time() + _AGREE_WITHIN_S
        while not holds():
            if self._world.loop.time() > deadline_s:
                raise Violation(Invariant.LIVENESS, failure)
            await asyncio.sleep(_CHECK_INTERVAL_S)

    def _metadata_is_equal(self) -> bool:
        """Return whether all metadata logs have the same end and high watermark, and are replayed as far."""
        replicas = [machine.running.replica for machine in self._members.machines]
        positions = {
            (core.log_end_offset, core.high_watermark, core.epoch, replica.metadata.image.provenance.offset)
            for replica in filter(None, replicas)
            for core in [replica.driver.core]
        }
        return len(positions) == 1
