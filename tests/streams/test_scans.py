"""Storages read ranges in blocks."""

import tracemalloc
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest

from ottla.streams.state.disk import DiskState
from ottla.streams.state.rocksdb import RocksState
from ottla.streams.state.task_state import MemoryState, TaskState

_KEYS = [b"%0510d" % number for number in range(10_000)]
"""As long as LMDB allows."""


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


def test_a_scan_keeps_only_a_part_of_the_store_in_memory(state: TaskState) -> None:
    tracemalloc.start()
    try:
        total_bytes = sum(len(key) for key, _ in state.storage("store").range())
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < total_bytes / 3
