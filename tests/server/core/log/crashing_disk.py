"""An in-memory disk that crashes at a chosen write and loses unsynced data.

It provides the same guarantees as the `Disk` port: `rename` and `replace` are durable immediately, written
data is durable after a file sync, and new names are durable after a directory sync. A kill doesn't lose
written data. After a power cut, the test decides which unsynced changes survive.
"""

from collections.abc import Callable, Sequence

from ottla.protocol.records.buffer import Buffer
from tests.server.core.log.memory_disk import MemoryDisk, MemoryFile

Change = tuple[int, bytes | None]
"""A write as position and bytes, or a truncation as size and None."""
Survivors = Callable[[Sequence[Change]], Sequence[Change]]
"""Returns the unsynced changes of a file that survive a power cut."""


class Crash(Exception):
    """The simulated node has crashed."""


class CrashingFile(MemoryFile):
    """A file whose changes are counted by the disk."""

    def write(self, position: int, data: Buffer) -> None:
        assert isinstance(self._disk, CrashingDisk)
        self._disk.change(self.path, position, bytes(data))

    def truncate(self, size: int) -> None:
        assert isinstance(self._disk, CrashingDisk)
        self._disk.change(self.path, size, None)

    def sync(self) -> None:
        assert isinstance(self._disk, CrashingDisk)
        self._disk.sync(self.path)


class CrashingDisk(MemoryDisk):
    """`crash_at` is the number of the change at which the disk crashes. A write is then incomplete."""

    def __init__(self, crash_at: int | None = None) -> None:
        super().__init__()
        self.crash_at, self.changes_made = crash_at, 0
        self.killed_at_sync: int | None = None
        """How many more file syncs succeed before the process is killed, leaving its writes unsynced."""
        self._durable: dict[str, bytes] = {}
        self._pending: dict[str, list[Change]] = {}
        self._unnamed: set[str] = set()

    def change(self, path: str, position: int, data: bytes | None) -> None:
        if self._counts() and data is not None:
            self._apply(path, (position, data[: len(data) // 2]))
        self._stop()
        self._apply(path, (position, data))

    def sync(self, path: str) -> None:
        if self.killed_at_sync is not None:
            self.killed_at_sync = self.killed_at_sync - 1 if self.killed_at_sync else None
            if self.killed_at_sync is None:
                raise Crash
        if path in self.files:
            self._durable[path], self._pending[path] = bytes(self.files[path]), []

    def cut_power(self, survivors: Survivors) -> None:
        """Simulate a power cut. Files whose names were not synced are lost."""
        self.crash_at = None
        for path in list(self.files):
            if path in self._unnamed:
                self.remove(path)
                continue
            self.files[path] = bytearray(self._durable.get(path, b""))
            for change in survivors(self._pending.get(path, [])):
                _carry_out(self.files[path], change)
        self.revive()

    def revive(self) -> None:
        """Restart the node. Pending background work is discarded."""
        self._later.clear()
        self.syncs_under_way, self.crash_at = 0, None
        for path in self.files:
            self.sync(path)
        self._unnamed.clear()

    # The port

    def file(self, path: str) -> MemoryFile:
        return CrashingFile(self, path)

    def open(self, path: str) -> MemoryFile:
        if path not in self.files:
            self._counts()
            self._stop()
            super().open(path)
            self._unnamed.add(path)
        return CrashingFile(self, path)

    def replace(self, path: str, data: bytes) -> None:
        self._counts()
        self._stop()
        super().replace(path, data)
        self.sync(path)
        self._name(path)

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        self._counts()
        self._stop()
        super().rename(old, new, durable=durable)
        if old in self._pending or old in self._durable:
            self._durable[new], self._pending[new] = self._durable.pop(old, b""), self._pending.pop(old, [])
        self._unnamed.discard(old)
        self._name(new)

    def remove(self, path: str) -> None:
        if path in self.files:
            self._counts()
            self._stop()
            super().remove(path)
            self._durable.pop(path, None)
            self._pending.pop(path, None)

    def sync_dir(self, path: str) -> None:
        self._name(f"{path}/")

    def _sync(
        self, paths: Sequence[str], done: Callable[[OSError | None], None], directories: Sequence[str]
    ) -> None:
        for path in paths:
            self.sync(path)
        super()._sync(paths, done, directories)

    # Inside

    def _name(self, path: str) -> None:
        """Make all names in the directory durable."""
        directory = path.rpartition("/")[0]
        self._unnamed = {name for name in self._unnamed if name.rpartition("/")[0] != directory}

    def _counts(self) -> bool:
        self.changes_made += 1
        return self.changes_made == self.crash_at

    def _stop(self) -> None:
        if self.crash_at is not None and self.changes_made >= self.crash_at:
            raise Crash

    def _apply(self, path: str, change: Change) -> None:
        _carry_out(self.files[path], change)
        self._pending.setdefault(path, []).append(change)


def _carry_out(content: bytearray, change: Change) -> None:
    position, data = change
    if data is None:
        del content[position:]
        content.extend(bytes(position - len(content)))
    else:
        content.extend(bytes(max(position - len(content), 0)))
        content[position : position + len(data)] = data
