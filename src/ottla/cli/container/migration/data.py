"""Finds the data volume that a compose file has mounted, at the path used by any common Kafka image."""

import os
import re
from collections.abc import Collection, Iterable, Iterator
from glob import glob
from pathlib import Path
from typing import Final

from ottla.host.mounts import mount_sources
from ottla.server.node.storage.log_directories import METADATA_PARTITION_DIRECTORY
from ottla.server.node.storage.meta_properties import (
    META_PROPERTIES_FILE,
    VERSION_0,
    InvalidMetaProperties,
    MetaProperties,
    parse_meta_properties,
)

IMAGE_VOLUME: Final = "/var/lib/kafka/data"
"""The image's data volume. It is always writable, because the container engine creates an anonymous volume if
nothing is mounted there."""
APACHE_DEFAULT: Final = "/tmp/kraft-combined-logs"  # noqa: S108
"""The directory that Apache's image, and Ottla 0.1, use for a node without roles."""
_USUAL_DIRECTORIES: Final = (
    IMAGE_VOLUME,  # Confluent's image
    "/bitnami/kafka/data",
    # For a volume mounted at /var/lib/kafka, whose `data` directory is hidden by the anonymous volume.
    "/var/lib/kafka/kafka-logs",
    "/tmp/kafka-logs",  # noqa: S108  # Apache's image with roles
    APACHE_DEFAULT,
)
_ANONYMOUS_VOLUME: Final = re.compile(r"/[0-9a-f]{64}(/_data)?$")
"""Matches an anonymous volume, which is named by a random id and is orphaned by `docker compose down`."""
_RENEW_VOLUMES: Final = "docker compose up -d --force-recreate --renew-anon-volumes --no-deps SERVICE"
"""Compose only renews the volumes of containers that it recreates. Other services must keep theirs."""


def has_volume(directory: str) -> bool:
    """Return whether a directory is on a named volume or a bind mount, and so outlives the container."""
    return _volume_of(directory) is not None


def is_read_only(directory: str) -> bool:
    """Return whether a directory, which need not exist, is on a read-only mount."""
    return bool(os.statvfs(_nearest_existing(Path(directory))).f_flag & os.ST_RDONLY)


def default_log_dir() -> str | None:
    """Return the first of the usual directories that holds data.

    If none holds data, return the first one that is on a volume. If none is on a volume, return None.
    """
    # An anonymous volume comes last, because its data may be from a startup before the user's was mounted.
    directories = sorted(_USUAL_DIRECTORIES, key=lambda path: path == IMAGE_VOLUME and not has_volume(path))
    with_data = next(filter(_meta_properties, directories), None)
    return with_data or next(filter(has_volume, directories), None)


def cluster_id_in(directories: Collection[str]) -> str | None:
    """Return the id of the KRaft cluster whose data is in a node's directories, or None."""
    if _zookeeper_data(directories):
        return None
    return next((meta.cluster_id for meta in map(_meta_properties, directories) if meta), None)


def other_node_advice(directories: Collection[str], cluster_id: str, node_id: int) -> list[str]:
    """Return advice if a node's directories hold the data of another cluster, or of another node."""
    if _zookeeper_data(directories):
        return []

    for directory in directories:
        if (meta := _meta_properties(directory)) is None:
            continue
        if meta.cluster_id not in (None, cluster_id):
            variable = f"CLUSTER_ID={meta.cluster_id}"
        elif meta.node_id not in (None, node_id):
            variable = f"KAFKA_NODE_ID={meta.node_id}"
        else:
            continue

        remedy = "mount a new volume" if has_volume(directory) else f"run `{_RENEW_VOLUMES}` for this service"
        return [f"To start without data, {remedy}. To use this data, set {variable}"]
    return []


def find_orphaned_data(log_dirs: Iterable[str], near: Iterable[str] = _USUAL_DIRECTORIES) -> list[str]:
    """Return the formatted directories that a node would overlook by starting empty in `log_dirs`.

    This searches the volumes that hold the `near` directories. The search goes two levels deep, which is
    where the data ends up if the user moves a volume from /bitnami to another path.
    """
    if any(os.path.exists(Path(directory, META_PROPERTIES_FILE)) for directory in log_dirs):
        return []

    volumes = filter(None, map(_volume_of, near))
    patterns = [f"{volume}/{'*/' * depth}{META_PROPERTIES_FILE}" for volume in volumes for depth in range(3)]
    return sorted({os.path.dirname(file) for pattern in patterns for file in glob(pattern)})


def new_volume_advice(directories: Collection[str]) -> list[str]:
    """Return advice if a node's directories, or their volumes, hold data from a ZooKeeper-based broker."""
    return [
        f"{directory} contains data from a ZooKeeper-based broker: no log directory has "
        f"{METADATA_PARTITION_DIRECTORY}. Keep that volume for the old image, and mount a new volume at "
        f"{_volume_of(directory) or directory}."
        for directory in _zookeeper_data([*directories, *find_orphaned_data(directories, near=directories)])
    ]


def write_access_advice(directories: Iterable[str]) -> Iterator[str]:
    """Yield advice for each directory that the node isn't allowed to create or write to."""
    for directory in directories:
        path = _nearest_existing(Path(directory))
        if os.access(path, os.W_OK):
            continue

        owner = path.stat().st_uid
        remedy = f"Mount a writable volume at {directory}"
        if owner != os.getuid() and has_volume(directory) and not is_read_only(directory):
            remedy = f'Change its owner with `chown -R {os.getuid()}`, give the service `user: "{owner}"`'
        yield (
            f"The node doesn't have permission to write to {path}. {remedy}, or set KAFKA_LOG_DIRS to "
            "another directory."
        )


def _zookeeper_data(directories: Collection[str]) -> list[str]:
    """Return the directories that were written by a ZooKeeper-based broker.

    A broker that was migrated to KRaft may still use version 0 of `meta.properties`, but it can be recognized
    by its metadata log.
    """
    if any(os.path.exists(Path(directory, METADATA_PARTITION_DIRECTORY)) for directory in directories):
        return []

    return [path for path in directories if (meta := _meta_properties(path)) and meta.version == VERSION_0]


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
    except (OSError, InvalidMetaProperties):  # leave it to the node to report an unreadable file
        return None
