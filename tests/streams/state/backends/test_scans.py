"""Tests that storage backends read ranges in blocks."""

import tracemalloc
from collections.abc import Iterator
from contextlib import closing
from itertools import combinations_with_replacement, product
from pathlib import Path
from random import Random
from time import process_time

import pytest

from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.rocksdb import RocksState
from ottla.streams.state.backends.task_state import MemoryState, TaskState

pytestmark = pytest.mark.integration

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


def test_a_descending_scan_is_the_reverse_of_an_ascending_scan(state: TaskState) -> None:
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
def test_a_scan_keeps_only_part_of_the_store_in_memory(state: TaskState, scan: str) -> None:
    tracemalloc.start()
    try:
        total_bytes = sum(len(key) for key, _ in getattr(state.storage("store"), scan)(b"", None))
        _, peak_bytes = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
    assert peak_bytes < total_bytes / 3


def test_reading_a_queue_stays_fast_after_many_deletions(state: TaskState) -> None:
    storage = state.storage("store")

    def pass_through(numbers: range) -> float:
        began_s = process_time()
        for number in numbers:
            storage.put(b"\1%08d" % number, b"")
            for key, _ in storage.range(b"\1", b"\2"):
                storage.delete(key)
            if number % 100 == 0:
                state.commit({})
        return process_time() - began_s

    first_s = pass_through(range(200))
    for number in range(200, 30_000):
        storage.put(b"\1%08d" % number, b"")
    pass_through(range(30_000, 30_001))
    assert pass_through(range(30_001, 30_201)) < 5 * first_s


def test_scans_find_keys_inserted_before_deleted_keys(state: TaskState) -> None:
    storage, random = state.storage("store"), Random(1)
    for key in _KEYS[::2]:
        storage.delete(key)
    keys = [bytes(each) for size in range(4) for each in product(b"\0\1\xff", repeat=size)]
    stored: set[bytes] = set()
    for number in range(3_000):
        if random.random() < 0.4:
            stored.add(key := random.choice(keys))
            storage.put(key, b"")
        elif stored:
            stored.remove(key := min(stored))
            storage.delete(key)
        if number % 50 == 0:
            state.commit({})
        start, end = random.choice([b"", b"\0", b"\1", b"\xff"]), random.choice([None, *keys])
        expected = [key for key in sorted(stored) if start <= key and (end is None or key < end)]
        assert [key for key, _ in storage.range(start, end)] == expected
