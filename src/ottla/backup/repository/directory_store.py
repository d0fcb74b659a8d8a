"""A store in a directory. Unlike obstore's, it syncs a file before the file gets its name."""

import asyncio
import os
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import TypeVar

from ottla.backup.errors import StoreError
from ottla.host.object_stores.directory import make_directory, sync_directory
from ottla.host.system_calls import full_sync

Result = TypeVar("Result")


class DirectoryStore:
    """A `Store` whose objects are files that only their owner can read."""

    def __init__(self, root: Path) -> None:
        self._root = root.absolute()

    async def create(self, path: str, content: bytes) -> bool:
        return await self._in_thread(lambda: _create(self._root / path, content))

    async def read(self, path: str) -> bytes | None:
        def read() -> bytes | None:
            with suppress(FileNotFoundError):
                return (self._root / path).read_bytes()
            return None

        return await self._in_thread(read)

    async def names(self, directory: str) -> list[str]:
        path = self._root / directory
        return await self._in_thread(
            lambda: sorted(child.name for child in path.iterdir()) if path.exists() else []
        )

    async def delete(self, paths: Sequence[str]) -> None:
        def delete() -> None:
            for path in paths:
                (self._root / path).unlink(missing_ok=True)
            for directory in {(self._root / path).parent for path in paths}:
                with suppress(OSError):  # it is not empty
                    os.removedirs(directory)

        await self._in_thread(delete)

    async def _in_thread(self, work: Callable[[], Result]) -> Result:
        try:
            return await asyncio.to_thread(work)
        except OSError as error:
            raise StoreError(f"The directory {self._root} can't be used: {error.strerror}.") from None


def _create(path: Path, content: bytes) -> bool:
    make_directory(path.parent)
    with NamedTemporaryFile(dir=path.parent, prefix=".") as file:
        file.write(content)
        file.flush()
        full_sync(file.fileno())
        try:
            os.link(file.name, path)  # unlike a rename, a link replaces nothing
        except FileExistsError:
            return False
    sync_directory(path.parent)
    return True
