"""An `ObjectStore` backed by a directory, such as a network share."""

import os
import stat
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from functools import partial
from pathlib import Path

from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.object_stores.threads import consume_in_thread, run_in_daemon_thread
from ottla.host.ports import StoreUnavailable
from ottla.host.system_calls import full_sync


class DirectoryObjects:
    """Stores objects as files under `root`. The store is unavailable whenever `root` is missing."""

    def __init__(self, root: Path, *, is_private: bool = False, creates: bool = False) -> None:
        """See `store_from_url` for the options. Raises StoreUnavailable."""
        self._root = root.absolute()
        self._file_mode = 0o600 if is_private else 0o666
        if creates:
            with self._using(needs_root=False):
                make_directory(self._root)

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        await consume_in_thread(parts, partial(self._put, self._path(key)))

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        return await run_in_daemon_thread(partial(self._create, self._path(key), content))

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        return await run_in_daemon_thread(partial(self._read, self._path(key), positions))

    async def names(self, directory: str) -> list[str]:
        return await run_in_daemon_thread(partial(self._list, self._path(directory)))

    async def delete(self, keys: Sequence[str]) -> None:
        await run_in_daemon_thread(partial(self._delete, keys))

    def _path(self, key: str) -> Path:
        """Return the path for a key.

        The key is validated, because it can come from untrusted content in the store.
        """
        if Path(key).anchor or ".." in Path(key).parts or "\0" in key:
            raise StoreUnavailable(f"{key!r} is not a name within the directory {self._root}.")
        return self._root / key

    def _put(self, path: Path, parts: Iterable[bytes]) -> None:
        with self._using():
            self._write(path, parts)
            sync_directory(path.parent)

    def _create(self, path: Path, content: bytes | bytearray) -> bool:
        temporary = path.with_name(f".{os.urandom(8).hex()}")
        with self._using():
            try:
                self._write(temporary, [content])
                os.link(temporary, path)  # unlike a rename, this never overwrites
            except FileExistsError:
                return False
            finally:
                temporary.unlink(missing_ok=True)
            sync_directory(path.parent)
        return True

    def _write(self, path: Path, parts: Iterable[bytes | bytearray]) -> None:
        make_directory(path.parent)
        with open(path, "wb", opener=self._open_unless_link) as file:
            file.writelines(parts)
            file.flush()
            full_sync(file.fileno())

    def _open_unless_link(self, path: str, flags: int) -> int:
        return os.open(path, flags | os.O_NOFOLLOW, self._file_mode)

    def _read(self, path: Path, positions: range | None) -> bytes | None:
        with self._using(), suppress(FileNotFoundError), path.open("rb") as file:
            if positions is None:
                return file.read()
            file.seek(positions.start)
            return file.read(len(positions))
        return None

    def _list(self, path: Path) -> list[str]:
        with self._using(), suppress(FileNotFoundError, NotADirectoryError):
            return sorted(child.name for child in path.iterdir())
        return []

    def _delete(self, keys: Sequence[str]) -> None:
        with self._using():
            for path in map(self._path, keys):
                with suppress(FileNotFoundError), self._open_directory(path.parent) as directory:
                    os.unlink(path.name, dir_fd=directory)

            for parent in sorted({parent for key in keys for parent in Path(key).parents[:-1]}, reverse=True):
                with suppress(OSError), self._open_directory(self._root / parent.parent) as directory:
                    os.rmdir(parent.name, dir_fd=directory)  # fails unless it is empty

    @contextmanager
    def _open_directory(self, directory: Path) -> Iterator[int]:
        """Yield a directory's descriptor.

        Symlinks below the root are never followed, even if they are created concurrently.
        """
        flags = os.O_RDONLY | os.O_DIRECTORY
        with ExitStack() as stack:
            descriptor = os.open(self._root, flags)
            stack.callback(os.close, descriptor)
            for name in directory.relative_to(self._root).parts:
                if stat.S_ISLNK(os.lstat(name, dir_fd=descriptor).st_mode):
                    raise StoreUnavailable(f"The path {directory} contains a symbolic link. Remove the link.")
                descriptor = os.open(name, flags | os.O_NOFOLLOW, dir_fd=descriptor)
                stack.callback(os.close, descriptor)
            yield descriptor

    @contextmanager
    def _using(self, *, needs_root: bool = True) -> Iterator[None]:
        try:
            if needs_root:
                self._root.stat()
            yield
        except OSError as error:
            raise StoreUnavailable(
                f"The directory {self._root} can't be used: {error.strerror}. "
                "Check its mount, permissions and free space."
            ) from None


def make_directory(path: Path) -> None:
    """Durably create a directory and its parents."""
    if not path.is_dir():
        make_directory(path.parent)
        path.mkdir(DATA_DIRECTORY_MODE, exist_ok=True)
        sync_directory(path.parent)


def sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        full_sync(descriptor)
    finally:
        os.close(descriptor)
