"""Copies the logs of a running standby, so that a drill can promote the copy.

The standby is only read, and is not locked. Its checkpoint is read first, and covers only batches that no
longer change. A restore treats the copy like a standby that was killed.

Hard links would be faster, but are not safe: a restore and a broker truncate segments in place.
"""

import asyncio
import os
import shutil
from contextlib import suppress
from pathlib import Path

import msgspec
from msgspec.structs import replace

from ottla.backup.errors import BackupError
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.backup.restoring.nodes import NodeToRestore, claim
from ottla.backup.restoring.staged_logs import CHECKPOINT, read_checkpoint, series_folder
from ottla.host.system_calls import full_sync
from ottla.server.core.log.checkpoints import PARTITION_METADATA
from ottla.server.core.log.leader_epochs import FILE_NAME as EPOCHS_FILE
from ottla.server.core.log.segment_files import LOG, SEGMENT_SUFFIXES, SNAPSHOT, file_name, offset_of
from ottla.server.node.configuration.node_config import NodeConfig


class StandbyCopy:
    """The copy of one node of a standby into the directories of `node`."""

    def __init__(self, cluster: NewCluster, standby: NodeConfig, node: NodeToRestore) -> None:
        """Check that the standby has the series of the restore point. Raises BackupError and OSError."""
        self._node = node
        self._folder = series_folder(cluster.manifest)
        self._copy_ids = {copy.id for copy in cluster.copies_of(node.config.node_id).values()}
        if shared := {*map(os.path.realpath, standby.log_dirs)} & {*map(os.path.realpath, node.directories)}:
            raise BackupError(f"{min(shared)} belongs to the standby. Give the drill its own directories.")
        found = read_checkpoint(node.disk, f"{standby.log_dirs[0]}/{self._folder}/{CHECKPOINT}")
        self._checkpoint = (
            found if found and found.series_began_ms == cluster.manifest.series_began_ms else None
        )
        if self._copy_ids and self._checkpoint is None:
            raise BackupError(
                f"{standby.log_dirs[0]} has no standby with the full copy of this restore point. Check the "
                "path, wait until the standby has caught up, or choose another point with --at."
            )

    async def run(self, progress: ProgressCallback = no_progress) -> None:
        """Copy the logs, unless an interrupted drill has copied them all. Raises OSError."""
        disk = self._node.disk
        log_dirs = self._node.config.log_dirs
        path = f"{log_dirs[0]}/{self._folder}/{CHECKPOINT}"
        if self._checkpoint is None or disk.exists(path):
            return
        claim([self._node])
        for log_dir in log_dirs:
            disk.remove_tree(f"{log_dir}/{self._folder}")
            disk.make_dir(f"{log_dir}/{self._folder}")
        logs = {copy_id: log for copy_id, log in self._checkpoint.logs.items() if copy_id in self._copy_ids}
        filled = [(copy_id, log) for copy_id, log in logs.items() if log is not None]
        for index, (copy_id, log) in enumerate(filled):
            log_dir = log_dirs[index % len(log_dirs)]
            target = Path(log_dir, self._folder, str(copy_id))
            disk.make_dir(str(target))
            await copy_log(Path(log.log_dir, self._folder, str(copy_id)), target, log.end_offset)
            disk.sync_dir(str(target))
            logs[copy_id] = replace(log, log_dir=log_dir)
            progress(index + 1, len(filled))
        disk.replace(path, msgspec.json.encode(replace(self._checkpoint, logs=logs, is_clean=False)))


async def copy_log(source: Path, target: Path, end_offset: int) -> None:
    """Copy the segments of a log up to `end_offset`, while its owner appends and deletes. Raises OSError.

    The owner deletes the oldest segment first, and its `.log` before its indexes. This copies in the opposite
    order. So the copy may start later than the log did, but it has no hole, and no segment lacks an index.
    """
    names = []
    with suppress(FileNotFoundError):
        names = await asyncio.to_thread(os.listdir, source)
    for name in (PARTITION_METADATA, EPOCHS_FILE):
        _copy_file(source / name, target / name)
    bases = {offset_of(name) or 0 for name in names if name.endswith(LOG)}
    for base in sorted((base for base in bases if base <= end_offset), reverse=True):
        for name in (file_name(base, suffix) for suffix in (SNAPSHOT, *reversed(SEGMENT_SUFFIXES))):
            is_copied = await asyncio.to_thread(_copy_file, source / name, target / name)
            if name.endswith(LOG) and not is_copied:
                return


def _copy_file(source: Path, target: Path) -> bool:
    """Copy a file durably. Return False if it does not exist."""
    try:
        shutil.copyfile(source, target)
    except FileNotFoundError:
        return False
    with target.open("rb") as file:
        full_sync(file.fileno())
    return True
