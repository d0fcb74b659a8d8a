"""Reads and writes the objects that make up a cluster's backup."""

import asyncio
import os
from collections.abc import AsyncGenerator, Awaitable, Callable, Iterable
from contextlib import aclosing
from functools import partial
from hashlib import sha256
from typing import Final, Self

import msgspec

from ottla.backup.errors import BackupError, ClusterReplaced, ConcurrentWriter, DamagedObject
from ottla.backup.repository.manifest import Manifest, MirroredHistory, pack, unpack
from ottla.backup.repository.read_ahead import READS_MAX, Read, Result, read_ahead
from ottla.backup.repository.sealing import Checksums, Encryption
from ottla.host.ports import ObjectStore, StoreUnavailable
from ottla.protocol.records.buffer import Buffer
from ottla.protocol.topics import METADATA_TOPIC, topic_name_error

FORMAT_VERSION: Final = 1
_HEADER: Final = "backup.json"
_OWNER: Final = "owner"
_CONCURRENT: Final = "Another backup is writing to this URL, so this one is stopping."


class _Header(msgspec.Struct):
    version: int
    salt: bytes | None = None
    """The key derivation salt, or None if the backup isn't encrypted."""
    cluster_id: bytes = b""
    """The cluster id, sealed like any other object so that a wrong key can be detected."""
    nonce: bytes = b""
    """A random value that distinguishes backups of the same cluster, even when there is no salt."""


