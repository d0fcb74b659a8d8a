"""Runs one case and checks whether the availability rules did any harm."""

from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field

from ottla.sim.world import SimWorld
from tests.sim.availability.busy_cluster import BusyCluster
from tests.sim.availability.rules import without_rules


@dataclass(frozen=True)
class Case:
    """One failure of a cluster with traffic."""

    number: int
    story: Callable[[BusyCluster], Awaitable[None]]
    """Injects the fault, and asserts the right result while the fault lasts."""
    no_harm: bool = False
    """Whether no result may be worse than in the same case without the rules."""
    is_combined: bool = False
    settings: Mapping[str, str] = field(default_factory=dict)
    volume_bytes: int | None = None
    """The size of each broker's volume."""
    acks1_losses_max: int = 0
    """How many records may be lost that were written with acks=1, one each second."""
    loses: str = ""
    """The partition that may lose records, because the fault leaves no way to keep them."""
    release: str | None = None
    """The release whose features the cluster has. Default: the latest."""
    is_slow: bool = True
    """Whether even its first seed runs only in the nightly run."""

    def __str__(self) -> str:
        return f"{self.number:02}-{self.story.__name__}{'-combined' * self.is_combined}"

    def judge(self, seed: int) -> None:
        """Raise AssertionError unless the case has its right result."""
        harm = self._run(seed)
        if self.no_harm and harm:
            with without_rules():
                added = harm - self._run(seed)
            assert not added, f"The rules have caused {added}"

    def _run(self, seed: int) -> Counter[str]:
        """Return how often each kind of harm has occurred while the fault lasted."""
        world = SimWorld(seed)
        harm: Counter[str] = Counter()

        async def live() -> None:
            cluster = BusyCluster(world, self.settings, is_combined=self.is_combined)
            for broker in cluster.brokers:
                broker.disk.capacity_bytes = self.volume_bytes
            await cluster.start(self.release)
            await self.story(cluster)
            harm.update(elections=cluster.elections, halts=cluster.halts)
            for seen in cluster.observations:
                harm.update(f"{flow} pauses" for flow in seen.paused())
                harm.update(f"{partition} is unreadable" for partition in seen.unreadable)
                harm.update(f"{host} is closed" for host in seen.closed)
            await cluster.repair()
            losses = await cluster.traffic.count_losses()
            assert losses.pop("acks1-0", 0) <= self.acks1_losses_max
            assert losses.keys() <= {self.loses}, losses

        world.run(live())
        return +harm
