"""Simulation of a durable cluster whose nodes all lose power at once, several times and under load."""

from dataclasses import replace
from typing import Final

from ottla.sim.cluster.plan import Fault, Kind
from tests.sim.scenarios.cluster.scenario import ClusterOptions, ClusterRun

_CYCLE_S: Final = 10.0
"""Mean time between two power cuts. The nodes need about half of it to serve clients again."""
_OUTAGE_MAX_S: Final = 1.0


class PowerCutRun(ClusterRun):
    """No acknowledged record, offset or transaction may be lost. The nodes return in a random order."""

    def __init__(self, seed: int, options: ClusterOptions) -> None:
        super().__init__(seed, replace(options, flushes=options.flushes is not False))

    def _draw_faults(self) -> tuple[Fault, ...]:
        random = self._world.random
        times_s = [
            cycle * _CYCLE_S + random.uniform(1, 3)
            for cycle in range(round(self._options.seconds / _CYCLE_S))
        ]
        return tuple(
            Fault(at_s, Kind.POWER, machine.host, random.uniform(0.1, _OUTAGE_MAX_S))
            for at_s in times_s
            for machine in self._members.machines
        )
