"""Records every node's roles over time, so that they can be drawn as a timeline."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.server.core.raft.roles.leader import Leader
from ottla.sim.checkers.whole_node import broker_of
from ottla.sim.cluster.plan import Fault
from ottla.sim.cluster.roles import ORDERS
from ottla.sim.machine import SimMachine


class InjectedFault(NamedTuple):
    """A fault, the host it was injected into, and when."""

    fault: Fault
    host: str
    began_s: float


@dataclass(slots=True)
class Span:
    """A period during which one aspect of a node's state stayed the same."""

    what: str
    began_s: float
    ended_s: float


@dataclass(slots=True)
class Timeline:
    """Regular samples of every node's state and of the producers' progress."""

    lanes: dict[str, dict[str, list[Span]]] = field(default_factory=dict)
    """The spans, keyed by host and then by role."""
    acknowledged: list[tuple[float, int]] = field(default_factory=list)
    """A (time, number of acknowledged records) pair for each sample."""
    injected: list[InjectedFault] = field(default_factory=list)

    def sample(self, now_s: float, machines: Sequence[SimMachine], acknowledged: int) -> None:
        self.acknowledged.append((now_s, acknowledged))
        for machine in machines:
            lane = self.lanes.setdefault(machine.host, {})
            for role, what in _state(machine).items():
                spans = lane.setdefault(role, [])
                if spans and spans[-1].what == what:
                    spans[-1].ended_s = now_s
                else:
                    spans.append(Span(what, now_s, now_s))


def _state(machine: SimMachine) -> dict[str, str]:
    """Return the node's state in each role, omitting roles that it can't have."""
    node = machine.node
    if node is None or node.replica is None:
        return {"life": "down"}

    core = node.replica.driver.core
    states = {"life": "up", "quorum": f"epoch {core.epoch}" if isinstance(core.replica.state, Leader) else ""}
    if node.services is not None and node.services.broker is not None:
        for partition in broker_of(node).partitions:
            if partition.topic_partition.topic == ORDERS:
                led = partition.leader is not None
                states[str(partition.topic_partition)] = f"epoch {partition.replica.epoch}" if led else ""
    return states
