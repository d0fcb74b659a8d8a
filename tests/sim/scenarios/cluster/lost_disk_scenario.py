"""Simulates a cluster in which the last in-sync replica loses its disk or its unflushed data."""

from collections.abc import Iterator
from operator import attrgetter
from typing import Final

from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.plan import Fault, Kind, draw_plan
from ottla.sim.machine import SimMachine
from tests.sim.scenarios.cluster.reassigner import Reassigner
from tests.sim.scenarios.cluster.scenario import Client, ClusterOptions, ClusterRun
from tests.sim.scenarios.cluster.unclean_stops import UncleanStops

_ABSENCES: Final = (Kind.RESTART, Kind.RESTART, Kind.FREEZE, Kind.ISOLATE, Kind.MUTE, Kind.SPLIT)
"""Faults that take a broker out of its ISRs, and leave it eligible as a leader."""
_LOSSES: Final = (Kind.WIPE, Kind.WIPE, Kind.POWER)
_STEP_MAX_S: Final = 5.0
"""Longest time between two steps of a round.

The controller needs 3 s to notice that a broker is unavailable.
"""


class LostDiskRun(ClusterRun):
    """In each round two brokers leave their ISRs, and the third loses data. No record may be lost."""

    def __init__(self, seed: int, options: ClusterOptions) -> None:
        super().__init__(seed, options)
        self._unclean_stops = UncleanStops(self._members)

    def _draw_faults(self) -> tuple[Fault, ...]:
        faults = [*self._draw_rounds()]
        if self._world.random.random() < 0.5:
            faults += self._draw_other_faults()
        return tuple(sorted(faults, key=attrgetter("at_s")))

    def _draw_rounds(self) -> Iterator[Fault]:
        random = self._world.random
        at_s = random.uniform(1.0, _STEP_MAX_S)
        while at_s < self._options.seconds:
            *absent, last = (broker.host for broker in random.sample(self._members.brokers, 3))
            leave_times_s = (at_s, at_s + random.uniform(0.0, _STEP_MAX_S))
            loss_s = leave_times_s[-1] + random.uniform(0.0, _STEP_MAX_S)
            for host, leave_s in zip(absent, leave_times_s, strict=True):
                return_s = loss_s + random.uniform(0.0, _STEP_MAX_S)
                yield Fault(leave_s, random.choice(_ABSENCES), host, return_s - leave_s)
            yield Fault(loss_s, random.choice(_LOSSES), last, random.expovariate(1.0))
            at_s = loss_s + _STEP_MAX_S + random.uniform(0.0, _STEP_MAX_S)

    def _draw_other_faults(self) -> list[Fault]:
        """Draw the faults of the usual scenario, except for bit rot, which would damage a second copy."""
        controllers = [machine.host for machine in self._members.controllers]
        brokers = [machine.host for machine in self._members.brokers]
        # With `flushes` the plan cuts the power of brokers too. `UncleanStops` makes that safe.
        plan = draw_plan(
            self._world.random, controllers, brokers, flushes=True, seconds=self._options.seconds
        )
        return [fault for fault in plan if fault.kind is not Kind.ROT]

    def _admit(self, fault: Fault, machine: SimMachine) -> bool:
        return self._unclean_stops.admit(fault, machine)

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        """Return the writing clients, without the client that reassigns partitions.

        As in Kafka, a reassignment can complete with only one replica in sync, whose disk could then be lost.
        """
        writers = [writer for writer in super()._writers(partitions) if not isinstance(writer, Reassigner)]
        return [*writers, self._unclean_stops]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions), self._ledger_reader("committed")]
