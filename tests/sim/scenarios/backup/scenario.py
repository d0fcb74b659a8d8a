"""Runs a chain on a failing cluster with a backup, then restores each restore point into a new cluster."""

import asyncio

from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import last_manifests, restore_points
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.client.core.admin.features import FeatureUpgradeType, update_features
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.members import add_machines
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.backup.follower import FollowingBackup
from tests.sim.scenarios.backup.standby import promote_standby
from tests.sim.scenarios.chain.levels import LevelReader
from tests.sim.scenarios.chain.member import BROKER_SETTINGS, CopyingMember
from tests.sim.scenarios.chain.scenarios import ClusterChainRun
from tests.sim.scenarios.cluster.scenario import Client
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import within
from tests.sim.scenarios.object_store import SimStore
from tests.sim.scenarios.outcome import Outcome

_CONTINUE_WITHIN_S = 40.0
_SETTLE_S = 3.0


class BackupRun(ClusterChainRun):
    """With even seeds, transactions share their epoch, as those of librdkafka do."""

    async def _create(self) -> list[TopicPartition]:
        if self._world.seed % 2 == 0:
            admin = self._members.connect("admin")
            lowering = update_features({"transaction.version": 1}, FeatureUpgradeType.SAFE_DOWNGRADE)
            while any((await admin.call(lowering)).values()):
                await asyncio.sleep(0.1)
            await admin.close()
        return await super()._create()

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        self._store = SimStore()
        self._backup = FollowingBackup(self._members, self._store, self._world.random)
        return [*super()._writers(partitions), self._backup]

    async def _restart_all(self) -> None:
        """List the restore points instead, because the cluster is about to be lost."""
        self._repository = await Repository.open(self._store, None)
        lasts = [last async for last in last_manifests(self._repository)]
        self._points = [manifest async for manifest in restore_points(self._repository, lasts)]
        if lost := self._backup.reported_points - {(point.series, point.number) for point in self._points}:
            raise Violation(Invariant.DATA_INTEGRITY, f"the restore point {min(lost)} is missing")

    def _operations(self) -> int:
        return len(self._points)

    def run(self) -> Outcome:
        outcome = super().run()
        for manifest in self._points:
            world = SimWorld(self._world.seed)
            with failures_as_violations():
                world.run(
                    within(
                        _CONTINUE_WITHIN_S, self._continue_at(manifest, world), "a restored chain is stuck"
                    )
                )
        return outcome

    async def _continue_at(self, manifest: Manifest, world: SimWorld) -> None:
        """Promote a standby, let the chain continue, and check each level. Most clusters are small."""
        size = (3, world.random.randint(2, 4)) if manifest is self._points[0] else (1, 1)
        members = add_machines(world, *size, BROKER_SETTINGS)
        cluster = NewCluster(manifest, [machine.config.node_id for machine in members.brokers], label="")
        for machine in members.machines:
            node = NodeToRestore(machine.config, Mount(machine.disk))
            await promote_standby(world, self._store, cluster, node, machine.disk)
        await asyncio.gather(*(machine.start() for machine in members.machines))
        reader = LevelReader(members.settings("reader"))
        await reader.start()
        await reader.read_to_ends()
        await asyncio.sleep(_SETTLE_S)  # replicas join the ISR, and the sessions of the old members expire
        member = CopyingMember("heir", "a", members.settings("heir"), world)
        member.has_faulty_handler = False
        while not reader.has_equal_levels:
            await reader.read()
        await asyncio.sleep(_SETTLE_S)  # time to write duplicates
        await member.stop()
        await reader.finish(key_count=0)
