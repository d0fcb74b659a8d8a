"""Deletes old series."""

from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from ottla.backup.errors import DamagedObject
from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.points import format_point_time
from ottla.backup.repository.repository import Repository

SERIES_PER_KEEP: Final = 4


async def expire(
    repository: Repository,
    current: Manifest,
    keep_ms: int,
    now_ms: int,
    expire_mirror: Callable[[], Awaitable[None]] | None = None,
) -> str | None:
    """Delete the series that precede `current` and started more than `keep_ms` ago.

    A series contains only records that were in the cluster when it started, or that arrived later. If the
    backup was paused, the next series may still be very recent. In that case, the old series is kept until
    its successor is a quarter of `keep_ms` old.

    Returns:
        A warning if an upcoming deletion will leave restore points that cover less than half of `keep_ms`.
    """
    assert current.point_count, "the last restore point is never deleted"

    warning = None
    successor_ms = current.series_began_ms
    for series in await repository.series():
        if series >= current.series:
            continue
        began_ms = successor_ms
        with suppress(DamagedObject):  # a corrupt series expires along with its successor
            began_ms = min(began_ms, (await repository.manifest(series, 0)).series_began_ms)

        expiry_ms = max(began_ms + keep_ms, successor_ms + keep_ms // SERIES_PER_KEEP)
        if expiry_ms < now_ms:
            await repository.check_writable(series)
            await repository.delete(series, before_last=expire_mirror)
        elif expiry_ms - successor_ms < keep_ms // 2:
            warning = (
                f"The backup has paused, so the restore points before {format_point_time(successor_ms)} "
                f"will be deleted at {format_point_time(expiry_ms)}. To keep them for longer, raise --keep."
            )
        successor_ms = began_ms
    return warning
