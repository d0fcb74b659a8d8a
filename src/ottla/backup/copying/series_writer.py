"""Packs chunks from many partitions into a series' data objects."""

import asyncio
from typing import Final

from ottla.backup.repository.manifest import Chunk, Manifest, PartitionCopy, RestorePoint
from ottla.backup.repository.repository import Repository

_OBJECT_BYTES_MIN: Final = 4 * 1024 * 1024
_IDLE_INTERVAL_MS: Final = 5 * 60_000


class SeriesWriter:
    """Appends to a series, uploading one object at a time in the background. Unusable after an error."""

    def __init__(self, repository: Repository, last: Manifest) -> None:
        self._repository = repository
        self._chunks: list[Chunk] = []
        self._batches: list[bytes] = []
        self._upload: asyncio.Task[None] | None = None
        self._last_content: object = None
        self.manifest = last
        """The next manifest to write. Its copies include chunks that haven't been written yet."""

    def add(self, copy: PartitionCopy, batches: memoryview) -> None:
        """Buffer the batches that were just appended to `copy`."""
        self._chunks.append(Chunk(copy.id, len(batches), copy.end_offset))
        # Copy the bytes, because a view would keep the whole fetch response in memory, and `is_full` wouldn't
        # count that memory. The waste adds up when responses consist mostly of transaction states, which the
        # backup reads but doesn't store.
        self._batches.append(bytes(batches))
        copy.size += len(batches)
        self.manifest.series_bytes += len(batches)

    @property
    def is_full(self) -> bool:
        return sum(map(len, self._batches)) >= _OBJECT_BYTES_MIN

    async def flush(self) -> None:
        """Start uploading any buffered chunks."""
        if self._chunks:
            await self._write(None)

    async def write_point(self, point: RestorePoint, time_ms: int) -> None:
        """Write all chunks and a restore point, and wait until they are durable.

        If the previous restore point is recent and has the same content, only check that the previous point
        is still in the store.
        """
        manifest = self.manifest
        manifest.confirmed_ms = time_ms
        content = point, _extent(manifest)
        if content == self._last_content and 0 <= time_ms - manifest.point_ms < _IDLE_INTERVAL_MS:
            await self._repository.check_is_last(manifest)
            return

        self._last_content = content
        manifest.point_ms = max(time_ms, manifest.point_ms + 1)  # increases even if the clock was set back
        manifest.first_point_ms = manifest.first_point_ms or manifest.point_ms
        manifest.point_number = manifest.number + 1
        manifest.point_count += 1

        await self._write(point)
        await self._finish_upload()

    def close(self) -> None:
        """Cancel any upload in progress."""
        if self._upload is not None:
            self._upload.cancel()

    async def _write(self, point: RestorePoint | None) -> None:
        await self._finish_upload()
        self.manifest.number += 1
        self.manifest.chunks = self._chunks
        self.manifest.point = point
        self._upload = self._repository.append(self.manifest, *self._batches)
        self._chunks = []
        self._batches = []

    async def _finish_upload(self) -> None:
        if self._upload is not None:
            await self._upload


def _extent(manifest: Manifest) -> object:
    """Return the parts of a manifest that affect a restore, as a comparable value."""
    return (
        manifest.series_bytes,
        manifest.history_object,
        [
            (partition, copy.id, copy.log_start_offset, copy.end_offset, copy.leader_epoch, copy.replicas)
            for partition, copy in manifest.copies()
        ],
    )
