"""Copies a restore point from a running standby, so that a recovery drill can promote the copy.

The standby is neither modified nor locked, which is safe because its checkpoint only covers batches that no
longer change. A promotion treats the copy like a standby that was killed, and detects any segment that was
deleted during the copy.

Hard links would be faster, but they aren't safe, because promotions and brokers truncate segments in place.
"""

import asyncio
import shutil
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.restoring.held_points import POINTS
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.node import STAGING, NodeToRestore
from ottla.backup.restoring.nodes import claim
from ottla.backup.restoring.staged_logs import StagedLogs
from ottla.host.system_calls import full_sync
from ottla.server.core.log.files.checkpoints import PARTITION_METADATA
from ottla.server.core.log.files.segment_files import SEGMENT_SUFFIXES, SNAPSHOT, file_name
from ottla.server.core.log.leader_epochs import FILE_NAME as EPOCHS_FILE


async def copy_standby(
    cluster: NewCluster, standby: NodeToRestore, node: NodeToRestore, progress: ProgressCallback = no_progress
) -> None:
    """Copy the cluster's restore point from `standby` to `node`. Raises BackupError or OSError."""
    source = StagedLogs(standby)
    logs = source.logs_of(cluster)
    point = source.held.point(cluster.manifest.point_ms)

    target = StagedLogs(node)
    claim(target)
    for directory in node.directories:
        node.disk.remove_tree(f"{directory}/{STAGING}")

    for count, (partition, staged) in enumerate(logs.items(), 1):
        if staged.log_dir is not None:
            # Skip segments that only older restore points need, since the standby may delete them.
            staged.start_offset = min(cluster.manifest.copy_of(partition).start_offset, staged.end_offset)
            first = max((base for base in staged.segments if base <= staged.start_offset), default=0)
            staged.segments = {base: size for base, size in staged.segments.items() if base >= first}

            directory = target.directory(staged)
            node.disk.make_dir(directory)
            files = (
                file_name(base, suffix)
                for base in staged.segments
                for suffix in (*SEGMENT_SUFFIXES, SNAPSHOT)
            )
            for name in (PARTITION_METADATA, EPOCHS_FILE, *files):
                await asyncio.to_thread(
                    _copy_file, Path(source.directory(staged), name), Path(directory, name)
                )
            node.disk.sync_dir(directory)
        progress(count, len(logs))

    node.disk.make_dir(f"{node.state_directory}/{POINTS}")
    target.held.save(replace(source.checkpoint, logs={log.id: log for log in logs.values()}, is_clean=False))
    target.held.add(point, cluster.history)


def _copy_file(source: Path, target: Path) -> None:
    """Copy a file durably, if it exists."""
    with suppress(FileNotFoundError):
        shutil.copyfile(source, target)
        with target.open("rb") as file:
            full_sync(file.fileno())
