"""Manages the metadata log's snapshot files, which are named `<end offset>-<epoch>.checkpoint`."""

from ottla.host.ports import Disk
from ottla.server.core.log.files.disk_waits import DiskSteps, read_when_cached
from ottla.server.core.log.files.file_changes import FileChanges
from ottla.server.core.raft.positions import EpochAndOffset
from ottla.server.core.raft.snapshots import parse_snapshot_name, part_name, snapshot_name


class SnapshotFiles:
    """The snapshots in one directory. Incomplete snapshots have the suffix `.part`."""

    def __init__(self, disk: Disk, directory: str, changes: FileChanges) -> None:
        self._changes = changes
        self._disk = disk
        self._directory = directory

    def found(self) -> dict[EpochAndOffset, int]:
        """Return all complete snapshots with their sizes."""
        files = [parse_snapshot_name(name) for name in self._disk.list(self._directory)]
        return {
            file.snapshot: self.size(file.snapshot) for file in files if file is not None and file.is_complete
        }

    def name(self, snapshot: EpochAndOffset) -> str:
        return self._path(snapshot).rpartition("/")[2]

    def read_all(self, snapshot: EpochAndOffset) -> bytes:
        return self._disk.read_all(self._path(snapshot))

    def read_chunk(self, snapshot: EpochAndOffset, position: int, size: int) -> DiskSteps[bytes]:
        file = self._disk.open(self._path(snapshot))
        return read_when_cached(self._disk.cache_only, lambda: file.read(position, size))

    def size(self, snapshot: EpochAndOffset) -> int:
        return self._disk.open(self._path(snapshot)).size()

    def write_chunk(self, snapshot: EpochAndOffset, position: int, data: bytes) -> None:
        file = self._disk.open(self._path(snapshot, part=True))
        if position == 0:
            file.truncate(0)
        file.write(position, data)

    def complete(self, snapshot: EpochAndOffset) -> DiskSteps[None]:
        part = self._path(snapshot, part=True)
        self._changes.run(lambda disk: disk.open(part).sync())
        self._changes.run(lambda disk: disk.rename(part, self._path(snapshot)))
        yield from self._changes.finished()

    def discard(self, snapshot: EpochAndOffset) -> DiskSteps[None]:
        self._changes.remove(self._path(snapshot, part=True))
        yield from self._changes.finished()

    def remove(self, snapshots: tuple[EpochAndOffset, ...]) -> None:
        self._changes.remove(*map(self._path, snapshots))

    def _path(self, snapshot: EpochAndOffset, *, part: bool = False) -> str:
        return f"{self._directory}/{part_name(snapshot) if part else snapshot_name(snapshot)}"
