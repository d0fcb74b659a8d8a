"""An `ObjectStore` in a directory, such as a network share."""

import os
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

from ottla.host.object_stores.threads import consume_in_thread, in_daemon_thread
from ottla.host.ports import StoreUnavailable
from ottla.host.system_calls import full_sync


class DirectoryObjects:
    """Objects are files below `root`. While `root` is missing, the store counts as unavailable."""

    def __init__(self, root: Path) -> None:
        self._root = root.absolute()

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        await consume_in_thread(parts, partial(self._write, self._root / key))

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        return await in_daemon_thread(partial(self._read, self._root / key, positions))

    async def delete(self, keys: Sequence[str]) -> None:
        await in_daemon_thread(partial(self._delete, [self._root / key for key in keys]))

    def _write(self, path: Path, parts: Iterator[bytes]) -> None:
        with self._using():
            make_directory(path.parent)
            with path.open("wb") as file:
                file.writelines(parts)
                file.flush()
                full_sync(file.fileno())
            sync_directory(path.parent)

    def _read(self, path: Path, positions: range | None) -> bytes | None:
        with self._using(), suppress(FileNotFoundError), path.open("rb") as file:
            if positions is None:
                return file.read()
            file.seek(positions.start)
            return file.read(len(positions))
        return None

    def _delete(self, paths: Sequence[Path]) -> None:
        with self._using():
            for path in paths:
                path.unlink(missing_ok=True)
            for partition in {path.parent for path in paths}:
                with suppress(OSError):  # it is not empty
                    partition.rmdir()
                    partition.parent.rmdir()

    @contextmanager
    def _using(self) -> Iterator[None]:
        try:
            self._root.stat()
            yield
        except OSError as error:
            raise StoreUnavailable(f"The directory {self._root} can't be used: {error.strerror}.") from None


def make_directory(path: Path) -> None:
    """Create a directory and its parents durably."""
    if not path.is_dir():
        make_directory(path.parent)
        path.mkdir(exist_ok=True)
        sync_directory(path.parent)


def sync_directory(directory: Path) -> None:
    descriptor = os.open(directory, os.O_RDONLY)
    try:
        full_sync(descriptor)
    finally:
        os.close(descriptor)
