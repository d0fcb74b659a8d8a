"""Tests that expired windows are deleted gradually, so that no single record can stall a task or exhaust its
memory."""

from ottla.streams.state.backends.journal import Journal
from ottla.streams.state.backends.task_state import MemoryState, TaskState
from ottla.streams.state.stores.segments import TIME_MAX, Segments

_DAY_MS = 86_400_000
_ENTRIES = 500


def open_segments(state: TaskState) -> Segments:
    return Segments(state.storage("windows"), _DAY_MS)


def write(segments: Segments, day: int, count: int) -> None:
    for number in range(count):
        segments.put(day * _DAY_MS, number.to_bytes(2), b"day %d" % day)


def count_stored(state: TaskState, day: int) -> int:
    return sum(value == b"day %d" % day for _, value in state.storage("windows").range())


def test_one_write_hides_an_expired_segment_but_deletes_only_part_of_it() -> None:
    segments = open_segments(state := MemoryState())
    write(segments, day=0, count=_ENTRIES)

    write(segments, day=2, count=1)

    assert 0.9 * _ENTRIES < count_stored(state, day=0) < _ENTRIES
    assert [value for _, value in segments.range(0, TIME_MAX)] == [b"day 2"]
    assert segments.get(0, (_ENTRIES - 1).to_bytes(2)) is None


def test_deletions_outpace_writes_even_if_another_segment_expires_meanwhile() -> None:
    segments = open_segments(state := MemoryState())
    write(segments, day=0, count=_ENTRIES)
    write(segments, day=2, count=1)

    write(segments, day=4, count=50)

    assert [count_stored(state, day) for day in (0, 2, 4)] == [0, 0, 50]


def test_deletions_continue_after_a_restart() -> None:
    segments = open_segments(state := MemoryState())
    write(segments, day=0, count=_ENTRIES)
    write(segments, day=2, count=1)

    write(open_segments(state), day=2, count=50)

    assert count_stored(state, day=0) == 0


def test_rolled_back_deletions_are_repeated() -> None:
    segments = open_segments(journal := Journal(MemoryState()))
    write(segments, day=0, count=_ENTRIES)
    write(segments, day=2, count=1)
    savepoint = journal.savepoint()
    write(segments, day=2, count=50)

    journal.undo(savepoint)
    segments.reload()
    write(segments, day=2, count=50)

    assert count_stored(journal, day=0) == 0
