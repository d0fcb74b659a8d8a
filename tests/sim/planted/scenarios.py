"""Scenarios that narrow a simulation to the faults or programs likely to trigger a planted bug."""

from dataclasses import dataclass
from typing import Any

from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.roles import Role
from tests.sim.planted.planting import Plant, instead
from tests.sim.scenarios.cluster import scenario as cluster_scenario
from tests.sim.scenarios.faults import NodeFaults
from tests.sim.scenarios.programs import scenario as program_scenario
from tests.sim.scenarios.programs.program import Program
from tests.sim.scenarios.streams import surroundings


@dataclass(frozen=True)
class Programs:
    """All programs are of one kind."""

    kind: type[Program]

    def __call__(self) -> Plant:
        return instead(program_scenario, "_PROGRAMS", (self.kind,))


@dataclass(frozen=True)
class NodeFault:
    """All faults of a single node are of one kind."""

    kind: str

    def __call__(self) -> Plant:
        return instead(NodeFaults, "inject_one", lambda faults: faults._kinds[self.kind]())


@dataclass(frozen=True)
class Repeated:
    """A cluster has the same faults in each period."""

    period_s: int
    faults: tuple[Fault, ...]

    def __call__(self) -> Plant:
        def plan(*_: Any, seconds: float, **_options: Any) -> tuple[Fault, ...]:
            starts = range(1, int(seconds) - self.period_s, self.period_s)
            return tuple(fault._replace(at_s=start + fault.at_s) for start in starts for fault in self.faults)

        return instead(cluster_scenario, "draw_plan", plan)


def full_disks() -> Plant:
    """The only fault of an application's processes is a full disk."""
    return instead(surroundings, "_FAULT_KINDS", ("full",))


POWER_CUTS = NodeFault("power")
KILLS = NodeFault("kill")
LAGGING_VOTER = Repeated(
    6, (Fault(0, Kind.ISOLATE, "controller-1", 4), Fault(3.9, Kind.KILL, Role.ACTIVE, 1))
)
"""A controller returns without the latest records, just as the others need a new leader."""
KILLED_LEADERS = Repeated(3, (Fault(0, Kind.KILL, Role.LEADER, 0.5),))
KILLED_COORDINATORS = Repeated(3, (Fault(0, Kind.KILL, Role.COORDINATOR, 0.5),))
