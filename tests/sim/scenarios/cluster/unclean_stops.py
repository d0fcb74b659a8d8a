"""Allows only those unclean shutdowns that must not lose any acknowledged record (KIP-966)."""

import asyncio
from typing import Final

from ottla.server.core.controller.leadership.partition_search import has_partition_where
from ottla.sim.cluster.isr_checker import newest_image
from ottla.sim.cluster.members import Members
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.machine import SimMachine

_UNCLEAN: Final = (Kind.KILL, Kind.POWER, Kind.DISK, Kind.WIPE)
_CHECK_INTERVAL_S: Final = 0.05


class UncleanStops:
    """Allows an unclean shutdown of a broker only if no other broker is still recovering from its own.

    With `min.insync.replicas=2`, two members of the ISR or the ELR have each committed record. One of them
    may lose everything. The other must not even be killed: the controller would remove it from the ELR, and
    then elect the last known leader, as Apache Kafka does.
    """

    def __init__(self, members: Members) -> None:
        self._members = members
        self._recovering: dict[int, int] = {}
        """Broker epoch at the unclean shutdown, by broker id."""
        self.stopping = False

    def admit(self, fault: Fault, machine: SimMachine) -> bool:
        """Return whether the fault may begin now. If so, the caller must inject it."""
        if fault.kind not in _UNCLEAN or machine in self._members.controllers:
            return True
        broker_id = machine.config.node_id
        broker = machine.running.broker
        if self._recovering.keys() - {broker_id}:
            return False
        assert broker is not None, "faults skip nodes that are down or starting"
        self._recovering[broker_id] = broker.lifecycle.epoch
        return True

    async def run(self) -> None:
        """Watch for brokers that have returned to their ISRs, until `stopping` is set."""
        while not self.stopping:
            for broker_id, epoch in list(self._recovering.items()):
                if self._has_recovered(broker_id, epoch):
                    del self._recovering[broker_id]
            await asyncio.sleep(_CHECK_INTERVAL_S)

    def _has_recovered(self, broker_id: int, old_epoch: int) -> bool:
        image = newest_image(self._members.controllers)
        broker = None if image is None else image.brokers.get(broker_id)
        if image is None or broker is None or broker.epoch <= old_epoch:
            return False
        return not has_partition_where(
            image, lambda state: broker_id in state.replicas and broker_id not in state.isr
        )
