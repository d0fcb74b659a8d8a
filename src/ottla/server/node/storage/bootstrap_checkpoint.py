"""The bootstrap records that a new cluster's first controller writes to the metadata log (KIP-778).

Up to Kafka 4.3, formatting wrote them to `bootstrap.checkpoint`, which uses the snapshot format. Kafka 4.4
writes them to the metadata snapshot at offset 0 and epoch 0 (KIP-1170), but still reads the old file. Ottla
reads both, and writes the old file so that any 4.x release can start from the directory.
"""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ottla.host.ports import Disk
from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.primitives import ProtocolError, UnsupportedVersion
from ottla.server.core.metadata import metadata_version
from ottla.server.core.metadata.features import KRAFT_VERSION, release_levels
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.raft.batches import InvalidBatch
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT
from ottla.server.core.raft.snapshots import (
    SNAPSHOT_BATCH_BYTES,
    SnapshotReader,
    snapshot_content,
    snapshot_name,
)
from ottla.server.node.storage.log_directories import METADATA_PARTITION_DIRECTORY, StorageError

BOOTSTRAP_FILE = "bootstrap.checkpoint"


class BootstrapMetadata(NamedTuple):
    """The bootstrap records, along with a description of where they came from."""

    records: tuple[Message, ...]
    source: str

    @property
    def metadata_version(self) -> int:
        """The metadata.version level that the records set."""
        return _metadata_version(self.records, self.source)


def bootstrap_content(records: Sequence[MetadataRecord], wall_ms: int) -> bytes:
    """Return the contents of the bootstrap file."""
    batches = snapshot_content(BOOTSTRAP_SNAPSHOT, records, last_contained_log_timestamp_ms=0, now_ms=wall_ms)
    return b"".join(batches)


def read_bootstrap(disk: Disk, directory: str) -> BootstrapMetadata:
    """Read the bootstrap records from the metadata log directory `directory`.

    If there are none, return the default features for a new cluster. Raises `StorageError`.
    """
    if not disk.is_dir(directory):
        if disk.exists(directory):
            raise StorageError(f"Path {directory} exists, but is not a directory.")
        raise StorageError(f"No such directory as {directory}")

    snapshot = f"{directory}/{METADATA_PARTITION_DIRECTORY}/{snapshot_name(BOOTSTRAP_SNAPSHOT)}"
    path = f"{directory}/{BOOTSTRAP_FILE}"
    if disk.exists(snapshot) and _read_records(snapshot, disk.read_all(snapshot)):
        path = snapshot
    if not disk.exists(path):
        level = metadata_version.LATEST_PRODUCTION
        return BootstrapMetadata(feature_records(level, release_levels(level)), "the default bootstrap")

    source = f"the binary bootstrap metadata file: {path}"
    bootstrap = BootstrapMetadata(tuple(_read_records(path, disk.read_all(path))), source)
    _metadata_version(bootstrap.records, source)
    return bootstrap


def feature_records(level: int, features: Mapping[str, int]) -> tuple[FeatureLevelRecord, ...]:
    """Return the records that finalize metadata.version at `level`, followed by the enabled features.

    kraft.version is skipped, because it is stored in a control record.
    """
    excluded = (metadata_version.FEATURE, KRAFT_VERSION)
    levels = [(metadata_version.FEATURE, level)]
    levels += [
        (name, found) for name, found in sorted(features.items()) if name not in excluded and found > 0
    ]
    return tuple(FeatureLevelRecord(name=name, feature_level=found) for name, found in levels)


def _read_records(path: str, content: bytes) -> list[Message]:
    reader = SnapshotReader()
    records = list[Message]()
    try:
        for start in range(0, len(content), SNAPSHOT_BATCH_BYTES):
            for batch in reader.feed(content[start : start + SNAPSHOT_BATCH_BYTES]):
                records += batch
        reader.finish()
    except (InvalidBatch, ProtocolError, UnsupportedVersion) as error:
        raise StorageError(
            f"Unable to read {path}: {error}. Restore it, or remove it to start with the default features."
        ) from error
    return records


def _metadata_version(records: Sequence[Message], source: str) -> int:
    levels = [
        record.feature_level
        for record in records
        if isinstance(record, FeatureLevelRecord) and record.name == metadata_version.FEATURE
    ]
    if not levels:
        raise StorageError(
            f"No FeatureLevelRecord for {metadata_version.FEATURE} was found in the bootstrap metadata from "
            f"{source}"
        )
    return levels[-1]
