"""Simulates a cluster whose disks hang or fill up, in addition to all other faults."""

from ottla.sim.cluster.plan import Fault, Kind, draw_disk_faults
from tests.sim.scenarios.cluster.scenario import ClusterRun

_SMALL_VOLUME_BYTES = 2**30
"""Brokers measure such a volume every second, so they notice a short fault."""


class BadDisksRun(ClusterRun):
    """Adds hanging and full disks to the faults of the usual scenario."""

    def _draw_faults(self) -> tuple[Fault, ...]:
        usual = super()._draw_faults()
        added = draw_disk_faults(self._world.random, list(self._world.machines), self._options.seconds)
        for fault in added:
            if fault.kind is Kind.FULL:
                self._world.machines[str(fault.target)].disk.usable_bytes_max = _SMALL_VOLUME_BYTES
        return tuple(sorted([*usual, *added], key=lambda fault: fault.at_s))
