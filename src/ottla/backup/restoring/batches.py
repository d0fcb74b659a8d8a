"""Reads the batches that belong to a restore point."""

from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing
from typing import Final, NamedTuple

from ottla.backup.progress import ProgressCallback
from ottla.backup.repository.manifest import Manifest, PartitionCopy, RestorePoint
from ottla.backup.repository.repository import Repository
from ottla.protocol.ids import TopicPartition
from ottla.protocol.records.batch import batches
from ottla.protocol.records.buffer import Buffer

_NO_CHANGES: Final = RestorePoint(brokers=[], metadata=[], omissions=[], position_ends={}, rolled_back={})


class Reading(NamedTuple):
    """The part of a series to read."""

    numbers: Sequence[int]
    """The manifest numbers, in ascending order."""
    starts: dict[int, int]
    """The first offset to read from each required copy, keyed by copy id."""
    applies_point: bool = True
    """If false, batches are returned exactly as they were copied, and the manifest doesn't need a restore
    point."""


async def restored_batches(
    repository: Repository, manifest: Manifest, reading: Reading, progress: ProgressCallback
) -> AsyncGenerator[tuple[int, TopicPartition, Buffer]]:
    """Yield runs of batches with their manifest numbers, in offset order within each partition.

    A transaction counts as aborted if it is rolled back, or if it still has no marker at the end.
    """
    starts = reading.starts
    copies = {copy.id: (partition, copy) for partition, copy in manifest.copies()}
    point = manifest.restore_point if reading.applies_point else _NO_CHANGES
    reopened: dict[int, set[int]] = {copy_id: set() for copy_id in starts}

    async with aclosing(repository.read(manifest.series, reading.numbers, starts)) as objects:
        async for step, data in objects:
            rest = memoryview(data)
            for chunk in step.chunks:
                if chunk.end_offset > starts.get(chunk.copy_id, chunk.end_offset):
                    partition, copy = copies[chunk.copy_id]
                    if kept := apply_point(rest[: chunk.size], copy, point, reopened[copy.id]):
                        yield step.number, partition, kept
                rest = rest[chunk.size :]
            progress(step.series_bytes, manifest.series_bytes)


def apply_point(chunk: memoryview, copy: PartitionCopy, point: RestorePoint, reopened: set[int]) -> bytes:
    """Filter a chunk down to the batches that belong to a restore point.

    This drops batches that are outside the copy, and group positions that were written after the cut. If a
    producer's commit is rolled back, that producer's markers are dropped from the commit onwards, and its id
    is added to `reopened`.
    """
    rolled_back = point.rolled_back.get(copy.id, ())
    positions_end = point.position_ends.get(copy.id, copy.end_offset)

    kept: list[Buffer] = []
    run_start = 0
    run_end = 0
    for position, header in batches(chunk):
        if header.base_offset in rolled_back:
            assert header.is_control, "only markers are rolled back"
            reopened.add(header.producer_id)
        is_inside = header.last_offset >= copy.start_offset and header.base_offset < copy.end_offset
        is_late = header.base_offset >= positions_end and not header.is_transactional
        is_reopened = header.is_control and header.producer_id in reopened
        run_end = position + header.size
        if not is_inside or is_late or is_reopened:
            if run_start < position:
                kept.append(chunk[run_start:position])
            run_start = run_end

    return b"".join([*kept, chunk[run_start:run_end]])
