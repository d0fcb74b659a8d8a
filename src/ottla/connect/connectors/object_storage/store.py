"""Access to a bucket or a directory through `obstore`. Errors are translated to Connect errors."""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from obstore.exceptions import AlreadyExistsError, BaseError
from obstore.store import LocalStore, ObjectStore

from ottla.connect.connectors.object_storage.errors import translated
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.system_calls import full_sync

_REQUESTS_MAX: Final = 16


class Store:
    """An object store with durable writes.

    Methods raise Retry during an outage, and ConnectError if the store rejects a request.
    """

    def __init__(
        self,
        store: ObjectStore,
        part_bytes: int,
        renew_credentials: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._renew_credentials = renew_credentials
        self._store = store
        self._part_bytes = part_bytes
        self._folder = store.prefix if isinstance(store, LocalStore) else None
        self._requests = asyncio.Semaphore(_REQUESTS_MAX)

    async def put(self, path: str, content: bytes) -> None:
        async with self._request("write"):
            await self._make_top_folder(path)
            is_large = len(content) > self._part_bytes
            await self._store.put_async(path, content, use_multipart=is_large, chunk_size=self._part_bytes)
            await self._sync(path)

    async def create(self, path: str, content: bytes) -> bool:
        """Write an object unless it already exists.

        Returns whether the stored object now holds `content`.
        """
        async with self._request("write"):
            await self._make_top_folder(path)
            with suppress(AlreadyExistsError):
                await self._store.put_async(path, content, mode="create")
                await self._sync(path)
                return True
        return await self.get(path) == content

    async def get(self, path: str) -> bytes | None:
        async with self._request("read"):
            with suppress(FileNotFoundError):
                return bytes(await (await self._store.get_async(path)).bytes_async())
        return None

    async def exists(self, path: str) -> bool:
        async with self._request("read"):
            with suppress(FileNotFoundError):
                await self._store.head_async(path)
                return True
        return False

    async def copy(self, source: str, target: str) -> None:
        async with self._request("copy"):
            await self._make_top_folder(target)
            await self._store.copy_async(source, target)
            await self._sync(target)

    async def names(self, folder: str) -> list[str]:
        """Return the names of the objects in a folder, in ascending order."""
        async with self._request("list"):
            entries = await self._store.list(folder).collect_async()
        return sorted(entry["path"].rpartition("/")[2] for entry in entries)

    async def delete(self, paths: Sequence[str]) -> None:
        async with self._request("delete"):
            with suppress(FileNotFoundError):  # another task has taken over and will delete the rest
                await self._store.delete_async(paths)

    async def _make_top_folder(self, path: str) -> None:
        """Create a path's top-level folder.

        If `obstore` created the folder, other users would have access to it.
        """
        top, slash, _ = path.partition("/")
        if self._folder is not None and slash:
            await asyncio.to_thread((self._folder / top).mkdir, DATA_DIRECTORY_MODE, exist_ok=True)

    async def _sync(self, path: str) -> None:
        if self._folder is not None:
            await asyncio.to_thread(_sync, self._folder, Path(path))

    @asynccontextmanager
    async def _request(self, action: str) -> AsyncIterator[None]:
        try:
            async with self._requests:
                if self._renew_credentials is not None:
                    await self._renew_credentials()
                yield
        except (BaseError, OSError) as error:
            raise translated(error, action) from None


def _sync(folder: Path, path: Path) -> None:
    """Fsync a file and its parent directories, since `obstore` doesn't."""
    for relative_path in (path, *path.parents):
        descriptor = os.open(folder / relative_path, os.O_RDONLY)
        try:
            full_sync(descriptor)
        finally:
            os.close(descriptor)
