"""Active segment indexes are compact, and closed segment indexes don't stay in memory."""

import tracemalloc
from collections.abc import Iterator

import pytest

from ottla.server.core.log.segments import offset_index, time_index
from tests.server.core.log.a_log import a_batch, a_log, at, put, values

_ENTRIES = 500


@pytest.fixture(autouse=True)
def _trace_allocations() -> Iterator[None]:
    tracemalloc.start()
    yield
    tracemalloc.stop()


def index_bytes() -> int:
    # Named tuples are allocated in generated code.
    files = [str(offset_index.__file__), str(time_index.__file__), "<string>"]
    filters = [tracemalloc.Filter(True, file) for file in files]
    return sum(trace.size for trace in tracemalloc.take_snapshot().filter_traces(filters).traces)


def test_active_indexes_take_little_more_memory_than_their_files() -> None:
    log = a_log(index_interval_bytes=0)
    for ms in range(_ENTRIES):
        put(log, a_batch(b"x", ms=ms))

    assert index_bytes() < 1.4 * _ENTRIES * (offset_index.ENTRY_SIZE + time_index.ENTRY_SIZE)


def test_a_closed_segment_index_is_released_and_can_be_read_again() -> None:
    log = a_log(index_interval_bytes=0)
    for _ in range(_ENTRIES):
        put(log, a_batch(b"x"))
    log.roll(at())
    values(log, _ENTRIES - 1)
    loaded = index_bytes()

    log.release_indexes()

    assert index_bytes() < loaded - 0.9 * _ENTRIES * offset_index.ENTRY_SIZE
    assert values(log, _ENTRIES - 1) == [b"x"]
