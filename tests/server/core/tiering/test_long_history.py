"""Tests that a tiered history is updated incrementally, at a cost independent of its length."""

import cProfile

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.ids import Offset
from ottla.server.core.log.leader_epochs import EpochStart
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.snapshots import SnapshotContent
from ottla.server.core.log.remote_prefix import RemotePrefix
from ottla.server.core.tiering import history as history_module
from ottla.server.core.tiering import policy
from ottla.server.core.tiering.copy_list import CopyList
from ottla.server.core.tiering.history import History
from ottla.server.core.tiering.records import CopyState, RemoteSegmentMetadata
from ottla.server.core.tiering.tiered_segments import TieredSegments
from tests.server.core.log.a_log import a_batch, a_log, at, put
from tests.server.core.tiering.a_tier import PARTITION, Store, a_replica, updated


def a_copy(base: int, end: int, timestamp: int, epoch: int = 0) -> RemoteSegmentMetadata:
    return RemoteSegmentMetadata(
        partition=PARTITION,
        id=b"%05d%05d%06d" % (base, end, timestamp),
        base_offset=base,
        end_offset=end,
        size=10 * (end - base),
        max_timestamp=timestamp,
        epochs=(EpochStart(epoch, base),),
        has_aborts=False,
        last_write_ms=timestamp,
        state=CopyState.FINISHED,
    )


def an_old_log(count: int) -> tuple[PartitionLog, CopyList]:
    """Return a log with `count` copies in 100 epochs."""
    log = a_log(remote_storage_enable=True, retention_ms=-1, retention_bytes=10 * (count - 1))
    epochs = [EpochStart(epoch, epoch * count // 100) for epoch in range(100)]
    log.restart_after(RemotePrefix(Offset(0), Offset(count), epochs, bytes(SnapshotContent().encode())), at())
    return log, CopyList(a_copy(base, base + 1, base, base * 100 // count) for base in range(count))


def calls_of_a_round(count: int) -> int:
    """Count the calls for a new copy, an expiry, and each lookup of readers."""
    log, copies = an_old_log(count)
    history = updated(History(log, copies))
    segments = TieredSegments(log, lambda: history, Store())
    put(log, a_batch(b"x"), epoch=99)
    with cProfile.Profile() as profile:
        copies.put(a_copy(count, count + 1, count, 99))
        updated(history)
        start = Offset(policy.start_after_retention(log, history, count, 0))
        log.advance_log_start(start)
        for copy in policy.deletable_remote_segments(history, start):
            copies.put(copy._replace(state=CopyState.DELETED))
        assert updated(history).spans.all[0].start == start > 0
        assert next(segments.reaching(count - 1, start)).base_offset == count - 1
        assert not segments.aborted_transactions(start, start + 1)
        assert segments.floor(start) is not segments.newest()
    return sum(entry.callcount for entry in profile.getstats())


def test_the_cost_of_a_round_depends_only_on_what_changed() -> None:
    assert calls_of_a_round(5_000) < 1.5 * calls_of_a_round(200)


def test_a_long_history_is_loaded_in_several_steps() -> None:
    history = History(*an_old_log(2_000))
    history.update()
    assert not history.is_complete
    assert len(updated(history).spans.all) == 2_000


_END = 12
_CHANGES = st.tuples(
    st.sampled_from(["copy", "copy", "delete", "trim", "free"]),
    st.integers(0, _END - 1),
    st.integers(1, 4),
    st.integers(0, 9),
)


@given(st.lists(st.lists(_CHANGES, max_size=4), max_size=10))
def test_spans_cover_exactly_the_copied_offsets_after_any_change(
    rounds: list[list[tuple[str, int, int, int]]],
) -> None:
    log = a_replica(*range(2, _END + 1, 2), epochs="000000000111")
    copies = CopyList()
    history = History(log, copies)
    for changes in rounds:
        for kind, offset, length, timestamp in changes:
            if kind == "copy":
                copies.put(a_copy(offset, offset + length, timestamp))
            elif kind == "delete" and copies.finished:
                copies.put(copies.finished[offset % len(copies.finished)]._replace(state=CopyState.DELETING))
            elif kind == "trim":
                log.advance_log_start(Offset(min(log.log_start_offset + length, 8)))
            else:
                log.delete_copied(offset, at())
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(history_module, "_COPIES_PER_STEP", 2)
            updated(history)
        check_spans(log, history, diverges_at=9)


def check_spans(log: PartitionLog, history: History, diverges_at: int) -> None:
    spans = history.spans
    finished = history.copies.finished
    copied = [
        offset
        for offset in range(log.log_start_offset, diverges_at)
        if any(copy.base_offset <= offset < copy.end_offset for copy in finished)
    ]
    missing = [
        offset for offset in range(log.log_start_offset, log.local_start_offset) if offset not in copied
    ]
    listed = [span for span in spans.all if span.copy in finished]
    assert [offset for span in listed for offset in range(span.start, span.end)] == copied
    assert [offset for span in spans.gaps for offset in range(span.start, span.end)] == missing
    bases = [span.base_offset for span in spans.all]
    assert bases == sorted(set(bases))
    assert spans.size == sum(span.size for span in listed)
    assert spans.peaks == [
        span
        for count, span in enumerate(listed)
        if all(span.max_timestamp > earlier.max_timestamp for earlier in listed[:count])
    ]
