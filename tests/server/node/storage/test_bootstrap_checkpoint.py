"""Tests for bootstrap records in bootstrap.checkpoint and in the first snapshot."""

from pathlib import Path

import pytest

from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.server.core.metadata.record import MetadataRecord
from ottla.server.core.raft.positions import BOOTSTRAP_SNAPSHOT
from ottla.server.core.raft.snapshots import snapshot_name
from ottla.server.node.storage.bootstrap_checkpoint import BOOTSTRAP_FILE, bootstrap_content, read_bootstrap
from ottla.server.node.storage.log_directories import METADATA_PARTITION_DIRECTORY, StorageError
from tests.server.node.storage.a_node import NOW_MS, local_disk

LEVEL = FeatureLevelRecord(name="metadata.version", feature_level=21)
OTHER = FeatureLevelRecord(name="group.version", feature_level=1)


def test_bootstrap_records_survive_a_round_trip(tmp_path: Path) -> None:
    content = bootstrap_content([MetadataRecord(LEVEL, 0), MetadataRecord(OTHER, 0)], NOW_MS)
    (tmp_path / BOOTSTRAP_FILE).write_bytes(content)
    bootstrap = read_bootstrap(local_disk(), str(tmp_path))
    assert bootstrap.records == (LEVEL, OTHER)
    assert bootstrap.metadata_version == 21


def write_first_snapshot(directory: Path, *records: MetadataRecord) -> None:
    partition = directory / METADATA_PARTITION_DIRECTORY
    partition.mkdir()
    (partition / snapshot_name(BOOTSTRAP_SNAPSHOT)).write_bytes(bootstrap_content(records, NOW_MS))


def test_the_records_are_read_from_the_first_snapshot(tmp_path: Path) -> None:
    write_first_snapshot(tmp_path, MetadataRecord(LEVEL, 0))
    assert read_bootstrap(local_disk(), str(tmp_path)).records == (LEVEL,)


def test_the_file_is_read_if_the_first_snapshot_has_only_voters(tmp_path: Path) -> None:
    write_first_snapshot(tmp_path)
    (tmp_path / BOOTSTRAP_FILE).write_bytes(bootstrap_content([MetadataRecord(LEVEL, 0)], NOW_MS))
    assert read_bootstrap(local_disk(), str(tmp_path)).records == (LEVEL,)


def test_the_default_metadata_version_is_used_if_there_is_no_file(tmp_path: Path) -> None:
    bootstrap = read_bootstrap(local_disk(), str(tmp_path))
    assert (bootstrap.metadata_version, bootstrap.source) == (33, "the default bootstrap")


def test_a_file_without_a_metadata_version_is_rejected(tmp_path: Path) -> None:
    (tmp_path / BOOTSTRAP_FILE).write_bytes(bootstrap_content([MetadataRecord(OTHER, 0)], NOW_MS))
    with pytest.raises(
        StorageError, match=r"No FeatureLevelRecord for metadata\.version was found in the bootstrap"
    ):
        read_bootstrap(local_disk(), str(tmp_path))


def test_a_torn_or_corrupt_file_is_rejected(tmp_path: Path) -> None:
    content = bootstrap_content([MetadataRecord(LEVEL, 0)], NOW_MS)
    for damaged in (content[:-1], content[:-80], b"", content[:100] + b"\xff" + content[101:]):
        (tmp_path / BOOTSTRAP_FILE).write_bytes(damaged)
        with pytest.raises(StorageError, match="Unable to read"):
            read_bootstrap(local_disk(), str(tmp_path))


def test_an_invalid_directory_is_named_in_the_error(tmp_path: Path) -> None:
    with pytest.raises(StorageError, match="No such directory as"):
        read_bootstrap(local_disk(), f"{tmp_path}/missing")
    (tmp_path / "file").touch()
    with pytest.raises(StorageError, match="exists, but is not a directory"):
        read_bootstrap(local_disk(), f"{tmp_path}/file")
