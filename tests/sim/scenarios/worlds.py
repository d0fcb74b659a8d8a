"""The kinds of simulation, and how to run and replay one."""

from dataclasses import dataclass, replace
from typing import Final

from ottla.sim.cluster.plan import Fault
from ottla.sim.cluster.timeline import Timeline
from ottla.sim.invariants import Violation
from tests.sim.scenarios.backup.scenario import BackupRun
from tests.sim.scenarios.chain.scenarios import ClusterChainRun, NodeChainRun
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
from tests.sim.scenarios.streams.scenario import StreamsRun
from tests.sim.scenarios.streams.surroundings import SurroundingsRun
from tests.sim.scenarios.tiering.scenario import TieredLostDiskRun, TieredRun

NODE: Final = "node"
"""One node that is controller and broker."""
CLUSTER: Final = "cluster"
"""Three controllers and three brokers."""
DISKS: Final = "disks"
"""A cluster in which the last replica in sync loses its disk or its power."""
TIERS: Final = "tiers"
"""CLUSTER with tiered topics, a store that fails, and moves between log directories."""
TIERED_DISKS: Final = "tiered-disks"
"""TIERS with the faults of DISKS."""
POWER: Final = "power"
"""A durable cluster whose nodes all lose power at once."""
GROWTH: Final = "growth"
"""A cluster whose brokers are decommissioned and rebalanced, by commands that are killed."""
TRANSACTIONS: Final = "transactions"
"""Three controllers and three brokers with transactional clients only."""
SECURITY: Final = "security"
"""A cluster with authentication. A user loses its ACLs, its sessions expire, and it exceeds its quota."""
STREAMS: Final = "streams"
"""A cluster with a stateful Streams application, whose processes are replaced while it runs."""
SURROUNDINGS: Final = "surroundings"
"""One node, and an application whose topics are destroyed, and whose state is copied, damaged or full."""
SHARES: Final = "shares"
"""A cluster with a share group, whose workers are replaced while they have records."""
CONNECT: Final = "connect"
"""A cluster with three Connect workers, whose connectors are changed while they copy rows."""
NODE_CHAIN: Final = "node-chain"
"""One node, and a group that copies records from topic to topic in transactions while its members fail."""
CLUSTER_CHAIN: Final = "cluster-chain"
"""The group of NODE_CHAIN, with three controllers and three brokers."""
BACKUP: Final = "backup"
"""CLUSTER_CHAIN with a backup. The chain then continues from each restore point."""
RECOVERY: Final = "recovery"
"""A chain on tiered topics, with a backup, a mirror and standbys. Its site is lost twice in a row."""
PROGRAM: Final = "program"
"""One node, and a random program of a client that is interrupted at each `await`."""
REQUESTS: Final = "requests"
"""One node, a reader that waits or crashes, and an operator who sends each request at any moment."""
SERVICE: Final = "service"
"""One node, and a consumer, a Streams application or a sink whose dependency fails, wholly or in part."""
PIPELINE: Final = "pipeline"
"""One node, and two services in a row whose topics get partitions, and whose group gets members."""
WORLDS: Final = (
    NODE,
    CLUSTER,
    DISKS,
    POWER,
    GROWTH,
    TRANSACTIONS,
    SECURITY,
    STREAMS,
    SURROUNDINGS,
    SHARES,
    CONNECT,
    NODE_CHAIN,
    CLUSTER_CHAIN,
    BACKUP,
    RECOVERY,
    REQUESTS,
    PROGRAM,
    SERVICE,
    PIPELINE,
    TIERS,
    TIERED_DISKS,
)
_SECONDS: Final = dict.fromkeys(WORLDS, 25.0) | {
    NODE: 15.0,
    SURROUNDINGS: 15.0,
    TIERS: 15.0,
    RECOVERY: 20.0,
    REQUESTS: 900.0,
    PROGRAM: 600.0,
    SERVICE: 900.0,
    PIPELINE: 400.0,
}
_NODES: Final[
    dict[str, type[NodeRun | ProgramRun | ServiceRun | PipelineRun | SurroundingsRun | RecoveryRun]]
] = {
    NODE: NodeRun,
    NODE_CHAIN: NodeChainRun,
    REQUESTS: RequestsRun,
    PROGRAM: ProgramRun,
    SERVICE: ServiceRun,
    PIPELINE: PipelineRun,
    RECOVERY: RecoveryRun,
    SURROUNDINGS: SurroundingsRun,
}
_CLUSTERS: Final = {
    CLUSTER: ClusterRun,
    POWER: PowerCutRun,
    GROWTH: GrowthRun,
    DISKS: LostDiskRun,
    TRANSACTIONS: TransactionalRun,
    SECURITY: SecuredRun,
    STREAMS: StreamsRun,
    SHARES: ShareRun,
    CONNECT: ConnectRun,
    CLUSTER_CHAIN: ClusterChainRun,
    BACKUP: BackupRun,
    TIERS: TieredRun,
    TIERED_DISKS: TieredLostDiskRun,
}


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
        object.__setattr__(self, "seconds", self.seconds or _SECONDS[self.world])

    def outcome(self, timeline: Timeline | None = None) -> Outcome:
        """Run the simulation. Raises Violation."""
        if self.world in _NODES:
            return _NODES[self.world](self.seed, Options(seconds=self.seconds)).run()
        return self._cluster_run(timeline).run()

    def plan(self) -> dict[int, Fault]:
        """Return the planned faults by number. The faults of a single node are not planned ahead."""
        return {} if self.world in _NODES else self._cluster_run().plan

    def violation(self) -> Violation | None:
        """Run the simulation and return its violation, or None."""
        try:
            self.outcome()
        except Violation as violation:
            return violation
        return None

    def _cluster_run(self, timeline: Timeline | None = None) -> ClusterRun:
        return _CLUSTERS[self.world](self.seed, ClusterOptions(self.seconds, self.without, timeline=timeline))

    def leaving_out(self, faults: frozenset[int]) -> "Run":
        return replace(self, without=self.without | faults)

    @property
    def replay(self) -> str:
        """Command that repeats the simulation."""
        without = f" --without {','.join(map(str, sorted(self.without)))}" if self.without else ""
        return f"make simulate ARGS='--{self.world} {self.seed} --seconds {self.seconds:g}{without}'"
