"""Reads the batches of a restore point."""

from collections.abc import AsyncGenerator, Container, Iterable
from contextlib import aclosing

from ottla.backup.progress import ProgressCallback
from ottla.backup.repository.manifest import Manifest, PartitionCopy, RestorePoint
from ottla.backup.repository.repository import Repository
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.buffer import Buffer


async def restored_batches(
    repository: Repository,
    manifest: Manifest,
    partitions: Container[TopicPartition],
    progress: ProgressCallback,
    about: Iterable[str] | None = None,
) -> AsyncGenerator[tuple[TopicPartition, Buffer]]:
    """Yield runs of batches, in the order of each partition.

    A transaction that has no marker at the end counts as aborted. So does a transaction that is rolled back.
    With `about`, objects are left out that concern none of these topics.
    """
    wanted = {copy.id: (partition, copy) for partition, copy in manifest.copies() if partition in partitions}
    starts = {copy.id: copy.start_offset for _, copy in wanted.values()}
    reopened: dict[int, set[int]] = {copy_id: set() for copy_id in wanted}
    numbers = manifest.steps_of(about or {partition.topic for partition, _ in wanted.values()})
    async with aclosing(repository.read(manifest.series, numbers, starts)) as objects:
        async for step, data in objects:
            rest = memoryview(data)
            for chunk in step.chunks:
                if chunk.end_offset > starts.get(chunk.copy_id, chunk.end_offset):
                    partition, copy = wanted[chunk.copy_id]
                    if kept := _apply_point(
                        rest[: chunk.size], copy, manifest.restore_point, reopened[copy.id]
                    ):
                        yield partition, kept
                rest = rest[chunk.size :]
            progress(step.series_bytes, manifest.series_bytes)


def _apply_point(chunk: memoryview, copy: PartitionCopy, point: RestorePoint, reopened: set[int]) -> bytes:
    """Leave out deleted batches, late positions, and a producer's markers from a rolled back commit on.

    `reopened` collects the ids of these producers.
    """
    rolled_back = point.rolled_back.get(copy.id, ())
    positions_end = point.position_ends.get(copy.id, copy.end_offset)
    kept: list[Buffer] = []
    for position, header in batches(chunk):
        if header.base_offset in rolled_back:
            assert header.is_control, "only markers are rolled back"
            reopened.add(header.producer_id)
        is_late = header.base_offset >= positions_end and not header.is_transactional
        is_reopened = header.is_control and header.producer_id in reopened
        if header.last_offset >= copy.start_offset and not is_late and not is_reopened:
            kept.append(chunk[position : position + header.size])
    return b"".join(kept)
