"""New data directories are inaccessible to other user accounts."""

import asyncio
import os
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from ottla.connect.connectors.object_storage.sink import S3SinkConnector
from ottla.connect.connectors.object_storage.store import Store
from ottla.host.object_stores.directory import DirectoryObjects
from ottla.server.runtime.disk.local_disk import LocalDisk
from tests.support.nodes.start_command import started


def sink_store(folder: Path) -> Store:
    return S3SinkConnector.from_properties({"store.folder": str(folder)}).new_store()


Create = Callable[[Path], object]
CREATORS: dict[str, Create] = {
    "log": lambda path: LocalDisk(on_failed_removal=print).make_dir(str(path)),
    "backup": lambda path: DirectoryObjects(path, creates=True),
    "tier": lambda path: asyncio.run(DirectoryObjects(path.parent).create(f"{path.name}/a", b"")),
    "sink": lambda path: asyncio.run(sink_store(path.parent).put(f"{path.name}/a", b"")),
}


@pytest.fixture(autouse=True)
def generous_umask() -> Iterator[None]:
    before = os.umask(0o002)
    yield
    os.umask(before)


def mode_of(path: Path) -> int:
    return path.stat().st_mode & 0o777


@pytest.mark.parametrize("create", CREATORS.values(), ids=CREATORS)
def test_only_the_owner_and_the_group_can_use_a_new_directory(create: Create, tmp_path: Path) -> None:
    create(tmp_path / "new")
    assert mode_of(tmp_path / "new") == 0o770


@pytest.mark.parametrize("create", CREATORS.values(), ids=CREATORS)
def test_an_existing_directory_keeps_its_permissions(create: Create, tmp_path: Path) -> None:
    (tmp_path / "old").mkdir()
    create(tmp_path / "old")
    assert mode_of(tmp_path / "old") == 0o775


@pytest.mark.integration
def test_a_running_node_has_no_world_accessible_directories(tmp_path: Path) -> None:
    with started(["--port", "0"], tmp_path):
        assert set(map(mode_of, tmp_path.glob("data/**/"))) == {0o770}
