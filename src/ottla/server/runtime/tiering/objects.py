"""Uploads, downloads and deletes the objects that make up remote segments (`RemoteStorageManager`)."""

import asyncio
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Final, NamedTuple, TypeVar

import msgspec

from ottla.host.ports import ObjectStore, StoreUnavailable
from ottla.protocol.ids import Offset
from ottla.protocol.records.crc32c import crc32c
from ottla.protocol.uuid import is_restored
from ottla.server.config.tiering import StoreSettings
from ottla.server.core.log.files.checkpoint_file import CheckpointDamaged
from ottla.server.core.log.leader_epochs import decode_epochs
from ottla.server.core.log.producers import snapshots as producer_snapshots
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.replication.throttle import UNLIMITED, Throttle
from ottla.server.core.tiering import layout
from ottla.server.core.tiering.layout import (
    INDEXES,
    LOG,
    MANIFEST,
    CorruptRemoteSegment,
    Indexes,
    Manifest,
    UndecryptableCopy,
)
from ottla.server.core.tiering.records import RemoteSegmentMetadata
from ottla.server.runtime.loop.clock import Clock
from ottla.server.runtime.tiering.counts import TierCounts
from ottla.server.runtime.tiering.encryption import Cipher, KeyRing, MissingKeyPair

Result = TypeVar("Result")
_UPLOADS_MAX: Final = 4
_THROTTLED_S: Final = 0.1


class StoredCopy(NamedTuple):
    """Everything that a broker needs in order to read a remote segment's blocks."""

    manifest: Manifest
    cipher: Cipher
    indexes: Indexes
    checksums: Sequence[int]
    """The checksum of each stored chunk. Segments uploaded by Apache Kafka don't have any."""


