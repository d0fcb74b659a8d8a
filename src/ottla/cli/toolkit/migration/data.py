"""Finds the volume that a compose file has mounted for the data, at the path of any usual image."""

import os
import re
from collections.abc import Iterable, Sequence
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
    "/bitnami/kafka/data",
    "/kafka/kafka-logs",  # Wurstmeister's image
    IMAGE_VOLUME,  # Confluent's image
    "/var/lib/kafka/kafka-logs",  # for a volume at /var/lib/kafka, whose `data` the anonymous volume hides
    "/tmp/kafka-logs",  # noqa: S108  # Apache's image with roles
    "/tmp/kraft-combined-logs",  # noqa: S108  # and without them
)
_ANONYMOUS_VOLUME: Final = re.compile(r"/[0-9a-f]{64}(/_data)?$")
"""Engines name such a volume by a random id. `docker compose down` abandons it."""


def has_volume(directory: str) -> bool:
    """Return whether a directory is on a named volume or on the host, where a new container finds it."""
    sources = mount_sources()
    for path in (Path(directory), *Path(directory).parents):
        if path in sources:
            return str(path) not in ("/", "/tmp") and not _ANONYMOUS_VOLUME.search(sources[path])  # noqa: S108
    return False


def find_log_dirs(configured: Sequence[str], *, fallback: str | None) -> list[str]:
    """Return the directories for the node's data, or an empty list.

    These are the configured directories, if they have data or a volume. Otherwise, the choice is a usual
    directory with data, then a usual directory with a volume, and then `fallback`.

    KRaft can't use a directory with ZooKeeper's data. That data stays as it is, beside a new directory.
    """
    own = [_usable(directory) for directory in configured]
    if cluster_id_in(own) or any(map(has_volume, own)):
        return own
    usual = [_usable(directory) for directory in _USUAL_DIRECTORIES]
    candidates = [*filter(_meta_properties, usual), *filter(has_volume, usual)]
    if fallback:
        candidates.append(_usable(fallback))
    return candidates[:1]


def cluster_id_in(log_dirs: Iterable[str]) -> str | None:
    """Return the id of the cluster whose data the directories hold, or None if they are not formatted."""
    return next((meta.cluster_id for meta in map(_meta_properties, log_dirs) if meta is not None), None)


def owner_advice(log_dirs: Iterable[str]) -> list[str]:
    """Return a sentence that names the owner of a volume to which this user may not write, or no sentence."""
    for directory in filter(has_volume, log_dirs):
        path = _nearest_existing(Path(directory))
        if not os.access(path, os.W_OK) and (owner := path.stat().st_uid) != os.getuid():
            return [f'The volume belongs to another user, so give the service `user: "{owner}"`.']
    return []


def _nearest_existing(directory: Path) -> Path:
    return next(path for path in (directory, *directory.parents) if os.path.exists(path))


def _usable(directory: str) -> str:
    meta = _meta_properties(directory)
    if meta is None or meta.version != VERSION_0:
        return directory
    path = Path(directory)
    return f"{path}/kraft" if path in mount_sources() else f"{path}-kraft"


def _meta_properties(directory: str) -> MetaProperties | None:
    try:
        return parse_meta_properties(Path(directory, META_PROPERTIES_FILE).read_bytes())
    except (OSError, InvalidMetaProperties):  # the node reports a file that it can't read
        return None
