"""Reads and writes the objects of one cluster's backup."""

import asyncio
import os
import zlib
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable
from contextlib import aclosing, suppress
from functools import partial
from typing import Final, Self

import msgspec

from ottla.backup.errors import BackupError, ConcurrentWriter, DamagedObject
from ottla.backup.repository.manifest import HistoryObject, Manifest
from ottla.backup.repository.read_ahead import READS_MAX, Read, Result, read_ahead
from ottla.backup.repository.sealing import Checksums, Encryption
from ottla.host.ports import ObjectStore, StoreUnavailable

FORMAT_VERSION: Final = 1
_HEADER: Final = "backup.json"
_HISTORY: Final = "history"
_CONCURRENT: Final = "Another backup is writing to this URL, so this one stops."


class _Header(msgspec.Struct):
    version: int
    salt: bytes | None = None
    """None if the backup is not encrypted."""
    cluster_id: bytes = b""
    """Sealed like an object, so that it reveals a wrong key."""


class Repository:
    """The backup of one cluster. All methods raise StoreUnavailable, and reads also DamagedObject."""

    def __init__(
        self, store: ObjectStore, header: bytes, sealing: Encryption | Checksums, cluster_id: str
    ) -> None:
        self._store = store
        self._header = header
        self._sealing = sealing
        self.cluster_id = cluster_id
        self.remembers_lengths = False
        """Whether `length` looks only for later manifests, because a listing can take many requests."""
        self._lengths: dict[int, int] = {}
        self.on_damage: Callable[[DamagedObject], None] | None = None
        """If set, `read` passes the errors of damaged objects here, and leaves these objects out."""

    @classmethod
    async def open(cls, store: ObjectStore, secret: bytes | None) -> Self:
        """Open an existing backup. `secret` is None without encryption. Raises BackupError."""
        content = await store.get(_HEADER)
        if content is None:
            raise BackupError(f"The URL has no backup: {_HEADER} is missing.")
        header = _decode_header(content)
        if header.salt and not secret:
            raise BackupError(
                "The backup is encrypted. Name its key with --key-file, or set OTTLA_BACKUP_KEY."
            )
        if secret and not header.salt:
            raise BackupError(
                "The backup is not encrypted, although you gave a key. If you made it with a key, someone "
                "has replaced it. Otherwise leave out the key."
            )
        sealing = _sealing(secret, header.salt)
        cluster_id = sealing.unseal(_HEADER, header.cluster_id)
        if cluster_id is None:
            raise BackupError(f"The key is not the key of this backup, or {_HEADER} is damaged.")
        return cls(store, header=content, sealing=sealing, cluster_id=cluster_id.decode())

    @classmethod
    async def open_or_create(cls, store: ObjectStore, secret: bytes | None, cluster_id: str) -> Self:
        """Open a backup. In an empty store, create it for this cluster first. Raises BackupError."""
        names = [name for name in await store.names("") if not name.startswith((".", "lost+found"))]
        if not names:
            salt = os.urandom(16) if secret else None
            header = _Header(FORMAT_VERSION, salt, _sealing(secret, salt).seal(_HEADER, cluster_id.encode()))
            await store.create(_HEADER, msgspec.json.encode(header))
        elif _HEADER not in names:
            raise BackupError(f"The URL has {names[0]}, but no backup. Choose an empty directory or prefix.")
        return await cls.open(store, secret)

    async def series(self) -> list[int]:
        """Return the numbers of all series, newest first."""
        return [int(name) for name in reversed(await self._store.names("")) if name.isdecimal()]

    async def length(self, series: int) -> int:
        """Return the number of manifests in a series."""
        if self.remembers_lengths and series in self._lengths:
            for length in range(self._lengths[series], self._lengths[series] + READS_MAX):
                if await self._store.get(_manifest_path(series, length)) is None:
                    self._lengths[series] = length
                    return length
        names = await self._store.names(f"{series:06}/manifests")
        self._lengths[series] = max((int(name) + 1 for name in names if name.isdecimal()), default=0)
        return self._lengths[series]

    async def check_listing(self, last: Manifest) -> None:
        """Raise DamagedObject if the store lists fewer objects than the series had up to `last`."""
        for kind, count in (("manifests", last.number + 1), ("data", last.data_object_count)):
            directory = f"{last.series:06}/{kind}"
            prefixes = {name.partition("-")[0] for name in await self._store.names(directory)}
            if sum(prefix.isdecimal() and int(prefix) <= last.number for prefix in prefixes) < count:
                raise DamagedObject(f"An object in {directory} is missing.")

    async def check_history(self, last: Manifest) -> list[str]:
        """Return the sorted paths of a series' history objects. Raise DamagedObject if one is not listed."""
        used = {shared.path for shared in await self.history_objects(last)}
        if used and (missing := used - await self.history_paths(last.series)):
            raise DamagedObject(f"The object {min(missing)} is missing.")
        return sorted(used)

    async def manifest(self, series: int, number: int) -> Manifest:
        content = await self.content(_manifest_path(series, number))
        return msgspec.msgpack.decode(zlib.decompress(content), type=Manifest)

    async def read(
        self, series: int, numbers: Iterable[int], needed: dict[int, int] | None = None
    ) -> AsyncGenerator[tuple[Manifest, bytes]]:
        """Yield the `parts` of manifests with their data objects, in the order of `numbers`.

        `needed` has the first needed offset by copy id. A data object without such offsets is not read, and
        is yielded as empty. By default, all data objects are read.
        """

        async def manifest_reads() -> "AsyncGenerator[Read[Manifest | None]]":
            for number in numbers:
                yield 0, partial(self._unless_damaged, partial(self.manifest, series, number))

        async def with_data(manifest: Manifest, size: int) -> tuple[Manifest, bytes]:
            return manifest, await self.content(manifest.data_object) if size else b""

        async def data_reads() -> "AsyncGenerator[Read[tuple[Manifest, bytes] | None]]":
            async with aclosing(read_ahead(manifest_reads())) as manifests:
                async for manifest in manifests:
                    for part in () if manifest is None else manifest.parts():
                        size = _needed_size(part, needed)
                        yield size, partial(self._unless_damaged, partial(with_data, part, size))

        async with aclosing(read_ahead(data_reads())) as objects:
            async for found in objects:
                if found is not None:
                    yield found

    async def history_objects(self, last: Manifest) -> list[HistoryObject]:
        """Return the history objects of the series that ends with `last`, in the order of their steps."""
        numbers = range(1, last.last_history_number + 1)
        async with aclosing(self.read(last.series, numbers, needed={})) as parts:
            return [shared async for part, _ in parts for shared in part.history]

    async def history_paths(self, series_max: int) -> set[str]:
        """Return the history objects in the store that the series up to `series_max` have written."""
        writers = (name for name in await self._store.names(_HISTORY) if name.isdecimal())
        directories = [f"{_HISTORY}/{name}" for name in writers if int(name) <= series_max]
        return {
            f"{directory}/{name}" for directory in directories for name in await self._store.names(directory)
        }

    async def create_history_object(self, series: int, data: bytes) -> str:
        """Write an object that outlives its series, and return its path."""
        path = f"{_HISTORY}/{series:06}/{os.urandom(16).hex()}"
        await self.check_present(series)
        await self._store.create(path, self._sealing.seal(path, data))
        return path

    async def _unless_damaged(self, read: Callable[[], Awaitable[Result]]) -> Result | None:
        try:
            return await read()
        except DamagedObject as damage:
            if self.on_damage is None:
                raise
            self.on_damage(damage)
            return None

    def append(self, manifest: Manifest, data: bytes) -> asyncio.Task[None]:
        """Start to write `data`, and then `manifest` as it is now. The task raises ConcurrentWriter."""
        # A killed or concurrent writer may have left a data object with the same number.
        data_path = f"{manifest.series:06}/data/{manifest.number:010}-{os.urandom(8).hex()}"
        manifest.data_object = data_path if data else ""
        manifest.data_object_count += bool(data)
        path = _manifest_path(manifest.series, manifest.number)
        content = zlib.compress(msgspec.msgpack.encode(manifest), level=1)
        earlier = (0, manifest.number - 1) if manifest.number else ()

        async def write() -> None:
            await self.check_present(manifest.series, earlier)
            if data:
                await self._store.create(data_path, self._sealing.seal(data_path, data))
            if not await self._store.create(path, self._sealing.seal(path, content)):
                raise ConcurrentWriter(_CONCURRENT)

        return asyncio.create_task(write())

    async def delete(self, series: int) -> None:
        """Delete a series. Its first manifest goes last, so that an interrupted deletion is continued."""
        await self.check_present(series)
        first = _manifest_path(series, 0)
        for directory in (f"{series:06}/manifests", f"{series:06}/data"):
            paths = [f"{directory}/{name}" for name in reversed(await self._store.names(directory))]
            await self._store.delete([path for path in paths if path != first])
        with suppress(DamagedObject):  # the deletion of the damaged series will try again
            await self._delete_unused_history(series)
        await self._store.delete([first])

    async def _delete_unused_history(self, deleted: int) -> None:
        unused = await self.history_paths(deleted)
        for series in await self.series() if unused else ():
            if series != deleted and (length := await self.length(series)):
                used = await self.history_objects(await self.manifest(series, length - 1))
                unused -= {shared.path for shared in used}
        if unused:
            await self._store.delete(sorted(unused))

    async def check_is_last(self, manifest: Manifest) -> None:
        """Raise StoreUnavailable if the store has lost `manifest`, and ConcurrentWriter if it has a later one."""
        await self.check_present(manifest.series, (0, manifest.number))
        if await self._store.get(_manifest_path(manifest.series, manifest.number + 1)) is not None:
            raise ConcurrentWriter(_CONCURRENT)

    async def check_present(self, series: int, numbers: Iterable[int] = ()) -> None:
        """Raise StoreUnavailable unless the store still has this backup's header, and these manifests.

        A store that was unmounted, emptied or rolled back accepts new objects, but they can't be restored.
        """
        paths = [_manifest_path(series, number) for number in numbers]
        header, *manifests = await asyncio.gather(*map(self._store.get, [_HEADER, *paths]))
        if header != self._header:
            raise StoreUnavailable(
                f"The URL no longer has this backup: {_HEADER} is missing or replaced. Mount the store "
                "again, or start a backup with a new URL."
            )
        if None in manifests:
            raise StoreUnavailable(f"The store has lost the object {paths[manifests.index(None)]}.")

    async def content(self, path: str) -> bytes:
        """Return the unsealed content of an object."""
        sealed = await self._store.get(path)
        content = None if sealed is None else self._sealing.unseal(path, sealed)
        if content is None:
            raise DamagedObject(f"The object {path} is {'missing' if sealed is None else 'damaged'}.")
        return content


def _needed_size(manifest: Manifest, needed: dict[int, int] | None) -> int:
    """Return the size of a manifest's data object, or 0 if it has no needed offset."""
    is_needed = any(
        needed is None or chunk.end_offset > needed.get(chunk.copy_id, chunk.end_offset)
        for chunk in manifest.chunks
    )
    return sum(chunk.size for chunk in manifest.chunks) if is_needed else 0


def _manifest_path(series: int, number: int) -> str:
    return f"{series:06}/manifests/{number:010}"


def _sealing(secret: bytes | None, salt: bytes | None) -> Encryption | Checksums:
    return Encryption(secret, salt) if secret and salt else Checksums()


def _decode_header(content: bytes) -> _Header:
    try:
        header = msgspec.json.decode(content, type=_Header)
    except (msgspec.DecodeError, UnicodeDecodeError):
        raise BackupError(f"The object {_HEADER} is damaged.") from None
    if header.version != FORMAT_VERSION:
        raise BackupError(f"The backup has the format {header.version}. Use a newer version of Ottla.")
    return header
