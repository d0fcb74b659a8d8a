"""Tests for backup encryption keys and for storing backup objects in a directory."""

import asyncio
import tracemalloc
from pathlib import Path

import pytest
from click.testing import CliRunner

from ottla.backup.copying.series_writer import SeriesWriter
from ottla.backup.errors import BackupError, ConcurrentWriter, DamagedObject
from ottla.backup.repository.manifest import Manifest, PartitionCopy, RestorePoint
from ottla.backup.repository.repository import Repository
from ottla.cli.commands.backup import list_points
from ottla.host.object_stores.directory import DirectoryObjects

KEY = b"the key of the test"


def write(directory: Path, key: bytes | None, series: int = 1) -> Repository:
    async def append() -> Repository:
        repository = await Repository.open_or_create(DirectoryObjects(directory), key, "cluster")
        await repository.append(Manifest(series, series_began_ms=0), b"Zacarias")
        return repository

    return asyncio.run(append())


def test_an_encrypted_store_exposes_neither_records_nor_the_key(tmp_path: Path) -> None:
    write(tmp_path, KEY)
    stored = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file())
    assert (b"Zacarias" in stored, KEY in stored) == (False, False)


@pytest.mark.integration
@pytest.mark.parametrize(
    ("written", "given", "message"),
    [
        (KEY, b"another", "doesn't match"),
        (KEY, b"\xef\xbb\xbf" + KEY, "byte order mark.*UTF-16"),
        (KEY, None, "is encrypted"),
        (None, KEY, "is not encrypted"),
    ],
)
def test_only_the_right_key_opens_a_backup(
    written: bytes | None, given: bytes | None, message: str, tmp_path: Path
) -> None:
    write(tmp_path, written)
    with pytest.raises(BackupError, match=message):
        asyncio.run(Repository.open(DirectoryObjects(tmp_path), given))


@pytest.mark.parametrize("key", [KEY, None])
def test_an_object_moved_to_another_path_counts_as_corrupt(key: bytes | None, tmp_path: Path) -> None:
    repository = write(tmp_path, key)
    (tmp_path / "000001").rename(tmp_path / "000002")
    with pytest.raises(DamagedObject, match="is damaged"):
        asyncio.run(repository.manifest(2, 0))


def test_a_manifest_is_never_replaced(tmp_path: Path) -> None:
    write(tmp_path, None)
    with pytest.raises(ConcurrentWriter):
        write(tmp_path, None)


def test_a_deleted_series_leaves_nothing_behind(tmp_path: Path) -> None:
    asyncio.run(write(tmp_path, None).delete(1))
    assert [path.name for path in tmp_path.iterdir()] == ["backup.json"]


def test_a_directory_containing_unrelated_files_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "2025").mkdir()
    with pytest.raises(BackupError, match="Choose an empty directory"):
        write(tmp_path, None)


@pytest.mark.parametrize("damaged", [1, 3])
def test_a_corrupt_manifest_does_not_hide_other_series_from_the_listing(damaged: int, tmp_path: Path) -> None:
    for series in (1, 2):
        writer = SeriesWriter(write(tmp_path, None, series), Manifest(series, series_began_ms=0))
        for broker in range(3):
            point = RestorePoint([broker], metadata=[], omissions=[], position_ends={}, rolled_back={})
            asyncio.run(writer.write_point(point, time_ms=series * 1000))
    (tmp_path / f"000001/manifests/{damaged:010}").write_bytes(b"")
    assert "1970-01-01T00:00:02.002Z" in CliRunner().invoke(list_points, [str(tmp_path)]).output


def test_small_chunks_do_not_keep_their_fetch_responses_in_memory(tmp_path: Path) -> None:
    writer = SeriesWriter(write(tmp_path, None), Manifest(1, series_began_ms=0))
    copy = PartitionCopy(1, start_offset=0, end_offset=0, caught_up_ms=0)
    response_bytes = 1024 * 1024

    tracemalloc.start()
    try:
        for _ in range(10):
            writer.add(copy, memoryview(bytes(response_bytes))[:100])
        retained_bytes, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()

    assert retained_bytes < response_bytes
