"""Tests for in-memory and on-disk state."""

import json
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.ids import TopicPartition
from ottla.streams.state.backends import storage
from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.journal import Journal
from ottla.streams.state.backends.rocksdb import RocksState
from ottla.streams.state.backends.storage import MemoryStorage, Storage
from ottla.streams.state.backends.task_state import MemoryState, TaskState
from ottla.streams.state.stores.time_order import TimeOrderedStorage

_KEYS = st.binary(max_size=3)
_CHANGES = st.lists(st.tuples(_KEYS, st.none() | st.binary(max_size=2)), max_size=60)


def check(
    changes: list[tuple[bytes, bytes | None]], start: bytes, end: bytes | None, stored: Storage
) -> None:
    """Compare a storage with a dictionary."""
    expected: dict[bytes, bytes] = {}
    for key, value in changes:
        if value is None:
            stored.delete(key)
            expected.pop(key, None)
        else:
            stored.put(key, value)
            expected[key] = value
        assert stored.get(key) == value
    in_range = sorted(
        (key, value) for key, value in expected.items() if start <= key and (end is None or key < end)
    )
    assert list(stored.range(start, end)) == in_range
    assert stored.last_key() == max(expected, default=None)


@given(_CHANGES, _KEYS, st.none() | _KEYS)
def test_memory_storage_behaves_like_a_sorted_map(
    changes: list[tuple[bytes, bytes | None]], start: bytes, end: bytes | None
) -> None:
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(storage, "_BLOCK_MAX", 3)
        check(changes, start, end, MemoryStorage())


@given(_CHANGES, _KEYS, st.none() | _KEYS)
def test_time_ordered_storage_behaves_like_a_sorted_map(
    changes: list[tuple[bytes, bytes | None]], start: bytes, end: bytes | None
) -> None:
    check(changes, start, end, TimeOrderedStorage(MemoryStorage()))


OpenState = Callable[[Mapping[str, str]], TaskState]
COUNTS = {"counts": "integers"}


@pytest.fixture(params=[DiskState, pytest.param(RocksState, marks=pytest.mark.needs("rocksdict"))])
def open_state(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[OpenState]:
    """Opens the state of a task with these stores."""
    opened: list[TaskState] = []

    def open_(stores: Mapping[str, str]) -> TaskState:
        opened.append(request.param(tmp_path / "0_0", stores))
        return opened[-1]

    yield open_
    opened[-1].close()


def test_disk_storage_behaves_like_a_sorted_map(open_state: OpenState) -> None:
    changes = [(b"b", b"1"), (b"", b"2"), (b"a", b"3"), (b"b", None), (b"c", None), (b"ab", b"4")]
    check(changes, b"a", b"b", open_state(COUNTS).storage("counts"))


def test_uncommitted_changes_are_visible_to_reads(open_state: OpenState) -> None:
    state = open_state(COUNTS)
    counts = state.storage("counts")
    for key in (b"a", b"b", b"c"):
        counts.put(key, b"1")
    state.commit({})
    counts.delete(b"c")
    counts.put(b"a", b"2")
    assert list(counts.range()) == [(b"a", b"2"), (b"b", b"1")]
    assert counts.last_key() == b"b"


def test_changes_and_offsets_are_committed_together(open_state: OpenState) -> None:
    changelog, state = TopicPartition("app-counts-changelog", 3), open_state(COUNTS)
    state.storage("counts").put(b"ana", b"1")
    state.commit({changelog: 7})
    state.storage("counts").put(b"ana", b"2")
    state.close()
    reopened = open_state(COUNTS)
    assert reopened.storage("counts").get(b"ana") == b"1"
    assert reopened.offsets == {changelog: 7}


@pytest.mark.parametrize("name", ["default", "offsets"])
def test_store_names_are_not_reserved(open_state: OpenState, name: str) -> None:
    offsets, state = {TopicPartition("changelog", 3): 7}, open_state({name: "integers"})
    state.storage(name).put(b"ana", b"1")
    state.commit(offsets)
    state.close()
    reopened = open_state({name: "integers"})
    assert list(reopened.storage(name).range()) == [(b"ana", b"1")]
    assert reopened.offsets == offsets


def test_state_is_discarded_if_it_was_written_for_different_stores(open_state: OpenState) -> None:
    """A renamed table can have the same changelog, whose offset would hide that the new store is empty."""
    state = open_state(COUNTS)
    state.commit({TopicPartition("patients", 3): 7})
    state.close()
    assert open_state({"renamed": "integers"}).offsets == {}


_LONG_KEYS = st.builds(
    lambda size, end: b"k" * size + end, st.sampled_from([0, 478, 479, 480, 600]), st.binary(max_size=2)
)


@settings(max_examples=50)
@given(st.lists(st.tuples(_LONG_KEYS, st.none() | _KEYS), max_size=40), _LONG_KEYS, st.none() | _LONG_KEYS)
def test_lmdb_behaves_like_a_sorted_map_for_keys_of_any_length(
    changes: list[tuple[bytes, bytes | None]], start: bytes, end: bytes | None
) -> None:
    with TemporaryDirectory() as directory, closing(DiskState(Path(directory, "0_0"), COUNTS)) as state:
        stored = state.storage("counts")
        check(changes, start, end, stored)
        assert list(stored.reverse_range(start, end)) == list(stored.range(start, end))[::-1]
        assert all(stored.get(key) == value for key, value in dict(changes).items())


def test_lmdb_state_is_discarded_after_a_reboot(tmp_path: Path) -> None:
    state = DiskState(tmp_path / "0_0", COUNTS)
    state.commit({TopicPartition("app-counts-changelog", 3): 7})
    state.close()
    marker = tmp_path / "0_0/valid-for"
    marker.write_text(json.dumps(json.loads(marker.read_text()) | {"boot": "an earlier one"}))
    with closing(DiskState(tmp_path / "0_0", COUNTS)) as reopened:
        assert reopened.offsets == {}


def test_cleared_state_keeps_only_its_changelog_ids(open_state: OpenState) -> None:
    state = open_state(COUNTS)
    state.storage("counts").put(b"ana", b"1")
    state.commit({TopicPartition("app-counts-changelog", 3): 7})
    state.clear("new ids")
    state.close()
    state = open_state(COUNTS)
    assert (state.changelog_ids, state.offsets, state.storage("counts").get(b"ana")) == ("new ids", {}, None)


def test_a_task_uses_another_directory_while_a_stuck_process_holds_the_usual_one(
    open_state: OpenState,
) -> None:
    with closing(open_state(COUNTS)) as stuck:
        stuck.commit({TopicPartition("app-counts-changelog", 3): 7})
        assert open_state(COUNTS).offsets == {}


def test_a_journal_discards_old_values_on_commit() -> None:
    journal = Journal(MemoryState())
    journal.storage("counts").put(b"ana", b"1")
    journal.commit({})
    assert journal.old_values == []


@pytest.mark.parametrize("database", [DiskState, RocksState])
def test_state_remembers_when_it_was_last_current_until_it_is_cleared(
    tmp_path: Path, database: Callable[[Path, Mapping[str, str]], TaskState]
) -> None:
    with closing(database(tmp_path / "0_0", {"beds": ""})) as state:
        assert state.current_ms == 0
        state.mark_current(1_800_000_000_000)

    with closing(database(tmp_path / "0_0", {"beds": ""})) as state:
        assert state.current_ms == 1_800_000_000_000
        state.clear("")
        assert state.current_ms == 0
