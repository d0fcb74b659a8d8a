"""The kinds of simulation, and how to run and replay one."""

from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from ottla.sim.cluster.plan import Fault
from ottla.sim.cluster.timeline import Timeline
from ottla.sim.invariants import Violation
from tests.sim.scenarios.backup.scenario import BackupRun
from tests.sim.scenarios.chain.scenarios import ClusterChainRun, NodeChainRun
from tests.sim.scenarios.cluster.bad_disks_scenario import BadDisksRun
from tests.sim.scenarios.cluster.growth_scenario import GrowthRun
from tests.sim.scenarios.cluster.lost_disk_scenario import LostDiskRun
from tests.sim.scenarios.cluster.power_cut_scenario import PowerCutRun
from tests.sim.scenarios.cluster.scenario import ClusterOptions, ClusterRun
from tests.sim.scenarios.cluster.secured_scenario import SecuredRun
from tests.sim.scenarios.cluster.share_scenario import ShareRun
from tests.sim.scenarios.cluster.transactional_scenario import TransactionalRun
from tests.sim.scenarios.connect.scenario import ConnectRun
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.programs.scenario import ProgramRun
from tests.sim.scenarios.recovery.scenario import RecoveryRun
from tests.sim.scenarios.scenario import NodeRun, Options
from tests.sim.scenarios.services.pipeline import PipelineRun
from tests.sim.scenarios.services.requests import RequestsRun
from tests.sim.scenarios.services.scenario import ServiceRun
from tests.sim.scenarios.slow_steps.scenario import SlowStepsRun
from tests.sim.scenarios.streams.downtimes import DowntimesRun
from tests.sim.scenarios.streams.scenario import StreamsRun
from tests.sim.scenarios.streams.surroundings import SurroundingsRun
from tests.sim.scenarios.tiering.scenario import TieredLostDiskRun, TieredRun

NODE: Final = "node"
CLUSTER: Final = "cluster"
DISKS: Final = "disks"
TIERS: Final = "tiers"
TIERED_DISKS: Final = "tiered-disks"
SLOW_STEPS: Final = "slow-steps"
POWER: Final = "power"
GROWTH: Final = "growth"
TRANSACTIONS: Final = "transactions"
SECURITY: Final = "security"
STREAMS: Final = "streams"
SURROUNDINGS: Final = "surroundings"
DOWNTIMES: Final = "downtimes"
SHARES: Final = "shares"
CONNECT: Final = "connect"
NODE_CHAIN: Final = "node-chain"
CLUSTER_CHAIN: Final = "cluster-chain"
BACKUP: Final = "backup"
RECOVERY: Final = "recovery"
PROGRAM: Final = "program"
REQUESTS: Final = "requests"
SERVICE: Final = "service"
PIPELINE: Final = "pipeline"


class World(NamedTuple):
    """One kind of simulation."""

    scenario: type[
        ClusterRun
        | NodeRun
        | ProgramRun
        | ServiceRun
        | PipelineRun
        | SurroundingsRun
        | DowntimesRun
        | RecoveryRun
    ]
    summary: str
    seconds: float = 25.0
    """How long faults are injected by default, in virtual seconds."""