class Objects:
    """Provides access to the remote segments in an object store.

    All methods can raise StoreUnavailable, and downloads can also raise CorruptRemoteSegment.
    """

    def __init__(
        self,
        store: ObjectStore,
        settings: StoreSettings,
        clock: Clock,
        uploads: Throttle,
        downloads: Throttle,
        *,
        cluster_id: str,
    ) -> None:
        """Raises ConfigException if the keys can't be read."""
        self._cluster_id = cluster_id
        self._owner_key = settings.key_prefix + layout.OWNER
        self.counts: defaultdict[str, TierCounts] = defaultdict(TierCounts)
        """The counters for each topic."""
        self._store = store
        self._keys = KeyRing(settings.key_pairs, settings.key_pair_id)
        self._chunk_bytes = settings.chunk_bytes
        self._key = partial(layout.object_key, settings.key_prefix)
        self._clock = clock
        self._upload_throttle = uploads
        self._download_throttle = downloads
        self.upload_slots = asyncio.Semaphore(_UPLOADS_MAX)
        """Callers of `upload` must hold a slot, which limits the memory used for indexes and chunks."""

    async def upload(
        self, copy: RemoteSegmentMetadata, indexes: Indexes, read: Callable[[int, int], Awaitable[bytes]]
    ) -> None:
        """Write or replace a segment's objects. `read` is called with a segment position and a size."""
        counts = self.counts[copy.partition.topic]
        cipher = self._keys.new_cipher()
        checksums: list[int] = []

        def seal(data: bytes) -> bytes:
            starts = range(0, len(data), self._chunk_bytes)
            chunks = [cipher.encrypt(data[start : start + self._chunk_bytes]) for start in starts]
            checksums.extend(map(crc32c, chunks))
            return b"".join(chunks)

        async def blocks() -> AsyncIterator[bytes]:
            for position in range(0, copy.size, manifest.block_bytes):
                size = min(manifest.block_bytes, copy.size - position)
                await self._throttle(self._upload_throttle, size)
                yield await asyncio.to_thread(seal, await read(position, size))

        stored = await asyncio.to_thread(lambda: Indexes(*map(cipher.encrypt, indexes)))
        manifest = layout.new_manifest(copy, stored, self._chunk_bytes, cipher.overhead, cipher.wrapped_key)

        counts.copies += 1
        try:
            await self._check_owner()
            await self._store.put(self._key(copy, LOG), blocks())
            await self._store.put(
                self._key(copy, INDEXES), as_single_part(layout.encode_indexes(stored, checksums))
            )
            await self._store.put(self._key(copy, MANIFEST), as_single_part(msgspec.json.encode(manifest)))
        except StoreUnavailable:
            counts.copy_errors += 1
            raise
        counts.copy_bytes += copy.size

    async def open(self, copy: RemoteSegmentMetadata) -> StoredCopy:
        """Download the manifest and the indexes."""

        def read_manifest(content: bytes) -> tuple[Manifest, Cipher]:
            manifest = layout.decode_manifest(content, copy)
            return manifest, self._keys.cipher_of(manifest.encryption)

        def read_indexes(content: bytes) -> StoredCopy:
            stored, checksums = layout.decode_indexes(content, manifest)
            return StoredCopy(manifest, cipher, Indexes(*map(cipher.decrypt, stored)), checksums)

        manifest, cipher = await self._download(copy, MANIFEST, None, read_manifest)
        return await self._download(copy, INDEXES, None, read_indexes)

    async def is_encrypted(self, copy: RemoteSegmentMetadata) -> bool:
        """Return whether a segment was uploaded with encryption. This doesn't need its key pair."""
        manifest = await self._download(copy, MANIFEST, None, lambda data: layout.decode_manifest(data, copy))
        return manifest.encryption is not None

    async def prefix(self, copy: RemoteSegmentMetadata, start: int) -> RemotePrefix:
        """Download what a replica needs in order to continue its log after `copy`.

        `start` is the offset at which the replica's log will start.
        """
        indexes = (await self.open(copy)).indexes

        key = self._key(copy, INDEXES)
        try:
            producer_snapshots.decode(indexes.producer_snapshot)
            epochs = decode_epochs(key, indexes.leader_epoch)
        except (producer_snapshots.SnapshotDamaged, CheckpointDamaged) as damage:
            raise CorruptRemoteSegment(f"The object {key} is damaged: {damage}.") from None
        return RemotePrefix(Offset(start), Offset(copy.end_offset), epochs, indexes.producer_snapshot)

    async def mirror(self, copy: RemoteSegmentMetadata, target: ObjectStore) -> None:
        """Verify a segment's objects, and write them unchanged to `target` without the key prefix."""
        stored = await self.open(copy)
        indexes = await self._download(copy, INDEXES, None, bytes)
        manifest = await self._download(copy, MANIFEST, None, bytes)

        key = partial(layout.object_key, "", copy)
        numbers = range(stored.manifest.block_count)
        await target.put(
            key(LOG), (await self.block(copy, stored, number, is_raw=True) for number in numbers)
        )
        await target.put(key(INDEXES), as_single_part(indexes))

        # Write the manifest last and atomically, so that a listing shows whether the segment is complete.
        if not await target.create(key(MANIFEST), manifest):
            await target.put(key(MANIFEST), as_single_part(manifest))

    async def block(
        self, copy: RemoteSegmentMetadata, stored: StoredCopy, number: int, *, is_raw: bool = False
    ) -> bytes:
        """Download and verify a block of the segment. If `is_raw` is true, return it as stored."""
        chunks = stored.manifest.chunks_of(number)
        positions = range(chunks[min(chunks)].start, chunks[max(chunks)].stop)
        block_bytes = stored.manifest.block_bytes

        def unseal(content: bytes) -> bytes:
            parts = []
            for index, chunk in chunks.items():
                data = content[chunk.start - positions.start : chunk.stop - positions.start]
                if stored.checksums and stored.checksums[index] != crc32c(data):
                    raise ValueError(f"its chunk {index} has the wrong checksum")
                parts.append(stored.cipher.decrypt(data))
            if sum(map(len, parts)) != min(block_bytes, copy.size - number * block_bytes):
                raise ValueError("it is too short")
            return content if is_raw else b"".join(parts)

        await self._throttle(self._download_throttle, len(positions))
        return await self._download(copy, LOG, positions, unseal)

    async def delete(self, copies: Sequence[RemoteSegmentMetadata]) -> None:
        """Delete the objects for some of one topic's remote segments."""
        counts = self.counts[copies[0].partition.topic]
        counts.deletes += len(copies)
        try:
            await self._check_owner()
            await self._store.delete(
                [self._key(copy, suffix) for copy in copies for suffix in (MANIFEST, INDEXES, LOG)]
            )
        except StoreUnavailable:
            counts.delete_errors += len(copies)
            raise

    async def owner(self) -> str | None:
        """Return the owner that is allowed to modify the store, or None if none is recorded."""
        return await read_owner(self._store, self._owner_key)

    async def _check_owner(self) -> None:
        """Raise StoreUnavailable unless this cluster may modify the store.

        A restored cluster has the same topic ids as the original, and would otherwise expire the original's
        objects.
        """
        owner = await self.owner()
        if owner != self._cluster_id and (owner is not None or is_restored(self._cluster_id)):
            raise StoreUnavailable(
                f"Cluster {self._cluster_id} has read-only access to its store, whose owner is "
                f"{owner or 'not named'}. If the restore was not a drill, run `ottla backup hand-over`."
            )

    async def _download(
        self,
        copy: RemoteSegmentMetadata,
        suffix: str,
        positions: range | None,
        decode: Callable[[bytes], Result],
    ) -> Result:
        counts = self.counts[copy.partition.topic]
        key = self._key(copy, suffix)
        with _counting_fetch(counts):
            content = await self._store.get(key, positions)
            if content is None:
                raise CorruptRemoteSegment(f"The object {key} is missing from the store.")
            counts.fetch_bytes += len(content)
            try:
                return await asyncio.to_thread(decode, content)
            except MissingKeyPair as error:
                raise UndecryptableCopy(f"The object {key} is unreadable: {error}.") from None
            except ValueError as error:
                raise CorruptRemoteSegment(f"The object {key} is damaged or unreadable: {error}.") from None

    async def _throttle(self, throttle: Throttle, size: int) -> None:
        while throttle.is_exceeded(self._clock.mono_ms()):  # noqa: ASYNC110  # there is no event to wait for
            await asyncio.sleep(_THROTTLED_S)
        if throttle.bytes_per_s != UNLIMITED:
            throttle.record(size, self._clock.mono_ms())


async def read_owner(store: ObjectStore, key: str = layout.OWNER) -> str | None:
    """Read the object that records a store's owner. Raises StoreUnavailable."""
    content = await store.get(key)
    return None if content is None else content.decode(errors="replace").strip()


@contextmanager
def _counting_fetch(counts: TierCounts) -> Iterator[None]:
    counts.fetches += 1
    try:
        yield
    except (StoreUnavailable, CorruptRemoteSegment):
        counts.fetch_errors += 1
        raise


async def as_single_part(content: bytes) -> AsyncIterator[bytes]:
    """Yield `content` as a single part, for passing a small object to `ObjectStore.put`."""
    yield content
