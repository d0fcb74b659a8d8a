"""An `ObjectStore` on top of obstore, which doesn't trust a response that S3 may get wrong.

We call obstore's blocking API in threads, because its asynchronous API can crash a process that exits soon
afterwards.
"""

import asyncio
import os
from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any, Final, TypeVar

from obstore.exceptions import AlreadyExistsError, BaseError
from obstore.store import ObjectStore

from ottla.host.object_stores.failures import Action, SettingNames, StoreFailure, explain
from ottla.host.object_stores.threads import consume_in_thread, run_in_daemon_thread

Result = TypeVar("Result")

PART_BYTES: Final = 5 * 2**20
_FIRST_PAUSE_S: Final = 0.05
_PAUSE_S_MAX: Final = 2.0
_FIRST_CONTACT_S: Final = 1.0
"""How long to retry a server that has never responded, because its address may simply be wrong."""
_DELETIONS_MAX: Final = 1_000
_UPLOAD_ID: Final = "ottla-upload"
"""The metadata that tells an upload's object from the one that it replaces."""


class Bucket:
    """The objects in a store. Every method may raise StoreFailure."""

    def __init__(
        self,
        store: ObjectStore,
        name: str,
        names: SettingNames,
        *,
        uploads: ObjectStore | None = None,
        part_bytes: int = PART_BYTES,
        retry_s: float = 0,
    ) -> None:
        """Wrap `store`, which must not retry requests itself.

        Args:
            uploads: The same store for multipart uploads. Only obstore can retry one of their parts.
            retry_s: For how long to retry a transient failure.
        """
        self._store = store
        self._name = name
        self._names = names
        self._uploads = uploads
        self._part_bytes = part_bytes
        self._retry_s = retry_s
        self._has_responded = False

    async def put(self, key: str, parts: AsyncIterator[bytes]) -> None:
        first, second = await anext(parts, b""), await anext(parts, None)
        if second is None:
            await self.put_bytes(key, first)
        else:
            await consume_in_thread(_prepended([first, second], parts), partial(self._upload, key))

    async def put_bytes(self, key: str, content: bytes) -> None:
        if self._uploads is not None and len(content) > self._part_bytes:
            await run_in_daemon_thread(partial(self._upload, key, content))
        else:
            await self._call("write", partial(self._store.put, key, content, use_multipart=False))

    async def create(self, key: str, content: bytes | bytearray) -> bool:
        """Write an object unless it exists, and return whether it now holds `content`."""

        def attempt() -> bool:
            with suppress(AlreadyExistsError):
                self._store.put(key, content, mode="create", use_multipart=False)
                return True

            # S3 also reports a conflict with a concurrent request, and then writes nothing.
            with self._translating("read"):
                existing = self._download(key)
            if existing is None:
                raise StoreFailure(self._name, "a write conflicted with another request")
            return existing == content  # a retry may find what our own first attempt wrote

        return await self._call("write", attempt)

    async def copy(self, source: str, target: str) -> None:
        """Copy an object to a key that is free, or that already holds the same content."""
        await self._call("write", partial(self._store.copy, source, target))
        if not await self.exists(target):  # S3 may report an error inside a 200 response
            raise StoreFailure(self._name, "a copy is missing")

    async def get(self, key: str, positions: range | None = None) -> bytes | None:
        return await self._call("read", partial(self._download, key, positions))

    async def exists(self, key: str) -> bool:
        return await self._call("read", partial(self._metadata, key)) is not None

    async def names(self, directory: str) -> list[str]:
        def keys() -> Iterator[str]:
            if directory:  # page by page, because a directory can hold 500,000 objects
                yield from (entry["path"] for page in self._store.list(directory) for entry in page)
            else:
                listing = self._store.list_with_delimiter()
                yield from listing["common_prefixes"]
                yield from (entry["path"] for entry in listing["objects"])

        def names() -> list[str]:
            # Amazon's console creates a folder as an empty object, which has the directory's own name.
            children = (key.removeprefix(f"{directory}/") for key in keys() if key != directory)
            return sorted({child.partition("/")[0] for child in children})

        return await self._call("list", names)

    async def delete(self, keys: Sequence[str]) -> None:
        for start in range(0, len(keys), _DELETIONS_MAX):
            await self._call("delete", partial(self._delete, keys[start : start + _DELETIONS_MAX]))

    async def _call(self, action: Action, request: Callable[[], Result]) -> Result:
        now_s = asyncio.get_running_loop().time
        start_s = now_s()
        pause_s = _FIRST_PAUSE_S
        while True:
            try:
                with self._translating(action):
                    return await run_in_daemon_thread(request)
            except StoreFailure as failure:
                limit_s = self._retry_s if self._has_responded else min(self._retry_s, _FIRST_CONTACT_S)
                if not failure.is_transient or now_s() + pause_s > start_s + limit_s:
                    raise
            await asyncio.sleep(pause_s)
            pause_s = min(2 * pause_s, _PAUSE_S_MAX)

    @contextmanager
    def _translating(self, action: Action) -> Iterator[None]:
        try:
            yield
        except (BaseError, OSError, ValueError) as error:
            failure = explain(error, self._name, action, self._names)
            self._has_responded |= failure.is_response
            raise failure from None
        self._has_responded = True

    # The following methods block. obstore fails a request if it finds `InternalError` or `SlowDown` anywhere
    # in the response, even in a key, so they check whether the request has really failed.

    def _upload(self, key: str, content: bytes | Iterator[bytes]) -> None:
        assert self._uploads is not None, "only S3 has multipart uploads"
        upload_id = os.urandom(16).hex()
        options: Any = {"use_multipart": True, "chunk_size": self._part_bytes, "max_concurrency": 2}
        try:
            with self._translating("write"):
                self._uploads.put(key, content, attributes={_UPLOAD_ID: upload_id}, **options)
        except StoreFailure:
            with suppress(BaseError, OSError):
                if (self._metadata(key) or {}).get(_UPLOAD_ID) == upload_id:
                    return
            raise

    def _delete(self, keys: Sequence[str]) -> None:
        try:
            self._store.delete(keys)
        except FileNotFoundError as error:  # only a directory reports a missing object
            _check_bucket_exists(error)
        except BaseError as error:
            if "</DeleteResult>" not in str(error) or "<Error>" in str(error):
                raise

    def _download(self, key: str, positions: range | None = None) -> bytes | None:
        try:
            if positions is None:
                return bytes(self._store.get(key).bytes())
            return bytes(self._store.get_range(key, start=positions.start, end=positions.stop))
        except FileNotFoundError as error:
            _check_bucket_exists(error)
            return None
        except BaseError as error:
            if "status code: 416" in str(error):  # the range starts beyond the end of the object
                return b""
            raise

    def _metadata(self, key: str) -> dict[str, str] | None:
        with suppress(FileNotFoundError):
            return self._store.get(key, options={"head": True}).attributes
        return None


def _check_bucket_exists(error: FileNotFoundError) -> None:
    if "<Code>NoSuchBucket</Code>" in str(error):
        raise error


async def _prepended(first: Iterable[bytes], rest: AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    for part in first:
        yield part
    async for part in rest:
        yield part
