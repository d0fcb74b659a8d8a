"""Interfaces for disks, object stores and randomness, implemented by the runtime and the simulator.

`Disk` and `File` methods are synchronous and raise OSError. The ones whose names end in `_later` run in a
worker thread and call back on the event loop. All paths are absolute.

While a node is serving requests, it syncs, renames and removes files only in workers, and its event loop
reads only data that is in the page cache. The simulator checks this.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Protocol

from ottla.protocol.errors import KafkaError
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.uuid import Uuid

Done = Callable[[OSError | None], None]
"""A callback that runs on the event loop when background work finishes, and receives the error, if any."""


class ColdRead(Exception):
    """Raised if a read would block on the disk. Call `load` to read the bytes in a worker, then retry."""

    def __init__(self, path: str, load: Callable[[Done], None]) -> None:
        super().__init__(path)
        self.path = path
        self.load = load


class RemoteRead(ColdRead):
    """Raised if a read needs an object store, which may be unavailable for a long time.

    For that reason, `load` may call back before the bytes have arrived, and it doesn't report errors. A fetch
    waits for at most `wait_ms_max`, unless the fetch asked for a longer wait. After that, the download
    continues in the background.
    """

    def __init__(self, path: str, load: Callable[[Done], None], wait_ms_max: int) -> None:
        super().__init__(path, load)
        self.wait_ms_max = wait_ms_max


class CacheOnly:
    """A non-reentrant context in which `File` reads raise ColdRead instead of blocking on the disk."""

    def __init__(self) -> None:
        self.is_active = False

    def __enter__(self) -> None:
        self.is_active = True

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.is_active = False


class File(Protocol):
    """A file whose descriptor is opened on demand.

    The descriptor may be closed between calls, to limit the number of open files.
    """

    @property
    def path(self) -> str: ...

    def size(self) -> int: ...

    def write(self, position: int, data: Buffer) -> None:
        """Write all of `data` at `position`. If this raises OSError, some of it may have been written."""

    def writev(self, position: int, parts: Sequence[Buffer]) -> None:
        """Write all parts consecutively, starting at `position`."""

    def read(self, position: int, size: int) -> bytes:
        """Return `size` bytes, or fewer at the end of the file."""

    def read_into(self, position: int, target: memoryview) -> int:
        """Fill `target`, stopping at the end of the file, and return the number of bytes read."""

    def require_cached(self, position: int, size: int) -> None:
        """Raise ColdRead unless these bytes are in the page cache."""

    def send(self, position: int, size: int, socket: int) -> int:
        """Send up to `size` bytes to a non-blocking socket descriptor, and return the number sent."""

    def truncate(self, size: int) -> None: ...

    def modified_ms(self) -> int | None:
        """Return the modification time in wall-clock ms, or None if the disk doesn't record it."""

    def set_modified(self, ms: int) -> None:
        """Set the modification time in wall-clock ms."""

    def sync(self) -> None:
        """Fsync the file. This blocks, so use it only during startup, shutdown and recovery."""

    def pinned(self) -> "File":
        """Return a read handle that stays valid while a worker renames the file. Close it promptly."""

    def close(self) -> None: ...


class Disk(Protocol):
    """The file system that holds the log directories."""

    @property
    def cache_only(self) -> CacheOnly: ...

    def file(self, path: str) -> File:
        """Return a handle without touching the disk. The file must exist when the handle is first used."""

    def open(self, path: str) -> File:
        """Open a file, creating it if necessary."""

    def exists(self, path: str) -> bool: ...

    def is_dir(self, path: str) -> bool: ...

    def list(self, path: str) -> list[str]:
        """Return the names in a directory, sorted."""

    def make_dir(self, path: str) -> None:
        """Create a directory and its parents, if they do not exist."""

    def read_all(self, path: str) -> bytes:
        """Return the contents of a small file. Raises FileNotFoundError."""

    def replace(self, path: str, data: bytes) -> None:
        """Replace the contents of a file atomically and durably, by renaming a temporary file.

        Any pending `replace_later` calls for `path` are completed first.
        """

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        """Rename a file or directory, and fsync its new parent unless `durable` is False.

        An fsync can take tens of milliseconds, and isn't needed for a file that is about to be deleted.
        """

    def remove(self, path: str) -> None:
        """Remove a file, if it exists."""

    def remove_tree(self, path: str) -> None: ...

    def sync_dir(self, path: str) -> None: ...

    def usage(self, path: str) -> tuple[int, int]:
        """Return the total and usable bytes on the volume containing `path`. A total of 0 means unknown."""

    def sync_later(self, files: Sequence[File], done: Done, directories: Sequence[str] = ()) -> None:
        """Fsync `files`, then `directories`, in the background. Then call `done` on the event loop."""

    def change_later(self, directory: str, work: "Callable[[Disk], None]", done: Done) -> None:
        """Call `work` in the worker for `directory`, and then call `done` on the event loop.

        `work` must only use the disk that is passed to it, and must not touch state that the event loop
        modifies.
        """

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        """Call `replace` in a worker, then `done` on the event loop. The last call for a path wins."""

    def remove_later(self, paths: Sequence[str]) -> None:
        """Remove files and directories in a worker. Errors are logged.

        The parent directories are synced first. Otherwise a power loss could undo a rename, and leave a
        partly removed directory under its old name.
        """


class StoreUnavailable(KafkaError):
    """An object store is unreachable, is full, or denied access. The message gives the reason."""


class ObjectStore(Protocol):
    """An object store for tiered storage or a backup.

    Keys look like relative paths. Any method may raise StoreUnavailable.
    """

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        """Durably write or replace an object. Errors raised by `parts` propagate unchanged."""

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        """Create an object atomically and durably. If it already exists, do nothing and return False."""

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        """Return an object's bytes at `positions` (by default, all), or None if it doesn't exist."""

    async def names(self, directory: str) -> list[str]:
        """Return the sorted names of the objects and directories in a directory. The root is ""."""

    async def delete(self, keys: Sequence[str]) -> None:
        """Delete the given objects, ignoring any that don't exist."""


class Entropy(Protocol):
    """A source of random numbers. The simulator derives them from its seed."""

    def uuid(self) -> Uuid:
        """Return a random id that is not reserved, and whose string form does not start with `-`."""

    def below(self, bound: int) -> int:
        """Return a number from 0 to `bound` - 1."""

    def jitter(self) -> float:
        """Return a random number from -1 to 1, which callers use to add jitter to a delay."""
