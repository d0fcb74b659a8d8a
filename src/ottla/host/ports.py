"""Interfaces to the disk, an object store and random numbers. The runtime and the simulation implement them.

Methods of `Disk` and `File` are synchronous and raise OSError. Those that end with `_later` run in a worker
thread and call back on the event loop. Paths are absolute.

A serving node syncs, renames and removes files only in workers, and reads on the event loop only what the
page cache has. The simulator checks this.
"""

from collections.abc import AsyncIterator, Callable, Sequence
from typing import Protocol

from ottla.protocol.errors import KafkaError
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.uuid import Uuid

Done = Callable[[OSError | None], None]
"""Called on the event loop when work in the background has ended, with its error."""


class ColdRead(Exception):
    """A read would wait for the disk. Call `load`, which reads the bytes in a worker, and then try again."""

    def __init__(self, path: str, load: Callable[[Done], None]) -> None:
        super().__init__(path)
        self.path = path
        self.load = load


class RemoteRead(ColdRead):
    """A read needs an object store, which may be unavailable for long.

    So `load` can call back before the bytes have arrived, and reports no error. A fetch waits for at most
    `wait_ms_max`, unless it has asked for more. The download goes on without it.
    """

    def __init__(self, path: str, load: Callable[[Done], None], wait_ms_max: int) -> None:
        super().__init__(path, load)
        self.wait_ms_max = wait_ms_max


class CacheOnly:
    """A context in which reads of a `File` raise ColdRead instead of waiting for the disk. Not reentrant."""

    def __init__(self) -> None:
        self.is_active = False

    def __enter__(self) -> None:
        self.is_active = True

    def __exit__(self, kind: object, error: object, traceback: object) -> None:
        self.is_active = False


class File(Protocol):
    """A file. Its descriptor is opened when needed, and may be closed between calls to limit open files."""

    @property
    def path(self) -> str: ...

    def size(self) -> int: ...

    def write(self, position: int, data: Buffer) -> None:
        """Write all of `data` at `position`. After an OSError a part may have been written."""

    def writev(self, position: int, parts: Sequence[Buffer]) -> None:
        """Write all parts consecutively from `position` on."""

    def read(self, position: int, size: int) -> bytes:
        """Return `size` bytes, or fewer at the end of the file."""

    def read_into(self, position: int, target: memoryview) -> int:
        """Read into `target` up to the end of the file. Return the number of bytes."""

    def require_cached(self, position: int, size: int) -> None:
        """Raise ColdRead unless these bytes are in the page cache."""

    def send(self, position: int, size: int, socket: int) -> int:
        """Send up to `size` bytes to the descriptor of a non-blocking socket. Return the bytes sent."""

    def truncate(self, size: int) -> None: ...

    def modified_ms(self) -> int | None:
        """Return the modification time in wall-clock ms, or None if the disk keeps none."""

    def set_modified(self, ms: int) -> None:
        """Set the modification time in wall-clock ms."""

    def sync(self) -> None:
        """Flush the file to disk (fsync). It blocks, so use it only in startup, shutdown and recovery."""

    def pinned(self) -> "File":
        """Return a handle for reading that stays valid while a worker renames the file. Close it soon."""

    def close(self) -> None: ...


class Disk(Protocol):
    """The file system with the log directories."""

    @property
    def cache_only(self) -> CacheOnly: ...

    def file(self, path: str) -> File:
        """Return a handle without touching the disk. The file must exist when the handle is first used."""

    def open(self, path: str) -> File:
        """Open a file, or create it."""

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

        Pending calls of `replace_later` for `path` are completed first.
        """

    def rename(self, old: str, new: str, *, durable: bool = True) -> None:
        """Rename a file or directory, and fsync its new parent unless `durable` is False.

        A sync can take tens of milliseconds. It is not needed for a file that is about to be deleted.
        """

    def remove(self, path: str) -> None:
        """Remove a file, if it exists."""

    def remove_tree(self, path: str) -> None: ...

    def sync_dir(self, path: str) -> None: ...

    def usage(self, path: str) -> tuple[int, int]:
        """Return the total and usable bytes of the volume with `path`. A total of 0 means unknown."""

    def sync_later(self, files: Sequence[File], done: Done, directories: Sequence[str] = ()) -> None:
        """Fsync `files`, then `directories`, in the background. Then call `done` on the event loop."""

    def change_later(self, directory: str, work: "Callable[[Disk], None]", done: Done) -> None:
        """Call `work` in a worker of `directory`, then `done` on the event loop.

        `work` may use only the disk that it is given, and no state that the event loop changes.
        """

    def replace_later(self, path: str, data: bytes, done: Done) -> None:
        """Call `replace` in a worker, then `done` on the event loop. The last call for a path wins."""

    def remove_later(self, paths: Sequence[str]) -> None:
        """Remove files and directories in a worker. Errors are logged.

        Syncs the parent directories first. Otherwise a power loss could undo a rename, and leave a partly
        removed directory under its old name.
        """


class StoreUnavailable(KafkaError):
    """An object store is unreachable, is full or denies access. The message says why."""


class ObjectStore(Protocol):
    """The store of a tier or a backup. Keys are like relative paths. All methods raise StoreUnavailable."""

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        """Write or replace an object durably. An error of `parts` is raised as it is."""

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        """Write an object atomically and durably. Return False, and change nothing, if it exists."""

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        """Return the bytes that an object has at `positions`, or all. Return None if it does not exist."""

    async def names(self, directory: str) -> list[str]:
        """Return the sorted names of the objects and directories in a directory. The root is ""."""

    async def delete(self, keys: Sequence[str]) -> None:
        """Delete those of the objects that exist."""


class Entropy(Protocol):
    """Random numbers. The simulation draws them from its seed."""

    def uuid(self) -> Uuid:
        """Return a random id that is not reserved, and whose string form does not start with `-`."""

    def below(self, bound: int) -> int:
        """Return a number from 0 to `bound` - 1."""

    def jitter(self) -> float:
        """Return a random number from -1 to 1, which callers use to add jitter to a delay."""
