"""Tests for a standalone worker's offset file."""

import asyncio
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.connect.api.errors import ConnectError
from ottla.connect.core.source_offsets import SourceOffset
from ottla.connect.storage.file_log import FileLog, decode, encode
from ottla.connect.storage.offset_store import OffsetStore

OFFSET = SourceOffset({"filename": "a"}, {"position": 3})


async def store_and_load(path: Path, *offsets: SourceOffset) -> list[SourceOffset]:
    store = OffsetStore(FileLog(path))
    async with store.reading():
        await store.store("lab", offsets)
        return list((await store.load("lab")).values())


@given(st.dictionaries(st.binary(), st.binary()))
def test_entries_survive_a_round_trip(values: dict[bytes, bytes]) -> None:
    assert decode(encode(values)) == values


def test_a_file_truncated_at_any_point_is_rejected() -> None:
    content = encode({b"a": b"1", b"b": b"2"})
    for size in range(1, len(content)):
        with pytest.raises(ValueError, match="not a"):
            decode(content[:size])


def test_offsets_survive_a_worker_restart(tmp_path: Path) -> None:
    asyncio.run(store_and_load(tmp_path / "offsets", OFFSET))
    assert asyncio.run(store_and_load(tmp_path / "offsets")) == [OFFSET]


def test_an_offset_that_java_wrote_with_a_different_field_order_can_be_deleted(tmp_path: Path) -> None:
    (tmp_path / "offsets").write_bytes(encode({b'["lab",{"b":1,"a":2}]': b'{"row":1}'}))
    asyncio.run(store_and_load(tmp_path / "offsets", SourceOffset({"a": 2, "b": 1}, None)))
    assert decode((tmp_path / "offsets").read_bytes()) == {}


def test_two_workers_cannot_share_a_file(tmp_path: Path) -> None:
    async def story() -> None:
        async with OffsetStore(FileLog(tmp_path / "offsets")).reading():
            await store_and_load(tmp_path / "offsets")

    with pytest.raises(ConnectError, match="Another worker is using"):
        asyncio.run(story())


def test_a_symlink_to_the_file_stays_a_symlink(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(tmp_path / "volume" / "offsets")
    asyncio.run(store_and_load(tmp_path / "link", OFFSET))
    assert asyncio.run(store_and_load(tmp_path / "volume" / "offsets")) == [OFFSET]


def test_a_file_with_a_corrupt_offset_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "offsets").write_bytes(encode({b'["lab",{"a":2}]': b'{"row":\0}'}))
    with pytest.raises(ConnectError, match="is damaged"):
        asyncio.run(store_and_load(tmp_path / "offsets"))


def test_a_connector_uses_no_memory_after_its_offsets_are_reset(tmp_path: Path) -> None:
    async def count_connectors() -> int:
        store = OffsetStore(FileLog(tmp_path / "offsets"))
        async with store.reading():
            await store.store("lab", [OFFSET])
            await store.store("lab", [OFFSET._replace(offset=None)])
            await store.load("lab")
        return len(store._offsets)

    assert asyncio.run(count_connectors()) == 0
