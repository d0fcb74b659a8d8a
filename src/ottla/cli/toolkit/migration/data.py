"""Finds the volume that a compose file has mounted for the data, at the path of any usual image."""

import os
import re
from collections.abc import Iterable, Iterator
from glob import glob
from pathlib import Path
from typing import Final

from ottla.host.mounts import mount_sources
from ottla.server.node.storage.meta_properties import (
    META_PROPERTIES_FILE,
    VERSION_0,
    InvalidMetaProperties,
    MetaProperties,
    parse_meta_properties,
)

IMAGE_VOLUME: Final = "/var/lib/kafka/data"
"""Always writable: if the user mounts nothing here, the engine creates an anonymous volume."""
_USUAL_DIRECTORIES: Final = (
    IMAGE_VOLUME,  # Confluent's image
    "/bitnami/kafka/data",
    "/var/lib/kafka/kafka-logs",  # for a volume at /var/lib/kafka, whose `data` the anonymous volume hides
    "/tmp/kafka-logs",  # noqa: S108  # Apache's image with roles
    "/tmp/kraft-combined-logs",  # noqa: S108  # Apache's image without roles
    "/kafka/kafka-logs",  # Wurstmeister's image
)
_ANONYMOUS_VOLUME: Final = re.compile(r"/[0-9a-f]{64}(/_data)?$")
"""Engines name such a volume by a random id. `docker compose down` abandons it."""


def has_volume(directory: str) -> bool:
    """Return whether a directory is on a named volume or on the host, where a new container finds it."""
    return _volume_of(directory) is not None


def default_log_dir() -> str | None:
    """Return the first usual directory that has data, or else the first that has a volume, or None."""
    usual = [usable_for_kraft(directory) for directory in _USUAL_DIRECTORIES]
    return next(filter(_meta_properties, usual), None) or next(filter(has_volume, usual), None)


def usable_for_kraft(directory: str) -> str:
    """Return the directory, or a new one on the same volume if it has the data of ZooKeeper's broker."""
    meta = _meta_properties(directory)
    if meta is None or meta.version != VERSION_0:
        return directory
    path = Path(directory)
    return f"{path}/kraft" if path in mount_sources() else f"{path}-kraft"


def cluster_id_in(log_dirs: Iterable[str]) -> str | None:
    """Return the id of the KRaft cluster whose data the directories hold, or None."""
    metas = filter(None, map(_meta_properties, log_dirs))
    return next((meta.cluster_id for meta in metas if meta.version != VERSION_0), None)


def data_left_behind(log_dirs: Iterable[str]) -> list[str]:
    """If a node would start empty in `log_dirs`, return the formatted directories on the usual volumes.

    A volume that the user has moved from /bitnami to another path has its data two levels down.
    """
    if any(os.path.exists(Path(directory, META_PROPERTIES_FILE)) for directory in log_dirs):
        return []
    volumes = filter(None, map(_volume_of, _USUAL_DIRECTORIES))
    patterns = [f"{volume}/{'*/' * depth}{META_PROPERTIES_FILE}" for volume in volumes for depth in range(3)]
    return sorted({os.path.dirname(file) for pattern in patterns for file in glob(pattern)})


def owner_advice(log_dirs: Iterable[str]) -> Iterator[str]:
    """Yield a remedy for each directory on a volume that belongs to another user and is not writable."""
    for directory in filter(has_volume, log_dirs):
        path = _nearest_existing(Path(directory))
        if not os.access(path, os.W_OK) and (owner := path.stat().st_uid) != os.getuid():
            yield (
                f"The node may not write to {path}. Change its owner with `chown -R {os.getuid()}`, "
                f'give the service `user: "{owner}"`, or set KAFKA_LOG_DIRS to another directory.'
            )


def _volume_of(directory: str) -> Path | None:
    sources = mount_sources()
    mount_point = next(
        (path for path in (Path(directory), *Path(directory).parents) if path in sources), None
    )
    if mount_point is None or str(mount_point) in ("/", "/tmp"):  # noqa: S108
        return None
    return None if _ANONYMOUS_VOLUME.search(sources[mount_point]) else mount_point


def _nearest_existing(directory: Path) -> Path:
    return next(path for path in (directory, *directory.parents) if os.path.exists(path))


def _meta_properties(directory: str) -> MetaProperties | None:
    try:
        return parse_meta_properties(Path(directory, META_PROPERTIES_FILE).read_bytes())
    except (OSError, InvalidMetaProperties):  # the node reports a file that it can't read
        return None
