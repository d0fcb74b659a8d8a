"""Access to a bucket or a directory. Errors are translated to Connect errors."""

import asyncio
import os
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from ottla.connect import ConnectError, Retry
from ottla.host.file_modes import DATA_DIRECTORY_MODE
from ottla.host.object_stores.bucket import Bucket
from ottla.host.object_stores.failures import SettingNames, StoreFailure, explain
from ottla.host.system_calls import full_sync

SETTING_NAMES: Final = SettingNames(
    endpoint="store.url",
    region="s3.region",
    keys="aws.access.key.id and aws.secret.access.key",
    trust="ssl.truststore.location",
    prefix="topics.dir",
)
_REQUESTS_MAX: Final = 16


class Store:
    """An object store with durable writes. `folder` is its directory, if it has one.

    Methods raise Retry during an outage, and ConnectError if the store rejects a request.
    """

    def __init__(
        self,
        bucket: Bucket,
        *,
        folder: Path | None = None,
        renew_credentials: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._bucket = bucket
        self._folder = folder
        self._renew_credentials = renew_credentials
        self._requests = asyncio.Semaphore(_REQUESTS_MAX)

    async def put(self, path: str, content: bytes) -> None:
        async with self._writing(path):
            await self._bucket.put_bytes(path, content)

    async def create(self, path: str, content: bytes) -> bool:
        """Write an object unless it exists, and return whether it now holds `content`."""
        async with self._writing(path):
            return await self._bucket.create(path, content)

    async def copy(self, source: str, target: str) -> None:
        async with self._writing(target):
            await self._bucket.copy(source, target)

    async def get(self, path: str) -> bytes | None:
        async with self._request():
            return await self._bucket.get(path)

    async def exists(self, path: str) -> bool:
        async with self._request():
            return await self._bucket.exists(path)

    async def names(self, folder: str) -> list[str]:
        """Return the names of the objects in a folder, in ascending order."""
        async with self._request():
            return await self._bucket.names(folder)

    async def delete(self, paths: Sequence[str]) -> None:
        async with self._request():
            await self._bucket.delete(paths)

    @asynccontextmanager
    async def _writing(self, path: str) -> AsyncIterator[None]:
        async with self._request():
            # If obstore created the top-level folder, other users would have access to it.
            top, slash, _ = path.partition("/")
            if self._folder is not None and slash:
                await asyncio.to_thread((self._folder / top).mkdir, DATA_DIRECTORY_MODE, exist_ok=True)
            yield
            if self._folder is not None:
                await asyncio.to_thread(_sync, self._folder, Path(path))

    @asynccontextmanager
    async def _request(self) -> AsyncIterator[None]:
        try:
            async with self._requests:
                if self._renew_credentials is not None:
                    await self._renew_credentials()
                yield
        except StoreFailure as failure:
            raise connect_error(failure) from None
        except OSError as error:
            raise connect_error(explain(error, str(self._folder), "write", SETTING_NAMES)) from None


def connect_error(failure: StoreFailure) -> ConnectError:
    return (Retry if failure.is_transient else ConnectError)(str(failure))


def _sync(folder: Path, path: Path) -> None:
    """Fsync a file and its parent directories, since `obstore` doesn't."""
    for relative_path in (path, *path.parents):
        descriptor = os.open(folder / relative_path, os.O_RDONLY)
        try:
            full_sync(descriptor)
        finally:
            os.close(descriptor)
