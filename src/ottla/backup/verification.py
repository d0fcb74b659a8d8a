"""Verifies that a backup is intact, and that its mirror holds the segments for all restore points."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ottla.backup.copying.series_history import find_holes
from ottla.backup.errors import DamagedObject
from ottla.backup.mirror.claims import is_mirror_of
from ottla.backup.mirror.stores import keys_of, mirror_owner, segment_keys
from ottla.backup.progress import ProgressCallback, no_progress
from ottla.backup.repository.manifest import Manifest, MirroredHistory
from ottla.backup.repository.points import format_point_time
from ottla.backup.repository.repository import Repository
from ottla.host.ports import ObjectStore
from ottla.server.core.tiering.spans import Span


@dataclass(slots=True)
class VerifiedSeries:
    """The result of verifying a series, up to its first corrupt object."""

    series: int
    restore_points: int = 0
    last_point_ms: int = 0
    bytes: int = 0
    gaps: list[str] = field(default_factory=list)
    needs_mirror: bool = False
    """Whether the series relies on a mirror for its older records."""
    mirror_problem: str | None = None
    """The reason why the mirror can't supply the series' history, if there is one."""
    damage: str | None = None
    """A description of the first corrupt object. Later restore points in the series may depend on that
    object."""


class _MirrorListing(NamedTuple):
    """The segment keys found in a mirror, or the reason why it couldn't be listed."""

    keys: set[str]
    failure: str | None = None

    def problem(self, history: MirroredHistory) -> str | None:
        if self.failure:
            return self.failure

        missing = [key for copy in history.copies for key in keys_of(copy) if key not in self.keys]
        if not missing:
            return None
        return f"The mirror is missing {len(missing)} of its objects, such as {missing[0]}."


class _Holes:
    """Finds restore points that rely on the mirror for offsets that no listed segment covers."""

    def __init__(self) -> None:
        self.point_count = 0
        self.last_point_ms = 0
        self.problem: str | None = None
        """A description of a hole in the latest restore point, if there is one."""
        self._by_copy_id: dict[int, list[Span]] = {}

    def update(self, manifest: Manifest, history: MirroredHistory) -> None:
        """Find the holes in a new segment list.

        Thousands of restore points may share the same list.
        """
        self._by_copy_id = find_holes(manifest, history)

    def add_point(self, point: Manifest) -> None:
        problems = (
            f"The offsets {hole.start} to {hole.end - 1} of {partition} were not mirrored."
            for partition, copy in point.copies()
            for hole in self._by_copy_id.get(copy.id, ())
            if hole.end > copy.log_start_offset
        )
        self.problem = next(problems, None)
        if self.problem:
            self.point_count += 1
            self.last_point_ms = point.point_ms


async def verify(
    repository: Repository, progress: ProgressCallback = no_progress, mirror: ObjectStore | None = None
) -> list[VerifiedSeries]:
    """Verify every series, newest first.

    Batches aren't validated again, because that was done before their object was sealed. The `mirror` is
    listed but not read, since it may hold years of history. Raises StoreUnavailable.
    """
    lengths = {series: await repository.length(series) for series in await repository.series()}
    # List the mirror last, because a running backup writes to the mirror first.
    listing = await _list_mirror(mirror, repository.cluster_id)
    results = []
    completed = 0

    def on_manifest() -> None:
        nonlocal completed
        completed += 1
        progress(completed, sum(lengths.values()))

    for series, length in lengths.items():
        results.append(
            await _verify_series(repository, series, length=length, listing=listing, on_manifest=on_manifest)
        )
    return results


def is_restorable(results: Sequence[VerifiedSeries]) -> bool:
    """Return whether there is at least one restore point, and no required object is missing."""
    has_problem = any(result.damage or result.mirror_problem for result in results)
    return any(result.restore_points for result in results) and not has_problem


async def _list_mirror(mirror: ObjectStore | None, cluster_id: str) -> _MirrorListing:
    if mirror is None:
        return _MirrorListing(set(), "Its history is in a mirror, which was not checked. Add --mirror URL.")
    if not await is_mirror_of(mirror, cluster_id):
        owner = mirror_owner(cluster_id)
        return _MirrorListing(
            set(), f"The mirror is empty, or its `owner` object does not contain `{owner}`."
        )
    return _MirrorListing(await segment_keys(mirror))


async def _verify_series(
    repository: Repository,
    series: int,
    *,
    length: int,
    listing: _MirrorListing,
    on_manifest: Callable[[], None],
) -> VerifiedSeries:
    result = VerifiedSeries(series)
    history_object = ""
    holes = _Holes()

    try:
        async for manifest, data in repository.read(series, range(length)):
            if manifest.history_object != history_object:
                history_object = manifest.history_object
                history = await repository.history(manifest)
                holes.update(manifest, history)
                result.needs_mirror = True
                result.mirror_problem = listing.problem(history)  # the list only grows
            if manifest.point and (listing.failure or not result.mirror_problem):
                holes.add_point(manifest)
                result.restore_points = manifest.point_count
                result.last_point_ms = manifest.point_ms

            result.bytes += len(data)
            result.gaps = list(map(str, manifest.gaps))
            on_manifest()
    except DamagedObject as damage:
        result.damage = str(damage)

    result.mirror_problem = result.mirror_problem or holes.problem

    # An initial backup creates such restore points while its mirror is still filling. They are never
    # repaired, so they don't fail the verification.
    if holes.point_count and not result.mirror_problem:
        result.restore_points -= holes.point_count
        result.gaps.append(
            f"Earlier restore points not counted because of missing history: {holes.point_count}, the last "
            f"at {format_point_time(holes.last_point_ms)}."
        )
    return result
