"""Write access to a backup store must not grant access to files outside the store."""

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from ottla.backup.errors import DamagedObject
from ottla.backup.repository.manifest import Manifest, RestorePoint, TopicCopy
from ottla.backup.restoring.new_cluster import NewCluster
from ottla.host.object_stores.directory import DirectoryObjects
from ottla.host.ports import StoreUnavailable
from ottla.protocol.wire.messages.topic_record import TopicRecord
from ottla.protocol.wire.metadata_records import encode_metadata_record
from tests.backup.test_repository import write


@pytest.fixture
def store(tmp_path: Path) -> Path:
    (tmp_path / "store").mkdir()
    return tmp_path / "store"


@pytest.mark.parametrize("link", ["000001", "000001/data", "000001/manifests"])
def test_deletion_does_not_follow_symlinks(link: str, store: Path, tmp_path: Path) -> None:
    repository = write(store, None)
    outside = (store / link).rename(tmp_path / "outside")
    (store / link).symlink_to(outside)
    before = set(outside.rglob("*"))
    with pytest.raises(StoreUnavailable, match="symbolic link"):
        asyncio.run(repository.delete(1))
    assert set(outside.rglob("*")) == before


def test_the_root_itself_may_be_a_symlink(store: Path, tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(store)
    asyncio.run(write(tmp_path / "link", None).delete(1))
    assert [path.name for path in store.iterdir()] == ["backup.json"]


def test_a_symlink_target_is_not_overwritten(store: Path, tmp_path: Path) -> None:
    async def parts() -> AsyncIterator[bytes]:
        yield b"segment"

    (tmp_path / "log").write_text("records")
    (store / "key").symlink_to(tmp_path / "log")
    with pytest.raises(StoreUnavailable):
        asyncio.run(DirectoryObjects(store).put("key", parts()))
    assert (tmp_path / "log").read_text() == "records"


@pytest.mark.parametrize("key", ["../log", "a/../../log", "{outside}/log", "a\0"])
def test_a_key_outside_the_root_is_rejected(key: str, store: Path) -> None:
    objects, key = DirectoryObjects(store), key.format(outside=store.parent)
    for use in (
        objects.get,
        objects.names,
        lambda key: objects.delete([key]),
        lambda key: objects.create(key, b""),
    ):
        with pytest.raises(StoreUnavailable, match="not a name within"):
            asyncio.run(use(key))


@pytest.mark.parametrize("name", ["../../x", "/x", "..", "", "a\\b", "__cluster_metadata"])
def test_a_manifest_with_an_invalid_topic_name_is_corrupt(name: str, store: Path) -> None:
    repository = write(store, None)

    async def write_and_read() -> None:
        await repository.append(Manifest(2, series_began_ms=0, topics={name: TopicCopy(b"", [])}))
        await repository.manifest(2, 0)

    with pytest.raises(DamagedObject, match="invalid topic name"):
        asyncio.run(write_and_read())


def test_a_manifest_with_a_topic_record_in_its_metadata_is_rejected() -> None:
    record = encode_metadata_record(TopicRecord(name="../../x", topic_id=b"x" * 16), 0)
    point = RestorePoint(brokers=[1], metadata=[record], omissions=[], position_ends={}, rolled_back={})
    with pytest.raises(DamagedObject, match="defines a topic"):
        NewCluster(Manifest(1, series_began_ms=0, point=point), [1], "")
