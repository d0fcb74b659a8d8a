"""A cluster simulation's fault plan, which is generated from the seed before the run starts.

Any single fault can be removed without affecting the others, which is how `minimise.py` finds the faults that
cause a violation.
"""

from collections.abc import Sequence
from enum import Enum
from random import Random
from typing import NamedTuple

from ottla.sim.cluster.roles import Role


class Kind(Enum):
    """A kind of fault. Each value is the text that describes the fault in the printed plan."""

    KILL = "kill"
    """Kill the process. Everything that it wrote stays on the disk."""
    POWER = "cut the power of"
    """Cut the power, which loses unsynced writes and leaves the peers' connections open."""
    DISK = "break the disk of"
    """Make all writes and syncs fail. The node halts, and is restarted once the disk works again."""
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
    """Cut the network between a broker and all the controllers."""
    BREAK = "break connections of"
    """Reset half of the node's connections, once when the fault starts and again when it ends."""
    SLOW = "slow the disk of"
    """Make syncs 200 times slower."""
    CLOCK = "turn the clock of"
    """Skew the wall clock by up to an hour."""
    ROT = "let a bit rot on"
    """Flip a bit in a committed batch.

    Later, an operator deletes the replica and the broker replicates it again.
    """
    DELETE = "delete records of"
    """Send a DeleteRecords request for part of the first partition."""
    EXPIRE = "shorten the retention of"
    """Set a very low `retention.bytes` for a while."""
    HANG = "hang the disk of"
    """Stall all syncs and other background disk work."""
    FULL = "fill the disk of"
    """Leave less free space than the broker's reserve. Unlike DISK, this doesn't fill the disk completely."""


_GENERAL_KINDS = [kind for kind in Kind if kind not in (Kind.HANG, Kind.FULL)]
"""HANG and FULL only have an effect if they last a long time, so `draw_disk_faults` generates them
separately."""


class Fault(NamedTuple):
    """A planned fault. `target` is a host, or a role that is resolved when the fault starts."""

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
    """Generate a plan. Each seed picks its own fault kinds, frequency and duration (swarm testing).

    These faults may hit all brokers at once, so the plan never includes WIPE, and never cuts the power to
    brokers that acknowledge before flushing. Otherwise, as with Apache Kafka, every replica could lose the
    same record. `lost_disk_scenario.py` covers both of these faults, one broker at a time.
    """
    drawn = [kind for kind in _GENERAL_KINDS if random.random() < 0.5 and kind is not Kind.WIPE]
    kinds = drawn or [Kind.KILL]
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
    """Generate hanging-disk and full-disk faults. Several may start almost at once, as on shared storage."""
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
    broker_targets: list[str | Role] = [*brokers, Role.LEADER, Role.COORDINATOR, Role.TRANSACTIONS]
    return [*controllers, Role.ACTIVE, Role.ACTIVE, *([] if spared else broker_targets)]