class Repository:
    """A cluster's backup. Any method may raise StoreUnavailable, and reads may raise DamagedObject."""

    def __init__(
        self, store: ObjectStore, header: bytes, sealing: Encryption | Checksums, cluster_id: str
    ) -> None:
        self._store = store
        self._header = header
        self._sealing = sealing
        self.cluster_id = cluster_id
        self.id = sha256(header).hexdigest()[:32]
        """A unique id for the backup, which stays the same if it moves to another URL."""
        self.remembers_lengths = False
        """Whether `length` only probes for manifests beyond the last known length. This avoids a full
        listing, which can take many requests."""
        self._lengths: dict[int, int] = {}
        self.on_damage: Callable[[DamagedObject], None] | None = None
        """If set, `read` skips corrupt objects and passes their errors to this callback."""

    @classmethod
    async def open(cls, store: ObjectStore, secret: bytes | None) -> Self:
        """Open an existing backup. Pass None as `secret` if it isn't encrypted. Raises BackupError."""
        content = await store.get(_HEADER)
        if content is None:
            raise BackupError(f"No backup found at this URL: {_HEADER} is missing.")

        header = _decode_header(content)
        if header.salt and not secret:
            raise BackupError(
                "The backup is encrypted. Pass its key with --key-file, or set OTTLA_BACKUP_KEY."
            )
        if secret and not header.salt:
            raise BackupError(
                "The backup is not encrypted, although you provided a key. If you made it with a key, "
                "someone has replaced it. Otherwise omit the key."
            )

        sealing = _sealing(secret, header.salt)
        cluster_id = sealing.unseal(_HEADER, header.cluster_id)
        if cluster_id is None:
            raise BackupError(
                f"The key doesn't match this backup, or {_HEADER} is damaged. If the key file was saved "
                "again, check whether it has gained or lost a byte order mark or the UTF-16 encoding."
            )
        return cls(store, header=content, sealing=sealing, cluster_id=cluster_id.decode())

    @classmethod
    async def open_or_create(cls, store: ObjectStore, secret: bytes | None, cluster_id: str) -> Self:
        """Open a backup, first creating one for this cluster if the store is empty. Raises BackupError."""
        names = [name for name in await store.names("") if not name.startswith((".", "lost+found"))]
        if not names:
            salt = os.urandom(16) if secret else None
            sealed_id = _sealing(secret, salt).seal(_HEADER, cluster_id.encode())
            header = _Header(FORMAT_VERSION, salt, bytes(sealed_id), nonce=os.urandom(16))
            await store.create(_HEADER, msgspec.json.encode(header))
        elif _HEADER not in names:
            raise BackupError(
                f"The URL contains {names[0]}, but not a backup. Choose an empty directory or prefix."
            )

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
        """Raise DamagedObject if the store lists fewer objects than were written up to `last`."""
        for kind, count in (("manifests", last.number + 1), ("data", last.data_object_count)):
            directory = f"{last.series:06}/{kind}"
            prefixes = {name.partition("-")[0] for name in await self._store.names(directory)}
            if sum(prefix.isdecimal() and int(prefix) <= last.number for prefix in prefixes) < count:
                raise DamagedObject(f"An object in {directory} is missing.")

        if last.history_object:
            await self.content(last.history_object)

    async def manifest(self, series: int, number: int) -> Manifest:
        path = _manifest_path(series, number)
        manifest = unpack(await self.content(path), Manifest)
        _check_topic_names(path, manifest.topics)
        return manifest

    async def history(self, manifest: Manifest) -> MirroredHistory:
        if not manifest.history_object:
            return MirroredHistory()
        history = unpack(await self.content(manifest.history_object), MirroredHistory)
        _check_topic_names(manifest.history_object, {copy.partition.topic for copy in history.copies})
        return history

    async def read(
        self, series: int, numbers: Iterable[int], needed: dict[int, int] | None = None
    ) -> AsyncGenerator[tuple[Manifest, bytes]]:
        """Yield manifests with their data objects, in the order of `numbers`.

        `needed` maps copy ids to the first offset that the caller needs. Data objects without any needed
        offsets aren't read, and are yielded as empty bytes. By default, every data object is read.
        """

        async def manifest_reads() -> "AsyncGenerator[Read[Manifest | None]]":
            for number in numbers:
                yield 0, partial(self._unless_damaged, partial(self.manifest, series, number))

        async def with_data(manifest: Manifest, size: int) -> tuple[Manifest, bytes]:
            return manifest, await self.content(manifest.data_object) if size else b""

        async def data_reads() -> "AsyncGenerator[Read[tuple[Manifest, bytes] | None]]":
            async with aclosing(read_ahead(manifest_reads())) as manifests:
                async for manifest in manifests:
                    if manifest is not None:
                        size = _needed_size(manifest, needed)
                        yield size, partial(self._unless_damaged, partial(with_data, manifest, size))

        async with aclosing(read_ahead(data_reads())) as objects:
            async for item in objects:
                if item is not None:
                    yield item

    async def write_history(self, manifest: Manifest, history: MirroredHistory) -> int:
        """Write a new segment list for later manifests to refer to, and return its size in bytes."""
        path = f"{manifest.series:06}/history/{manifest.number:010}-{os.urandom(8).hex()}"
        content = pack(history)
        await self.check_writable(manifest.series)
        await self._store.create(path, self._sealing.seal(path, content))
        manifest.history_object = path
        return len(content)

    def report_damage(self, damage: DamagedObject) -> None:
        """Pass the error to `on_damage`, or raise it if no callback is set."""
        if self.on_damage is None:
            raise damage
        self.on_damage(damage)

    async def _unless_damaged(self, read: Callable[[], Awaitable[Result]]) -> Result | None:
        try:
            return await read()
        except DamagedObject as damage:
            self.report_damage(damage)
            return None

    def append(self, manifest: Manifest, *data: Buffer) -> asyncio.Task[None]:
        """Start writing `data` as one object, followed by a snapshot of `manifest`.

        The returned task raises ConcurrentWriter if another process wrote that manifest first.
        """
        # Add a random suffix, in case a killed or concurrent writer left an object with the same number.
        data_path = f"{manifest.series:06}/data/{manifest.number:010}-{os.urandom(8).hex()}"
        manifest.data_object = data_path if data else ""
        manifest.data_object_count += bool(data)
        path = _manifest_path(manifest.series, manifest.number)
        content = pack(manifest)
        earlier = (0, manifest.number - 1) if manifest.number else ()

        async def write() -> None:
            await self.check_writable(manifest.series, earlier)
            if data:
                await self._store.create(data_path, self._sealing.seal(data_path, *data))
            if not await self._store.create(path, self._sealing.seal(path, content)):
                raise ConcurrentWriter(_CONCURRENT)

        return asyncio.create_task(write())

    async def delete(self, series: int, before_last: Callable[[], Awaitable[None]] | None = None) -> None:
        """Delete a series.

        The first manifest is deleted last, after `before_last` has run, so that both steps are repeated if
        the deletion is interrupted.
        """
        first = _manifest_path(series, 0)
        for directory in (f"{series:06}/{kind}" for kind in ("manifests", "data", "history")):
            paths = [f"{directory}/{name}" for name in reversed(await self._store.names(directory))]
            await self._store.delete([path for path in paths if path != first])

        if before_last:
            await before_last()
        await self._store.delete([first])

    async def successor(self) -> str | None:
        """Return the id of the restored cluster that this backup was handed over to, if any."""
        content = await self._store.get(_OWNER)
        return None if content is None else content.decode(errors="replace").strip()

    async def set_successor(self, cluster_id: str) -> None:
        """Hand the backup over to a restored cluster. Raises BackupError if another cluster was first."""
        await self._store.create(_OWNER, cluster_id.encode())
        if (successor := await self.successor()) != cluster_id:
            raise BackupError(f"The backup has already been handed over to cluster {successor}.")

    async def check_writable(self, series: int, numbers: Iterable[int] = ()) -> None:
        """Like `check_present`, but also raise ClusterReplaced if the backup was handed over."""
        if successor := await self.successor():
            raise ClusterReplaced(
                f"The cluster {self.cluster_id} was replaced by the cluster {successor}, which was restored "
                "from this backup. Stop the old cluster, and back up the new cluster to a new URL."
            )
        await self.check_present(series, numbers)

    async def check_is_last(self, manifest: Manifest) -> None:
        """Raise StoreUnavailable if `manifest` is missing, or ConcurrentWriter if a later one exists."""
        await self.check_writable(manifest.series, (0, manifest.number))
        if await self._store.get(_manifest_path(manifest.series, manifest.number + 1)) is not None:
            raise ConcurrentWriter(_CONCURRENT)

    async def check_present(self, series: int, numbers: Iterable[int] = ()) -> None:
        """Raise StoreUnavailable unless the backup's header and these manifests are still in the store.

        A store that was unmounted, emptied or rolled back would still accept new objects, but those objects
        couldn't be restored.
        """
        paths = [_manifest_path(series, number) for number in numbers]
        header, *manifests = await asyncio.gather(*map(self._store.get, [_HEADER, *paths]))
        if header != self._header:
            raise StoreUnavailable(
                f"The URL no longer contains this backup: {_HEADER} is missing or was replaced. Remount the "
                "store, or start a backup with a new URL."
            )
        if None in manifests:
            raise StoreUnavailable(
                f"The object {paths[manifests.index(None)]} has disappeared from the store."
            )

    async def content(self, path: str) -> bytes:
        """Read an object and return its unsealed content."""
        sealed = await self._store.get(path)
        content = None if sealed is None else self._sealing.unseal(path, sealed)
        if content is None:
            raise DamagedObject(f"The object {path} is {'missing' if sealed is None else 'damaged'}.")
        return content


def _check_topic_names(path: str, topics: Iterable[str]) -> None:
    """Raise DamagedObject if a topic name is invalid, because a restore builds paths from these names."""
    if any(topic_name_error(topic) or topic == METADATA_TOPIC for topic in topics):
        raise DamagedObject(f"The object {path} has an invalid topic name.")


def _needed_size(manifest: Manifest, needed: dict[int, int] | None) -> int:
    """Return the size of a manifest's data object, or 0 if none of its offsets are needed."""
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
        raise BackupError(f"The backup uses format {header.version}. Use a newer version of Ottla.")
    return header
