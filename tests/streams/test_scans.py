"""Storages read ranges in blocks."""

import tracemalloc
from collections.abc import Iterator
from contextlib import closing
from itertools import combinations_with_replacement
from pathlib import Path

import pytest

from ottla.streams.state.disk import DiskState
from ottla.streams.state.rocksdb import RocksState
from ottla.streams.state.task_state import MemoryState, TaskState

_KEYS = [b"%0480d" % number for number in range(10_000)]
"""As long as LMDB stores them unchanged."""


@pytest.fixture(params=[MemoryState, DiskState, RocksState])
def state(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[TaskState]:
    """A committed store with every second key."""
    if request.param is RocksState:
        pytest.importorskip("rocksdict")
    arguments = () if request.param is MemoryState else (tmp_path / "0_0", {"store": ""})
    with closing(request.param(*arguments)) as opened:
        storage = opened.storage("store")
        for key in _KEYS[::2]:
            storage.put(key, b"")
        opened.commit({})
        yield opened


def test_a_scan_returns_each_key_once_while_the_caller_deletes_and_commits(state: TaskState) -> None:
    storage, found = state.storage("store"), []
    for key in _KEYS[1::2]:
        storage.put(key, b"")
    for key, _ in storage.range():
        found.append(key)
        storage.delete(key)
        if len(found) % 1_000 == 0:
            state.commit({})
    assert found == _KEYS
    assert not list(storage.range())


def test_a_descending_scan_has_the_entries_of_an_ascending_one(state: TaskState) -> None:
    storage = state.storage("store")
    for key in _KEYS[::3]:
        storage.put(key, b"new")
    for key in _KEYS[::10]:
        storage.delete(key)
    limits = b"", _KEYS[2], _KEYS[4_001], _KEYS[4_004] + b"\0", _KEYS[9_998], b"z"
    for start, end in combinations_with_replacement(limits, 2):
        assert list(storage.reverse_range(start, end)) == list(storage.range(start, end))[::-1]
    assert list(storage.reverse_range(b"", None)) == list(storage.range())[::-1]


@pytest.mark.parametrize("scan", ["range", "reverse_range"])
def test_a_scan_keeps_only_a_part_of_the_store_in_memory(state: TaskState, scan: str) -> None:
    tracemalloc.start()
    try:
        total_bytes = sum(len(key) for key, _ in getattr(state.storage("store"), scan)(b"", None))
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < total_bytes / 3
