"""A bucket or a folder, reached through `obstore`, with the errors of Connect."""

import asyncio
import os
import re
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from obstore.exceptions import AlreadyExistsError, BaseError, PermissionDeniedError, UnauthenticatedError
from obstore.store import LocalStore, ObjectStore

from ottla.connect import ConnectError, Retry

_REQUESTS_MAX: Final = 16
_CODE: Final = re.compile(
    r"<Code>(\w+)</Code>|(?<=: )([\w ]+ \(os error \d+\))|(invalid peer certificate: \w+)"
)
_FINAL: Final = re.compile(r"status code: (?:3\d\d|40[0-5]|501)|without LOCATION|invalid peer certificate")
_FINAL_IN_FOLDER: Final = re.compile(r"\(os error (?:13|17|20|30|36)\)")
"""No permission, a file in the place of a folder, a read-only disk, or a name that is too long."""
_PASSING: Final = ("RequestTimeout", "ExpiredToken", "IncompleteBody")
"""Codes of the status 400 after which another attempt can succeed."""
_ADVICE: Final = "Check the bucket or folder, the region, the keys and their permissions."


class Store:
    """All methods raise Retry if the store is away, and ConnectError if it refuses. Writes are durable."""

    def __init__(self, store: ObjectStore, part_bytes: int) -> None:
        self._store, self._part_bytes = store, part_bytes
        self._folder = store.prefix if isinstance(store, LocalStore) else None
        self._requests = asyncio.Semaphore(_REQUESTS_MAX)

    async def put(self, path: str, content: bytes) -> None:
        async with self._request("write"):
            is_large = len(content) > self._part_bytes
            await self._store.put_async(path, content, use_multipart=is_large, chunk_size=self._part_bytes)
            await self._sync(path)

    async def create(self, path: str, content: bytes) -> bool:
        """Write an object unless it exists. Return whether it now has this content."""
        async with self._request("write"):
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

    async def copy(self, source: str, target: str) -> None:
        async with self._request("copy"):
            await self._store.copy_async(source, target)
            await self._sync(target)

    async def names(self, folder: str) -> list[str]:
        """Return the names of the objects in a folder, in ascending order."""
        async with self._request("list"):
            found = await self._store.list(folder).collect_async()
        return sorted(each["path"].rpartition("/")[2] for each in found)

    async def delete(self, paths: Sequence[str]) -> None:
        async with self._request("delete"):
            with suppress(FileNotFoundError):  # another task has begun, and deletes the rest
                await self._store.delete_async(paths)

    async def _sync(self, path: str) -> None:
        if self._folder is not None:
            await asyncio.to_thread(_sync, self._folder, Path(path))

    @asynccontextmanager
    async def _request(self, action: str) -> AsyncIterator[None]:
        try:
            async with self._requests:
                yield
        except (BaseError, OSError) as error:
            raise _translated(error, action) from None


def _sync(folder: Path, path: Path) -> None:
    """Write a file and its directories to the disk, which the library does not do."""
    for each in (path, *path.parents):
        descriptor = os.open(folder / each, os.O_RDONLY)
        try:
            os.fsync(descriptor)
        finally:
            os.close(descriptor)


def _translated(error: Exception, action: str) -> ConnectError:
    """Keep only the code of an error. Its text quotes the request and the response."""
    text = str(error)
    found = _CODE.search(text)
    code = found[0].removeprefix("<Code>").removesuffix("</Code>") if found else type(error).__name__
    is_denied = isinstance(error, PermissionDeniedError | UnauthenticatedError | PermissionError)
    if (is_denied or _FINAL.search(text) or _FINAL_IN_FOLDER.search(text)) and code not in _PASSING:
        return ConnectError(f"The store refuses to {action} objects: {code}. {_ADVICE}")
    return Retry(f"The store can't {action} objects now: {code}.")
