"""A standby that is killed at random times, and a check that promoting it matches a fresh restore."""

import asyncio
from contextlib import suppress
from functools import partial

from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.nodes import restore_nodes
from ottla.backup.restoring.standby import Standby
from ottla.host.ports import Disk, StoreUnavailable
from ottla.protocol.records.batch import batches
from ottla.server.core.log.files.checkpoints import HIGH_WATERMARKS, LOG_STARTS
from ottla.server.node.configuration.node_config import NodeConfig
from ottla.sim.disk import SimDisk
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.mount import Mount
from ottla.sim.world import SimWorld
from tests.sim.scenarios.object_store import SimStore

_PROCESSES = 4
_LIFE_MAX_S = 0.6


async def promote_standby(
    world: SimWorld, store: SimStore, cluster: NewCluster, node: NodeToRestore, disk: SimDisk
) -> None:
    """Let a standby on `disk` follow the growing store, promote it, and compare it with a fresh restore.

    The standby may get beyond the restore point, as before a promotion to an earlier moment.
    """
    random = world.random
    objects = list(store.objects.items())
    for count in sorted(random.randint(1, len(objects)) for _ in range(_PROCESSES)):
        seen = SimStore()
        seen.objects = dict(objects[:count])
        seen.faults = random
        standby = Standby(
            partial(Repository.open, seen, None), [node._replace(disk=Mount(disk))], cluster.brokers
        )
        with suppress(StoreUnavailable, TimeoutError):
            await asyncio.wait_for(standby.catch_up(), random.uniform(0, _LIFE_MAX_S))
        if random.random() < 0.5:
            await standby.close()
        random.choice([disk.kill, disk.cut_power])()
    repository = await Repository.open(store, None)
    await restore_nodes(repository, cluster, [node._replace(disk=Mount(disk))])
    await compare_with_fresh_restore(world, repository, cluster, node._replace(disk=Mount(disk)))


async def compare_with_fresh_restore(
    world: SimWorld, repository: Repository, cluster: NewCluster, node: NodeToRestore
) -> None:
    """Raise Violation unless a promoted node has what a restore into empty directories gives it."""
    fresh = Mount(SimDisk(world.loop, world.random, world.trace))
    await restore_nodes(repository, cluster, [node._replace(disk=fresh)])
    promoted = _contents(node.disk, node.config, cluster.manifest)
    for name, expected in _contents(fresh, node.config, cluster.manifest).items():
        if promoted.get(name) != expected:
            raise Violation(Invariant.DATA_INTEGRITY, f"a promoted standby differs from a restore in {name}")


def _contents(disk: Disk, config: NodeConfig, manifest: Manifest) -> dict[str, object]:
    """Return the starts and ends of all logs, and the batches from each start on."""
    [log_dir] = config.log_dirs
    names = disk.list(log_dir)
    contents: dict[str, object] = {
        name: sorted(disk.read_all(f"{log_dir}/{name}").splitlines())
        for name in (LOG_STARTS, HIGH_WATERMARKS)
        if name in names
    }
    for partition, copy in manifest.copies():
        if str(partition) in names:
            files = [name for name in disk.list(f"{log_dir}/{partition}") if name.endswith(".log")]
            data = b"".join(disk.read_all(f"{log_dir}/{partition}/{name}") for name in files)
            contents[str(partition)] = [
                data[position : position + header.size]
                for position, header in batches(data)
                if header.last_offset >= copy.start_offset
            ]
    return contents
