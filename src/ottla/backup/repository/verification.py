"""Reads a whole backup, and checks that it is what was written."""

from dataclasses import dataclass, field

from ottla.backup.errors import DamagedObject
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.repository import Repository


@dataclass(slots=True)
class VerifiedSeries:
    """The intact beginning of a series."""

    series: int
    restore_points: int = 0
    last_point_ms: int = 0
    bytes: int = 0
    gaps: list[str] = field(default_factory=list)
    damage: str | None = None
    """Describes the first damaged object. Later restore points of the series may need that object."""


async def verify(repository: Repository, progress: ProgressCallback = no_progress) -> list[VerifiedSeries]:
    """Check all series, newest first. The batches in an object were checked before it was sealed."""
    lengths = {series: await repository.length(series) for series in await repository.series()}
    results = [VerifiedSeries(series) for series in lengths]
    completed = 0
    for result in results:
        try:
            async for manifest, data in repository.read(result.series, range(lengths[result.series])):
                result.restore_points = manifest.point_count
                result.last_point_ms = manifest.point_ms
                result.bytes += len(data)
                result.gaps = list(map(str, manifest.gaps))
                completed += 1
                progress(completed, sum(lengths.values()))
        except DamagedObject as damage:
            result.damage = str(damage)
    return results
