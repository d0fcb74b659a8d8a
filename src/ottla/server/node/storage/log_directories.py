"""Loads and checks the `meta.properties` file in each of a node's log directories.

The checks and messages match Kafka's `MetaPropertiesEnsemble` and `KafkaRaftServer.initializeLogDirs`.
"""

from collections.abc import Iterable
from dataclasses import dataclass, replace

from ottla.host.ports import Disk, Entropy
from ottla.protocol.uuid import Uuid, format_uuid, is_reserved
from ottla.server.node.storage.meta_properties import (
    META_PROPERTIES_FILE,
    InvalidMetaProperties,
    MetaProperties,
    parse_meta_properties,
)

METADATA_PARTITION_DIRECTORY = "__cluster_metadata-0"


class StorageError(Exception):
    """The log directories are unformatted or corrupt, or don't match the configuration."""


@dataclass(frozen=True, slots=True)
class MetaPropertiesEnsemble:
    """The state of all log directories, sorted by path."""

    formatted: dict[str, MetaProperties]
    empty: tuple[str, ...]
    """Directories that are not formatted or do not exist."""
    failed: dict[str, str]
    """The error for each directory whose `meta.properties` can't be read."""


def load_log_directories(disk: Disk, directories: Iterable[str]) -> MetaPropertiesEnsemble:
    """Read `meta.properties` from each directory. Errors are collected in `failed`, not raised."""
    formatted: dict[str, MetaProperties] = {}
    empty: list[str] = []
    failed: dict[str, str] = {}

    for directory in sorted(set(directories)):
        try:
            content = disk.read_all(f"{directory}/{META_PROPERTIES_FILE}")
            formatted[directory] = parse_meta_properties(content)
        except FileNotFoundError:
            empty.append(directory)
        except (OSError, InvalidMetaProperties) as error:
            failed[directory] = str(error)

    return MetaPropertiesEnsemble(formatted, tuple(empty), failed)


def verify(found: MetaPropertiesEnsemble, cluster_id: str | None, node_id: int | None) -> None:
    """Check that all formatted directories have the same cluster id and node id.

    If `cluster_id` or `node_id` is None, any value is accepted as long as the directories agree on it.

    Raises StorageError.
    """
    seen: dict[Uuid, str] = {}
    for directory, meta in found.formatted.items():
        path = f"{directory}/{META_PROPERTIES_FILE}"
        if meta.cluster_id is not None:
            cluster_id = cluster_id or meta.cluster_id
            if meta.cluster_id != cluster_id:
                raise StorageError(
                    f"Invalid cluster.id in: {path}. Expected {cluster_id}, but read {meta.cluster_id}"
                )

        if meta.node_id is not None:
            node_id = meta.node_id if node_id is None else node_id
            if meta.node_id != node_id:
                raise StorageError(
                    f"Stored node id {meta.node_id} doesn't match previous node id {node_id} in {path}. If "
                    "you moved your data, make sure your configured node id matches. If you intend to "
                    "create a new node, you should remove all data in your data directories."
                )

        _verify_directory_id(directory, meta, seen)


def prepare_log_directories(
    disk: Disk, entropy: Entropy, wall_ms: int, node_id: int, log_dirs: Iterable[str], metadata_log_dir: str
) -> MetaPropertiesEnsemble:
    """Load and check the log directories before startup, and add missing directory ids.

    The directories in `failed` are offline. As in Kafka, the broker starts without them, unless the metadata
    log is in one of them. Raises StorageError.
    """
    found = load_log_directories(disk, [*log_dirs, metadata_log_dir])
    if not found.formatted:
        raise StorageError("No readable meta.properties files found.")
    verify(found, None, node_id)

    if metadata_log_dir in found.failed:
        raise StorageError(
            f"Encountered I/O error in metadata log directory {metadata_log_dir}. Cannot continue."
        )

    for directory in found.formatted:
        stray = f"{directory}/{METADATA_PARTITION_DIRECTORY}"
        if directory != metadata_log_dir and disk.exists(stray):
            raise StorageError(
                f"Found unexpected metadata location in data directory `{stray}` "
                f"(the configured metadata directory is {metadata_log_dir})."
            )

    for directory in found.empty:
        raise StorageError(
            f"No `meta.properties` found in {directory} (have you run `kafka-storage.sh` to format the "
            "directory?)"
        )

    return replace(found, formatted=_with_directory_ids(disk, entropy, wall_ms, found))


def new_directory_id(entropy: Entropy, taken: Iterable[MetaProperties]) -> Uuid:
    """Return a random id that is not in `taken`."""
    ids = {meta.directory_id for meta in taken}
    while (chosen := entropy.uuid()) in ids:
        pass
    return chosen


def write_meta_properties(disk: Disk, directory: str, meta: MetaProperties, wall_ms: int) -> None:
    disk.replace(f"{directory}/{META_PROPERTIES_FILE}", meta.file_content(wall_ms))


def _verify_directory_id(directory: str, meta: MetaProperties, seen: dict[Uuid, str]) -> None:
    if meta.directory_id is None:
        return

    text = format_uuid(meta.directory_id)
    if is_reserved(meta.directory_id):
        raise StorageError(f"Invalid reserved directory ID {text} found in {directory}")
    if meta.directory_id in seen:
        raise StorageError(
            f"Duplicate directory ID Optional[{text}] found. It was the ID of {seen[meta.directory_id]}, but "
            f"also of {directory}"
        )

    seen[meta.directory_id] = directory


def _with_directory_ids(
    disk: Disk, entropy: Entropy, wall_ms: int, found: MetaPropertiesEnsemble
) -> dict[str, MetaProperties]:
    formatted = dict(found.formatted)
    for directory, meta in found.formatted.items():
        if meta.node_id is None:
            raise StorageError(f"Error: node ID not found in {directory}")
        if meta.cluster_id is None:
            raise StorageError(f"Error: cluster ID not found in {directory}")
        if meta.directory_id is None:
            formatted[directory] = replace(meta, directory_id=new_directory_id(entropy, formatted.values()))
            write_meta_properties(disk, directory, formatted[directory], wall_ms)
    return formatted
