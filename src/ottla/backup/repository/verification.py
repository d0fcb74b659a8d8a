"""Lets a running backup verify its own objects by reading them back at a limited rate."""

from typing import Final

from ottla.backup.repository.manifest import Manifest
from ottla.backup.repository.repository import Repository

_BYTES_PER_STEP: Final = 8 * 1024 * 1024
_MANIFESTS_PER_STEP: Final = 16


async def verify_next(repository: Repository, last: Manifest, steps: int) -> None:
    """Read the next objects in the series that ends with `last`, and advance its `verified_count`.

    Each step reads about 8 MiB or 16 manifests. After the last object, verification wraps around to the
    first.

    Raises:
        DamagedObject: If an object is missing or corrupt.
    """
    size = 0
    for _ in range(min(last.number + 1, steps * _MANIFESTS_PER_STEP)):
        manifest = await repository.manifest(last.series, last.verified_count)
        size += len(await repository.content(manifest.data_object)) if manifest.data_object else 0
        last.verified_count = (last.verified_count + 1) % (last.number + 1)
        if size >= steps * _BYTES_PER_STEP:
            return
