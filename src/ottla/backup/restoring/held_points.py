"""The restore points that a node can be promoted to without needing the backup's store or key."""

import zlib
from collections.abc import Collection
from typing import Final

from msgspec import Struct

from ottla.backup.errors import BackupError
from ottla.backup.repository.manifest import Manifest, MirroredHistory, Packed, pack, unpack
from ottla.backup.restoring.checkpoint import Checkpoint
from ottla.backup.restoring.node import NodeToRestore, list_directory

POINTS: Final = "points"
CHECKPOINT: Final = "checkpoint"


class HeldPoint(Struct):
    """A restore point whose logs are on disk."""

    manifest: Manifest
    log_ids: dict[int, int]
    """The id of the staged log for each of the node's partitions, keyed by copy id."""


class HeldPoints:
    """Manages the `POINTS` directory: the checkpoint, a `TIME_MS.LIST` file per point, and segment lists.

    Any method may raise OSError. Reading a missing or corrupt file raises BackupError.
    """

    def __init__(self, node: NodeToRestore) -> None:
        self._node = node
        self._disk = node.disk

    def times(self) -> list[int]:
        """Return the restore points' times in ms since the Unix epoch, oldest first."""
        return sorted(self._lists())

    def point(self, time_ms: int) -> HeldPoint:
        return self._read(f"{time_ms}.{self._lists().get(time_ms)}", HeldPoint)

    def history(self, manifest: Manifest) -> MirroredHistory:
        return self._read(_list_name(manifest), MirroredHistory)

    def checkpoint(self) -> Checkpoint:
        return self._read(CHECKPOINT, Checkpoint)

    def save(self, checkpoint: Checkpoint) -> None:
        self._disk.replace(self._path(CHECKPOINT), pack(checkpoint))

    def add(self, point: HeldPoint, history: MirroredHistory) -> None:
        """Add or replace a restore point. The saved checkpoint must already cover its logs."""
        list_name = _list_name(point.manifest)
        if not self._disk.exists(self._path(list_name)):
            self._disk.replace(self._path(list_name), pack(history))
        self._disk.replace(self._path(f"{point.manifest.point_ms}.{list_name}"), pack(point))

    def keep_only(self, times: Collection[int]) -> None:
        """Durably remove the restore points that aren't in `times`, so that their logs can be deleted."""
        lists = self._lists()
        kept = {CHECKPOINT, *(lists[time] for time in times), *(f"{time}.{lists[time]}" for time in times)}
        for name in sorted(set(self._disk.list(self._directory)) - kept):
            self._disk.remove(self._path(name))
            self._disk.sync_dir(self._directory)

    @property
    def _directory(self) -> str:
        return f"{self._node.state_directory}/{POINTS}"

    def _path(self, name: str) -> str:
        return f"{self._directory}/{name}"

    def _lists(self) -> dict[int, str]:
        names = (name.split(".") for name in list_directory(self._disk, self._directory))
        return {int(parts[0]): parts[1] for parts in names if len(parts) == 2 and parts[0].isdecimal()}

    def _read(self, name: str, kind: type[Packed]) -> Packed:
        try:
            return unpack(self._disk.read_all(self._path(name)), kind)
        except (FileNotFoundError, zlib.error):
            raise BackupError(f"The file {self._path(name)} is missing or damaged.") from None


def _list_name(manifest: Manifest) -> str:
    return "history" + manifest.history_object.rpartition("/")[2]
