"""The faults of a cluster simulation, drawn from the seed before it begins.

Single faults can be left out without changing the others. `minimise.py` uses this to find the faults that
cause a violation.
"""

from collections.abc import Sequence
from enum import Enum
from random import Random
from typing import NamedTuple

from ottla.sim.cluster.roles import Role


class Kind(Enum):
    """A kind of fault. The value is its text in the printed plan."""

    KILL = "kill"
    """Kill the process. The disk keeps all writes."""
    POWER = "cut the power of"
    """Lose unsynced writes, and leave the peers' connections open."""
    DISK = "break the disk of"
    """Make all writes and syncs fail. The node stops, and is restarted when the disk works again."""
    WIPE = "put an empty disk into"
    """Remove all data. The node restarts with its old id."""
    RESTART = "restart"
    """Stop the node with a controlled shutdown, and start it again."""
    FREEZE = "freeze"
    """Suspend the process, like SIGSTOP, and resume it later."""
    ISOLATE = "isolate"
    """Cut the network in both directions. Data in flight arrives when it is restored."""
    MUTE = "mute"
    """Cut the network from the node to all others."""
    DEAFEN = "deafen"
    """Cut the network from all others to the node."""
    SPLIT = "cut the controllers off from"
    """Cut the network between a broker and all controllers."""
    BREAK = "break connections of"
    """Reset half of the connections, at the start and at the end of the fault."""
    SLOW = "slow the disk of"
    """Make syncs 200 times slower."""
    CLOCK = "turn the clock of"
    """Change the wall clock by up to an hour."""
    ROT = "let a bit rot on"
    """Flip a bit of a committed batch.

    Later an operator removes the replica, and the broker copies it again.
    """
    DELETE = "delete records of"
    """Send DeleteRecords for a part of the first partition."""
    EXPIRE = "shorten the retention of"
    """Set a very low `retention.bytes` for a while."""
    HANG = "hang the disk of"
    """Hold all syncs and other background work."""
    FULL = "fill the disk of"
    """Leave less free space than a broker's reserve. DISK also fills the last byte."""


_GENERAL_KINDS = [kind for kind in Kind if kind not in (Kind.HANG, Kind.FULL)]
"""The others must last long to have an effect, so `draw_disk_faults` draws them."""


class Fault(NamedTuple):
    """A planned fault. `target` is a host, or the role of the node to choose when the fault begins."""

    at_s: float
    kind: Kind
    target: str | Role
    lasts_s: float

    def __str__(self) -> str:
        target = self.target.value if isinstance(self.target, Role) else self.target
        return f"{self.at_s:6.2f} s  {self.kind.value} {target}, for {self.lasts_s:.2f} s"


def draw_plan(
    random: Random, controllers: Sequence[str], brokers: Sequence[str], *, flushes: bool, seconds: float
) -> tuple[Fault, ...]:
    """Draw the plan. Each seed has its own kinds, frequency and duration of faults (swarm testing).

    These faults may hit all brokers at once. So WIPE is not drawn, and brokers that do not flush before they
    acknowledge never lose power: as with Apache Kafka, all replicas could lose the same record.
    `lost_disk_scenario.py` draws both faults, for one broker at a time.
    """
    kinds = [kind for kind in _GENERAL_KINDS if random.random() < 0.5 and kind is not Kind.WIPE] or [
        Kind.KILL
    ]
    every_s = random.choice([1.0, 3.0, 6.0])
    lasts_s = random.choice([0.3, 2.0, 8.0])
    faults = []
    at_s = random.expovariate(1 / every_s)
    while at_s < seconds:
        kind = random.choice(kinds)
        target = random.choice(_victims(kind, controllers, brokers, flushes))
        longest_s = max(0.1, seconds - at_s)
        faults.append(Fault(at_s, kind, target, min(longest_s, random.expovariate(1 / lasts_s))))
        at_s += random.expovariate(1 / every_s)
    return tuple(faults)


def draw_disk_faults(random: Random, hosts: Sequence[str], seconds: float) -> list[Fault]:
    """Draw hanging and full disks. Several may begin at about the same time, as with shared storage."""
    faults = []
    for kind, share in ((Kind.HANG, 0.3), (Kind.FULL, 0.7)):
        if random.random() < 0.5:
            at_s = random.uniform(0, seconds / 2)
            faults += [
                Fault(at_s + random.random(), kind, host, random.uniform(0.1, 0.45) * seconds)
                for host in hosts
                if random.random() < share
            ]
    return faults


def _victims(
    kind: Kind, controllers: Sequence[str], brokers: Sequence[str], flushes: bool
) -> Sequence[str | Role]:
    if kind in (Kind.SPLIT, Kind.ROT):
        return brokers
    if kind in (Kind.DELETE, Kind.EXPIRE):
        return [Role.LEADER]
    spared = kind is Kind.POWER and not flushes
    able: list[str | Role] = [*brokers, Role.LEADER, Role.COORDINATOR, Role.TRANSACTIONS]
    return [*controllers, Role.ACTIVE, Role.ACTIVE, *([] if spared else able)]
