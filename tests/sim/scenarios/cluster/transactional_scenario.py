"""Simulation of a cluster with transactional clients only, whose brokers die while followers are behind."""

from itertools import permutations
from typing import Final

from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.plan import Fault, Kind
from ottla.sim.cluster.roles import Role
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun

_SLOW_LATENCY_S: Final = 0.2
_SLOW_SHARE: Final = 0.25
"""Fraction of the routes between nodes that are slow, so that followers are often behind."""
_MEAN_DOWN_S: Final = 0.5
_PRODUCERS: Final = {"t0": ("a", "b"), "t1": ("c", "d"), "t2": ("e", "f"), "t3": ("g", "h")}
"""Names of the producers by transactional id."""


class TransactionalRun(ClusterRun):
    """Kills brokers that have just responded, to show whether they waited for their followers."""

    _mean_pause_s = 2.0
    """Time between two faults."""

    def _draw_faults(self) -> tuple[Fault, ...]:
        network = self._world.network
        random = self._world.random
        hosts = [machine.host for machine in self._members.machines]
        network.slow_routes = {
            route: _SLOW_LATENCY_S for route in permutations(hosts, 2) if random.random() < _SLOW_SHARE
        }
        targets: list[str | Role] = [Role.TRANSACTIONS, *(machine.host for machine in self._members.brokers)]
        faults: list[Fault] = []
        at_s = random.expovariate(1 / self._mean_pause_s)
        while at_s < self._options.seconds:
            faults.append(
                Fault(at_s, Kind.KILL, random.choice(targets), random.expovariate(1 / _MEAN_DOWN_S))
            )
            at_s += random.expovariate(1 / self._mean_pause_s)
        return tuple(faults)

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return [self._topic_churn, *(self._transfer_producers(*entry) for entry in _PRODUCERS.items())]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return [self._ledger_reader("committed")]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return []
