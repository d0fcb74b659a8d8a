"""Reads a backup, and checks that it is what was written."""

from dataclasses import dataclass, field
from typing import Final

from ottla.backup.errors import DamagedObject
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository

_BYTES_PER_STEP: Final = 8 * 1024 * 1024
_MANIFESTS_PER_STEP: Final = 16


@dataclass(slots=True)
class VerifiedSeries:
    """The intact beginning of a series."""

    series: int
    restore_points: int = 0
    last_point_ms: int = 0
    bytes: int = 0
    gaps: list[str] = field(default_factory=list)
    needs_mirror: bool = False
    """Whether the series leaves history to a mirror, which is not verified here."""
    damage: str | None = None
    """Describes the first damaged object. Later restore points of the series may need that object."""


async def verify(repository: Repository, progress: ProgressCallback = no_progress) -> list[VerifiedSeries]:
    """Check all series, newest first. The batches in an object were checked before it was sealed."""
    lengths = {series: await repository.length(series) for series in await repository.series()}
    results = [VerifiedSeries(series) for series in lengths]
    completed = 0
    for result in results:
        history_object = ""
        try:
            async for manifest, data in repository.read(result.series, range(lengths[result.series])):
                if manifest.history_object != history_object:
                    history_object = manifest.history_object
                    await repository.content(history_object)
                    result.needs_mirror = True
                result.restore_points = manifest.point_count
                result.last_point_ms = manifest.point_ms
                result.bytes += len(data)
                result.gaps = list(map(str, manifest.gaps))
                progress(completed + manifest.number + 1, sum(lengths.values()))
        except DamagedObject as damage:
            result.damage = str(damage)
        completed += lengths[result.series]
    return results


async def verify_next(repository: Repository, last: Manifest, steps: int) -> None:
    """Read the next objects of the series that ends with `last`, and advance its `verified_count`.

    Each step reads about 8 MiB, or 16 manifests. After the last object, the first follows.

    Raises:
        DamagedObject: An object is missing or damaged.
    """
    size = 0
    for _ in range(min(last.number + 1, steps * _MANIFESTS_PER_STEP)):
        manifest = await repository.manifest(last.series, last.verified_count)
        size += len(await repository.content(manifest.data_object)) if manifest.data_object else 0
        last.verified_count = (last.verified_count + 1) % (last.number + 1)
        if size >= steps * _BYTES_PER_STEP:
            return
