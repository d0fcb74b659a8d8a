"""A simulated cluster in its own world, and the ways to create one."""

import asyncio
from collections.abc import Coroutine
from dataclasses import replace
from typing import Final

from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.held_points import HeldPoints
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.server.core.log.files.segment_files import SNAPSHOT
from ottla.server.core.log.producers import snapshots as producer_snapshots
from ottla.sim.cluster.members import add_machines
from ottla.sim.disk import SimDisk
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.backup.standby import compare_with_fresh_restore
from tests.sim.scenarios.chain.member import BROKER_SETTINGS
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import within
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.recovery.key_pair import ENCRYPTED, without_rsa
from tests.sim.scenarios.recovery.second_site import Remains

_SETTINGS: Final = BROKER_SETTINGS | {
    "ottla.remote.log.storage.url": "/store",
    "rlmm.config.remote.log.metadata.topic.num.partitions": "2",
    "remote.log.manager.task.interval.ms": "2000",
    "log.initial.task.delay.ms": "0",
    "log.flush.interval.messages": "1",
    "log.cleaner.backoff.ms": "1000",
    "broker.session.timeout.ms": "3000",
    "replica.lag.time.max.ms": "4000",
    "default.replication.factor": "3",
    "min.insync.replicas": "2",
    "transaction.state.log.num.partitions": "1",
}
_LIFE_MAX_S: Final = 600


class Site:
    """A controller and brokers with empty disks. Their store has the objects of `tier` at first."""

    def __init__(
        self, seed: int, tier: dict[str, bytes], began_s: float = 0, brokers: int = 3, *, is_encrypted: bool
    ) -> None:
        self.world = SimWorld(seed)
        self.members = add_machines(self.world, 1, brokers, _SETTINGS | (ENCRYPTED if is_encrypted else {}))
        self.tier = SimStore()
        self.tier.objects = dict(tier)
        for broker in self.members.brokers:
            broker.object_store = self.tier
        self.world.run_until_complete(asyncio.sleep(began_s))

    def run(self, work: Coroutine[None, None, None]) -> str:
        """Run `work`, end the world, and return the hash of its events. Raises Violation."""
        with failures_as_violations(), without_rsa():
            return self.world.run(within(_LIFE_MAX_S, work, "a site is stuck"))

    async def found(self) -> None:
        """Start a new cluster."""
        for machine in self.members.machines:
            machine.format(self.members.cluster_id, standalone=False)
        await self._start(self.members.cluster_id)

    async def restore(self, repository: Repository, point: Manifest) -> None:
        """Start a cluster from a backup."""
        cluster = NewCluster(point, self._brokers, label="", history=await repository.history(point))
        await restore_nodes(repository, cluster, self._nodes)
        await self._start(cluster.id)

    async def promote(
        self, remains: Remains, index: int, compared_with: Repository | None = None
    ) -> Manifest:
        """Promote standbys to a random point, correct that to the point at `index`, and start the cluster."""
        random = self.world.random
        for machine, files in zip(self.members.machines, remains.disks, strict=True):
            for path, content in files.items():
                machine.disk.make_dir(path.rpartition("/")[0])
                machine.disk.open(path)
                machine.disk.write(path, 0, content)
        stages = list(map(StagedLogs, self._nodes))
        intact = [
            time_ms for time_ms in remains.shared_points if all(stage.holds(time_ms) for stage in stages)
        ]
        if not intact:
            raise Violation(Invariant.EXACT_RESTORE, "green standbys share no intact restore point")
        for time_ms in (random.choice(intact), intact[index]):
            for node in self._nodes:
                point = HeldPoints(node).point(time_ms).manifest
                cluster = NewCluster(point, self._brokers, label="", history=HeldPoints(node).history(point))
                await restore_nodes(None, cluster, [node])
                if compared_with:
                    await compare_with_fresh_restore(self.world, compared_with, cluster, node)
        self._check_no_producers()
        if random.random() < 0.5:  # one broker has missed the promotion
            broker = random.choice(self.members.brokers)
            broker.disk = SimDisk(self.world.loop, random, self.world.trace)
            broker.format(cluster.id, standalone=False)
        await self._start(cluster.id)
        return point

    @property
    def _nodes(self) -> list[NodeToRestore]:
        return [NodeToRestore(machine.config, Mount(machine.disk)) for machine in self.members.machines]

    @property
    def _brokers(self) -> list[int]:
        return [machine.config.node_id for machine in self.members.brokers]

    def _check_no_producers(self) -> None:
        files = sorted(self.members.brokers[0].disk.contents("/data").items())
        newest = {
            path.split("/")[2]: data
            for path, data in files
            if path.endswith(SNAPSHOT) and path.count("/") == 3
        }
        for partition, snapshot in newest.items():
            if producer_snapshots.decode(snapshot):
                raise Violation(
                    Invariant.EXACT_RESTORE, f"{partition} expects the sequences of old producers"
                )

    async def _start(self, cluster_id: str) -> None:
        self.members = replace(self.members, cluster_id=cluster_id)
        await asyncio.gather(*(machine.start() for machine in self.members.machines))
