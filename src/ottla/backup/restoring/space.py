"""Checks that there is enough disk space before a restore changes anything."""

from collections.abc import Sequence
from contextlib import aclosing
from pathlib import PurePosixPath

from ottla.backup.errors import BackupError
from ottla.backup.repository.repository import Repository
from ottla.backup.restoring.batch_loader import plan, plan_reading
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import NodeToRestore
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.protocol.disk_reserve import writable_bytes


async def check_space(repository: Repository, cluster: NewCluster, stages: Sequence[StagedLogs]) -> None:
    """Raise BackupError if the nodes' missing batches won't fit on their disks. May raise OSError."""
    nodes = [stage.node for stage in stages]
    # If the whole series fits for every node, there is no need to read the manifests.
    if max(map(_free_bytes, nodes)) < cluster.manifest.series_bytes * len(nodes):
        require_space(nodes, sum([await _missing_bytes(repository, cluster, stage) for stage in stages]))


def require_space(nodes: Sequence[NodeToRestore], size: int) -> None:
    """Raise BackupError unless `size` bytes are free for `nodes`, which share their disks.

    May raise OSError.
    """
    if size > (free_bytes := max(map(_free_bytes, nodes))):
        directories = ", ".join(log_dir for node in nodes for log_dir in node.config.log_dirs)
        raise BackupError(
            f"The restore needs at least {size:,} bytes in {directories}, but only {free_bytes:,} are free. "
            "Free up space, or use larger disks. Nothing was changed."
        )


def _free_bytes(node: NodeToRestore) -> int:
    """Return the total free space for a node's log directories, even if they don't exist yet."""
    total = 0
    for log_dir in map(PurePosixPath, node.config.log_dirs):
        existing = next(filter(node.disk.exists, map(str, (log_dir, *log_dir.parents))), "/")
        total += writable_bytes(*node.disk.usage(existing))
    return total


async def _missing_bytes(repository: Repository, cluster: NewCluster, stage: StagedLogs) -> int:
    """Return the total size of the chunks that the node still has to load."""
    manifest = cluster.manifest
    numbers, starts, _ = plan_reading(manifest, await plan(repository, cluster, stage))

    size = 0
    async with aclosing(repository.read(manifest.series, numbers, {})) as steps:
        async for step, _ in steps:
            size += sum(
                chunk.size
                for chunk in step.chunks
                if chunk.end_offset > starts.get(chunk.copy_id, chunk.end_offset)
            )
    return size