WORLDS: Final = {
    NODE: World(NodeRun, "One node that is controller and broker.", seconds=15.0),
    CLUSTER: World(BadDisksRun, "Three controllers and three brokers, whose disks also hang or fill."),
    DISKS: World(LostDiskRun, "A cluster in which the last replica in sync loses its disk or its power."),
    TIERS: World(
        TieredRun,
        "A cluster with tiered topics, a store that fails, and moves between log directories.",
        seconds=15.0,
    ),
    TIERED_DISKS: World(TieredLostDiskRun, "`tiers` with the faults of `disks`."),
    SLOW_STEPS: World(
        SlowStepsRun,
        "A cluster with an election every second, whose brokers truncate, copy and compact in slow steps.",
        seconds=20.0,
    ),
    POWER: World(PowerCutRun, "A durable cluster whose nodes all lose power at once."),
    GROWTH: World(
        GrowthRun, "A cluster whose brokers are decommissioned and rebalanced, by commands that are killed."
    ),
    TRANSACTIONS: World(
        TransactionalRun, "Three controllers and three brokers with transactional clients only."
    ),
    SECURITY: World(
        SecuredRun, "A cluster with a user that loses its ACLs and sessions, and exceeds its quota."
    ),
    STREAMS: World(
        StreamsRun,
        "A cluster with a stateful Streams application, whose processes are replaced while it runs.",
    ),
    SURROUNDINGS: World(
        SurroundingsRun,
        "An application whose topics are destroyed, and whose state is copied, damaged or full.",
        seconds=15.0,
    ),
    DOWNTIMES: World(
        DowntimesRun,
        "An application with backlogs, days of downtime, wrong clocks and mixed producers, and its model.",
        seconds=15.0,
    ),
    SHARES: World(
        ShareRun, "A cluster with a share group, whose workers are replaced while they have records."
    ),
    CONNECT: World(
        ConnectRun, "A cluster with three Connect workers, whose connectors are changed while they copy rows."
    ),
    NODE_CHAIN: World(
        NodeChainRun,
        "One node, whose group copies records from topic to topic in transactions while its members fail.",
    ),
    CLUSTER_CHAIN: World(
        ClusterChainRun, "The group of `node-chain`, with three controllers and three brokers."
    ),
    BACKUP: World(
        BackupRun, "`cluster-chain` with a backup. The chain then continues from each restore point."
    ),
    RECOVERY: World(
        RecoveryRun,
        "A chain on tiered topics, with a backup, a mirror and standbys. Its site is lost twice in a row.",
        seconds=20.0,
    ),
    PROGRAM: World(
        ProgramRun,
        "One node, and a random program of a client that is interrupted at each `await`.",
        seconds=600.0,
    ),
    REQUESTS: World(
        RequestsRun,
        "One node, a reader that waits or crashes, and an operator who sends each request at any moment.",
        seconds=900.0,
    ),
    SERVICE: World(
        ServiceRun,
        "A consumer, a Streams application or a sink whose dependency fails, wholly or in part.",
        seconds=900.0,
    ),
    PIPELINE: World(
        PipelineRun,
        "One node, and two services in a row whose topics get partitions, and whose group gets members.",
        seconds=400.0,
    ),
}
"""Each entry is also an option of `make simulate`."""


@dataclass(frozen=True, slots=True)
class Run:
    """The parameters that determine a simulation."""

    world: str
    seed: int
    seconds: float = 0.0
    """How long faults are injected, in virtual seconds. 0 selects the default duration."""
    without: frozenset[int] = frozenset()
    """Numbers of the planned faults to leave out. Only for clusters."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "seconds", self.seconds or WORLDS[self.world].seconds)

    def outcome(self, timeline: Timeline | None = None) -> Outcome:
        """Run the simulation. Raises Violation."""
        scenario = WORLDS[self.world].scenario
        if issubclass(scenario, ClusterRun):
            return scenario(self.seed, ClusterOptions(self.seconds, self.without, timeline=timeline)).run()
        return scenario(self.seed, Options(seconds=self.seconds)).run()

    def plan(self) -> dict[int, Fault]:
        """Return the planned faults by number. The faults of a single node are not planned ahead."""
        scenario = WORLDS[self.world].scenario
        if issubclass(scenario, ClusterRun):
            return scenario(self.seed, ClusterOptions(self.seconds, self.without)).plan
        return {}

    def violation(self) -> Violation | None:
        """Run the simulation and return its violation, or None."""
        try:
            self.outcome()
        except Violation as violation:
            return violation
        return None

    def leaving_out(self, faults: frozenset[int]) -> "Run":
        return replace(self, without=self.without | faults)

    @property
    def replay(self) -> str:
        """Command that repeats the simulation."""
        without = f" --without {','.join(map(str, sorted(self.without)))}" if self.without else ""
        return f"make simulate ARGS='--{self.world} {self.seed} --seconds {self.seconds:g}{without}'"
