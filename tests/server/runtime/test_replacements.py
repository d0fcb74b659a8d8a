"""Tests for replacing files in the background on the real file system."""

import asyncio
from functools import partial
from pathlib import Path

import pytest

from ottla.server.runtime.disk.local_disk import LocalDisk
from ottla.server.runtime.disk.replacements import replace_all
from tests.support.waiting import wait_until_async


def _never(path: str, error: OSError) -> None:
    raise AssertionError(f"nothing is removed here: {path}, {error}")


def test_a_failed_replacement_does_not_affect_the_others(tmp_path: Path) -> None:
    (tmp_path / "old").write_bytes(b"something longer")
    contents = {str(tmp_path / name): name.encode() for name in ("old", "new", "gone/away")}
    failures = replace_all(contents)
    assert [(Path(path).name, type(error)) for path, error in failures.items()] == [
        ("away", FileNotFoundError)
    ]
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"old": b"old", "new": b"new"}


def test_all_replacements_complete_and_the_last_write_to_each_file_wins(tmp_path: Path) -> None:
    disk, told = LocalDisk(_never), list[tuple[int, OSError | None]]()

    def note(number: int, error: OSError | None) -> None:
        told.append((number, error))

    async def ask() -> None:
        for number in range(300):
            path, data = str(tmp_path / str(number % 100)), str(number).encode()
            disk.replace_later(path, data, partial(note, number))
        await wait_until_async(lambda: len(told) >= 300, interval_s=0.001)

    asyncio.run(ask())
    disk.close()
    assert sorted(told) == [(number, None) for number in range(300)]
    assert {path.name: path.read_text() for path in tmp_path.iterdir()} == {
        str(number): str(200 + number) for number in range(100)
    }


def test_an_immediate_replacement_waits_for_background_replacements(tmp_path: Path) -> None:
    disk = LocalDisk(_never)

    async def ask() -> None:
        for number in range(50):
            disk.replace_later(str(tmp_path / str(number)), b"earlier", lambda error: None)
        disk.replace(str(tmp_path / "49"), b"later")

    asyncio.run(ask())
    disk.close()
    assert (tmp_path / "49").read_bytes() == b"later"


def test_a_failed_replacement_is_reported(tmp_path: Path) -> None:
    disk, told, path = LocalDisk(_never), list[OSError | None](), str(tmp_path / "gone/file")

    async def ask() -> None:
        disk.replace_later(path, b"", told.append)
        await wait_until_async(lambda: told, interval_s=0.001)

    asyncio.run(ask())
    assert isinstance(told[0], FileNotFoundError)
    with pytest.raises(FileNotFoundError):
        disk.replace(path, b"")
    disk.close()
