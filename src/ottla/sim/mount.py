"""The `Disk` port for one node process. Once killed, the process can no longer change the disk."""

import traceback
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from itertools import count
from typing import Final

from ottla.host.ports import CacheOnly, ColdRead, Disk, Done, File
from ottla.protocol.records.buffer import Buffer
from ottla.server.runtime.disk.descriptors import Descriptors
from ottla.sim.disk import Inode, SimDisk

OPEN_FILES_MAX: Final = 40
"""The open file limit. It is deliberately lower than a node's file count, which forces the node to close and
reopen files."""


class ProcessKilled(BaseException):
    """Raised when a killed process's callback tries to use the disk. The event loop ignores it."""


class Mount:
    """One node process's view of the simulated disk."""

    def __init__(
        self,
        disk: SimDisk,
        is_serving: Callable[[], bool] = lambda: False,
        on_blocking: Callable[[str], None] = lambda call: None,
        wall_ms: Callable[[], int | None] = lambda: None,
    ) -> None:
        """Mount `disk` for a new process.

        While `is_serving` returns true, `on_blocking` is called with a description of each blocking call.
        `wall_ms` is the clock that sets the files' modification times.
        """
        self.wall_ms = wall_ms
        self._is_serving = is_serving
        self._on_blocking = on_blocking
        self.cache_only = CacheOnly()
        self._disk = disk
        self._life = disk.life
        self.open_files: dict[int, str] = {}
        """The open files' paths, keyed by file descriptor."""
        # A bound method would create a reference cycle.
        open_file = partial(_open_file, self.open_files, count(3))
        self.descriptors = Descriptors(OPEN_FILES_MAX, open_file, self.open_files.__delitem__)

    @property
    def alive(self) -> SimDisk:
        """The disk. Raises ProcessKilled if the process was killed."""
        if self._disk.life != self._life:
            raise ProcessKilled
        return self._disk

    def blocks(self, verb: str, path: str) -> None:
        """Report a blocking disk call, if it was made by a node that is serving requests."""
        if self._is_serving():
            callers = " > ".join(frame.name for frame in traceback.extract_stack(limit=8)[:-1])
            self._on_blocking(f"the event loop {verb} {path} in {callers}")

    def is_cold(self, inode: Inode, position: int) -> bool:
        return self._is_serving() and not self._disk.is_cached(inode, position)

    def file(self, path: str) -> "MountedFile":
        return MountedFile(self, path)

    def open(self, path: str) -> "MountedFile":
        self.alive.open(path)
        self.descriptors.get(path)
        return MountedFile(self, path)

    def exists(self, path: str) -> bool:
        return self.alive.exists(path)

    def is_dir(self, path: str) -> bool:
        return self.alive.is_dir(path)

    def list(self, path: str) -> "list[str]":
        return self.alive.list(path)

    def make_dir(self, path: str) -> None:
        self.alive.make_dir(path)

    def read_all(self, path: str) -> bytes:
        if self.is_cold(self.alive.inode(path), 0):
            self.blocks("reads the cold file", path)
        return self.alive.read_all(path)

    def replace(self, path: str, data: bytes) -> None:
        self.descriptors.close(path)
        self.blocks("replaces", path)
        self.alive.replace(path, data)

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        self._forget(old)
        self._forget(new)
        self.blocks("renames", old)
        self.alive.rename(old, new, durable=durable)

    def remove(self, path: str) -> None:
        if self.alive.exists(path):
            self.blocks("removes", path)
        self.descriptors.close(path)
        self.alive.remove(path)

    def remove_tree(self, path: str) -> None:
        self._forget(path)
        self.blocks("removes", path)
        self.alive.remove_tree(path)

    def sync_dir(self, path: str) -> None:
        self.blocks("syncs", path)
        self.alive.sync_dir(path)

    def usage(self, path: str) -> tuple[int, int]:
        return self.alive.usage(path)

    def sync_later(self, files: Sequence[File], done: Done, directories: Sequence[str] = ()) -> None:
        self.alive.sync_later(files, done, directories)

    def change_later(self, directory: str, work: Callable[[Disk], None], done: Done) -> None:
        """Schedule `work`. After a kill this does nothing, as cancelled tasks may still try to clean up."""
        if self._disk.life == self._life:
            self._disk.change_later(partial(work, Mount(self._disk)), done)

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        self.alive.replace_later(path, data, done)

    def remove_later(self, paths: Sequence[str]) -> None:
        for path in paths:
            self._forget(path)
        self.alive.remove_later(paths)

    def _forget(self, path: str) -> None:
        self.descriptors.close(path)
        self.descriptors.close_below(path)


def _open_file(open_files: dict[int, str], numbers: Iterator[int], path: str) -> int:
    number = next(numbers)
    open_files[number] = path
    return number


class MountedFile:
    """An open file on the simulated disk."""

    def __init__(self, mount: Mount, path: str, pinned: Inode | None = None) -> None:
        self._pinned = pinned
        self._mount = mount
        self.path = path

    @property
    def _disk(self) -> SimDisk:
        """The disk, after reopening the file if its descriptor was closed."""
        self._mount.descriptors.get(self.path)
        return self._mount.alive

    @property
    def _inode(self) -> Inode:
        return self._pinned or self._disk.inode(self.path)

    def size(self) -> int:
        return len(self._inode.content)

    def write(self, position: int, data: Buffer) -> None:
        self._disk.write(self.path, position, bytes(data))
        self._inode.modified_ms = self._mount.wall_ms()

    def writev(self, position: int, parts: Sequence[Buffer]) -> None:
        self.write(position, b"".join(parts))

    def read(self, position: int, size: int) -> bytes:
        self._disk.maybe_fail("read", self.path)
        if self._mount.cache_only.is_active:
            self.require_cached(position, size)
        elif size and self._mount.is_cold(self._inode, position):
            self._mount.blocks("reads the cold file", self.path)
        return bytes(self._inode.content[position : position + size])

    def require_cached(self, position: int, size: int) -> None:
        self._disk.maybe_fail("read", self.path)
        if size and self._mount.is_cold(self._inode, position):
            raise ColdRead(self.path, partial(self._disk.load_later, self.path, self._inode))

    def pinned(self) -> "MountedFile":
        return MountedFile(self._mount, self.path, self._inode)

    def read_into(self, position: int, target: memoryview) -> int:
        data = self.read(position, len(target))
        target[: len(data)] = data
        return len(data)

    def send(self, position: int, size: int, socket: int) -> int:
        return 0  # makes the caller fall back to copying the bytes

    def truncate(self, size: int) -> None:
        self._disk.truncate(self.path, size)

    def modified_ms(self) -> int | None:
        return self._inode.modified_ms

    def set_modified(self, ms: int) -> None:
        self._disk.trace.note("set time", self.path, ms)
        self._inode.modified_ms = ms

    def sync(self) -> None:
        self._mount.blocks("syncs", self.path)
        self._disk.sync(self.path)

    def close(self) -> None:
        self._mount.descriptors.close(self.path)
