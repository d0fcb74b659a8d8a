"""Finds the restore points in a backup."""

import logging
from collections.abc import AsyncGenerator, Callable, Collection, Iterable
from contextlib import aclosing
from datetime import UTC, datetime

from ottla.backup.errors import BackupError, DamagedObject
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository

_log = logging.getLogger("ottla.backup")


def format_point_time(time_ms: int) -> str:
    """Format a time so that `--at` parses it back to the same millisecond."""
    return f"{datetime.fromtimestamp(time_ms // 1000, UTC):%Y-%m-%dT%H:%M:%S}.{time_ms % 1000:03}Z"


async def last_manifests(repository: Repository, at_ms: int | None = None) -> AsyncGenerator[Manifest]:
    """Yield the last manifest of each series up to `at_ms`, newest first.

    If `at_ms` is given, a corrupt manifest is logged and treated as the end of its series. Without `at_ms`, a
    corrupt manifest raises DamagedObject.
    """
    for series in await repository.series():
        length = await (repository.length(series) if at_ms is None else _length_at(repository, series, at_ms))
        if length:
            yield await repository.manifest(series, length - 1)


async def restore_points(repository: Repository, lasts: Iterable[Manifest]) -> AsyncGenerator[Manifest]:
    """Yield the restore points, newest first, from the series whose last manifests are `lasts`."""
    for last in lasts:
        numbers = range(last.point_number, 0, -1)
        async with aclosing(repository.read(last.series, numbers, needed={})) as manifests:
            async for manifest, _ in manifests:
                if not manifest.point_count:
                    break
                if manifest.point is not None:
                    yield manifest


async def find_point(
    repository: Repository, at_ms: int | None = None, topics: Collection[str] = ()
) -> Manifest:
    """Return the latest restore point up to `at_ms` that contains all `topics`. Raises BackupError."""
    async with aclosing(last_manifests(repository, at_ms)) as lasts:
        async for last in lasts:
            if found := await _search(repository, last, lambda point: point.topics.keys() >= set(topics)):
                return found

    with_topic = f" with the topic{'s' * (len(topics) > 1)} {', '.join(topics)}" if topics else ""
    up_to = "" if at_ms is None else f" at or before {format_point_time(at_ms)}"
    raise BackupError(f"The backup has no restore point{with_topic}{up_to}.")


async def find_predecessor(repository: Repository, manifest: Manifest, topic: str) -> Manifest | None:
    """If `topic` was deleted and recreated in this series, return the old topic's last restore point."""
    new = manifest.topics[topic]
    return await _search(repository, manifest, lambda point: point.topics.get(topic, new).id != new.id)


async def _search(
    repository: Repository, last: Manifest, is_wanted: Callable[[Manifest], bool]
) -> Manifest | None:
    """Search backwards from `last` for a matching restore point.

    The search tries the latest restore point first, and then the restore point before each topic deletion.
    """
    number = last.point_number
    while number:
        point = await repository.manifest(last.series, number)
        if is_wanted(point):
            return point
        assert point.point_before_deletion < number, "the links lead to earlier restore points"
        number = point.point_before_deletion
    return None


async def _length_at(repository: Repository, series: int, at_ms: int) -> int:
    """Return how many of a series' manifests come before its first restore point after `at_ms`."""
    low = 0
    high = await repository.length(series)
    while low < high:
        middle = (low + high) // 2
        try:
            is_later = (await repository.manifest(series, middle)).point_ms > at_ms
        except DamagedObject as damage:
            _log.warning("%s Only earlier restore points in the same series can be used.", damage)
            is_later = True

        if is_later:
            high = middle
        else:
            low = middle + 1
    return low
