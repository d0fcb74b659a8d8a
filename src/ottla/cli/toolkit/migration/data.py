"""Finds the volume on which another image has kept its data, so that Ottla's data stays there too."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Final, NamedTuple

from ottla.cli.toolkit.container_node import volume_of
from ottla.server.node.storage.meta_properties import (
    META_PROPERTIES_FILE,
    VERSION_0,
    InvalidMetaProperties,
    MetaProperties,
    parse_meta_properties,
)

_USUAL_DIRECTORIES: Final = ("/bitnami/kafka/data", "/kafka/kafka-logs", "/var/lib/kafka/data")
"""For the volumes of Bitnami's, Wurstmeister's and Confluent's images. Ottla's image always has the last."""


class Data(NamedTuple):
    """Where the node keeps its data, and what it needs to use these directories."""

    log_dirs: list[str]
    """Empty if the container has no volume."""
    cluster_id: str | None
    """The id of the KRaft cluster whose data is already there."""
    owner: int | None
    """The user id that the container needs, if its present user may not write there."""


def find_data(log_dirs: Sequence[str]) -> Data:
    """Return the data of the configured directories. If they have no volume, use the first usual one.

    KRaft can't use a directory with ZooKeeper's data. That data stays as it is, beside a new directory.
    """
    usual = [directory for directory in _USUAL_DIRECTORIES if volume_of(Path(directory))]
    if usual and not any(volume_of(Path(directory)) for directory in log_dirs):
        log_dirs = usual[:1]
    directories = [_usable(Path(directory)) for directory in log_dirs]
    ids = (meta.cluster_id for meta in map(_meta_properties, directories) if meta is not None)
    existing = map(_nearest_existing, filter(volume_of, directories))
    owners = (path.stat().st_uid for path in existing if not os.access(path, os.W_OK))
    return Data(list(map(str, directories)), cluster_id=next(ids, None), owner=next(owners, None))


def _nearest_existing(directory: Path) -> Path:
    return next(path for path in (directory, *directory.parents) if os.path.exists(path))


def _usable(directory: Path) -> Path:
    meta = _meta_properties(directory)
    if meta is None or meta.version != VERSION_0:
        return directory
    return directory / "kraft" if volume_of(directory) == directory else Path(f"{directory}-kraft")


def _meta_properties(directory: Path) -> MetaProperties | None:
    try:
        return parse_meta_properties((directory / META_PROPERTIES_FILE).read_bytes())
    except (OSError, InvalidMetaProperties):  # the node reports a file that it can't read
        return None
