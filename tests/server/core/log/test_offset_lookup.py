"""Tests for looking up offsets by timestamp."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import LOG_APPEND_TIME
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.compression import Codec
from ottla.protocol.records.records import Record
from ottla.protocol.records.work import WorkBudget
from ottla.server.core.log.offset_lookup import FoundOffset, LogGone
from tests.server.core.log.a_log import START_MS, a_batch, a_log, at, first_since, newest_record, put


def test_the_earliest_and_latest_offsets_include_their_leader_epochs() -> None:
    log = a_log()
    assert log.earliest_offset() == FoundOffset(-1, 0, -1)
    assert log.latest_offset() == FoundOffset(-1, 0, -1)
    put(log, a_batch(b"a", b"b"), epoch=4)
    put(log, a_batch(b"c"), epoch=6)
    assert log.earliest_offset() == FoundOffset(-1, 0, 4)
    assert log.latest_offset() == FoundOffset(-1, 3, 6)
    log.advance_log_start(Offset(2))
    assert log.earliest_offset() == FoundOffset(-1, 2, 6)


def test_a_timestamp_lookup_finds_the_first_matching_record_inside_a_batch() -> None:
    log = a_log()
    content = [Record(i, START_MS + 10 * i, None, b"x") for i in range(5)]
    put(log, build_batch(content, compression=Codec.LZ4), epoch=3)
    assert first_since(log, START_MS + 15) == FoundOffset(START_MS + 20, 2, 3)
    assert first_since(log, 0) == FoundOffset(START_MS, 0, 3)
    assert first_since(log, START_MS + 41) is None


def test_a_max_timestamp_lookup_returns_the_first_record_with_that_timestamp() -> None:
    log = a_log()
    assert newest_record(log) is None
    for ms in (5, 9, 9, 1):
        put(log, a_batch(b"x", ms=ms))
    assert newest_record(log) == FoundOffset(START_MS + 9, 1, 0)


def test_lookups_use_the_batch_timestamp_in_log_append_time_mode() -> None:
    log = a_log(message_timestamp_type=LOG_APPEND_TIME)
    put(log, a_batch(b"a", b"b"), at(100))
    put(log, a_batch(b"c"), at(200))
    assert first_since(log, START_MS + 101) == FoundOffset(START_MS + 200, 2, 0)
    assert newest_record(log) == FoundOffset(START_MS + 200, 2, 0)


@settings(max_examples=60, deadline=None)
@given(
    st.lists(st.integers(0, 30), min_size=1, max_size=30),
    st.integers(-1, 32),
    st.integers(0, 29),
    st.sampled_from([100, 400, 1 << 30]),
)
def test_an_index_lookup_matches_a_full_scan_for_ascending_timestamps(
    times: list[int], wanted: int, start: int, segment_bytes: int
) -> None:
    times = sorted(times)
    log = a_log(segment_bytes=segment_bytes, index_interval_bytes=100)
    for ms in times:
        put(log, a_batch(b"x", ms=ms))
    start = min(start, len(times))
    log.advance_log_start(Offset(start))
    found = first_since(log, START_MS + wanted)
    expected = [o for o, ms in enumerate(times) if ms >= wanted and o >= start]
    assert (found.offset if found else None) == (expected[0] if expected else None)
    largest = newest_record(log)
    assert largest is not None
    assert largest.offset == times.index(max(times))


def test_a_timestamp_lookup_moves_on_if_the_matching_records_of_a_batch_are_deleted() -> None:
    log = a_log()
    put(log, build_batch([Record(0, START_MS + 9, None, b"deleted"), Record(1, START_MS, None, b"old")]))
    put(log, a_batch(b"x", ms=7))
    log.advance_log_start(Offset(1))
    assert first_since(log, START_MS + 5) == FoundOffset(START_MS + 7, 2, 0)


def test_a_timestamp_lookup_fails_if_the_log_is_truncated_while_a_worker_reads_the_batch() -> None:
    log = a_log()
    put(log, a_batch(b"x" * 1_000, compression=Codec.LZ4))
    used_up = WorkBudget()
    used_up.spend(used_up.steps)
    steps = log.offset_for_timestamp(START_MS, used_up)
    next(steps)  # a job for the worker

    log.truncate_to(Offset(0), at())
    with pytest.raises(LogGone):
        next(steps)
