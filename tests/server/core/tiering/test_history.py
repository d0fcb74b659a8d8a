"""Tests for reads, retention and deletion in tiered logs. The IDs in brackets refer to bugs in other
implementations."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from ottla.protocol.ids import Offset
from ottla.protocol.records.work import unlimited
from ottla.server.core.log.config import FOREVER
from ottla.server.core.tiering import policy
from ottla.server.core.tiering.catalog import Catalog
from ottla.server.core.tiering.layout import CorruptRemoteSegment
from ottla.server.core.tiering.records import CopyState, start_record, update_record
from tests.server.core.log.a_log import (
    START_MS,
    a_batch,
    a_log,
    a_transactional_batch,
    at,
    opened,
    put,
    put_marker,
    run,
)
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.tiering.a_tier import BATCH_BYTES, PARTITION, Store, a_replica, read_all

_BOUNDS = st.sets(st.integers(1, 19), max_size=6).map(lambda bounds: [*sorted(bounds), 20])


@given(st.lists(st.tuples(_BOUNDS, st.integers(0, 3)), max_size=3), _BOUNDS, st.integers(1, 400))
def test_each_record_is_read_and_counted_once_regardless_of_which_leader_copied_it(
    leaders: list[tuple[list[int], int]], bounds: list[int], max_bytes: int
) -> None:
    """(KAFKA-20732, KAFKA-16890)"""
    store = Store()
    for their_bounds, count in leaders:
        store.copy(a_replica(*their_bounds), count)
    log = a_replica(*bounds)
    store.copy(log)
    store.serve(log)
    assert log.local_start_offset == 20
    assert read_all(log, max_bytes) == [(offset, 0) for offset in range(20)]
    assert store.history(log).spans.size == 20 * BATCH_BYTES


def test_a_remote_read_respects_the_fetch_size_limit() -> None:
    """(KAFKA-19462)"""
    store, log = Store(), a_replica(10)
    store.copy(log)
    store.serve(log)
    part = log.read(Offset(1), 3 * BATCH_BYTES + 1, end_offset=Offset(10), min_one_message=False)
    assert (part.length, part.next_offset) == (3 * BATCH_BYTES, 4)


def test_records_from_the_old_leader_are_not_served_after_an_unclean_election() -> None:
    store = Store()
    store.copy(a_replica(4, 8, epochs="00000000"))
    log = a_replica(3, 9, epochs="000000111")
    store.copy(log)
    store.serve(log)
    assert [epoch for _, epoch in read_all(log)] == [0, 0, 0, 0, 0, 0, 1, 1, 1]


def test_a_segment_stays_on_disk_until_its_copy_is_finished() -> None:
    store, log = Store(), a_replica(2, 4)
    store.copy(log, 1)
    store.copy(log, state=CopyState.STARTED)
    store.serve(log)
    assert log.segments.base_offsets == [2, 4]


def test_offsets_with_no_remote_copy_cause_an_error_instead_of_being_skipped() -> None:
    """(KAFKA-19858)"""
    store, log = Store(), a_replica(2, 4, 6)
    store.copy(log)
    store.serve(log)
    del store.copies[1]
    store.serve(log)
    with pytest.raises(CorruptRemoteSegment, match="does not list a copy of offsets 2 to 3 of orders-0"):
        read_all(log)


@pytest.mark.parametrize(("expired_until", "start"), [(0, 0), (2, 2), (9, 2)])
def test_a_new_leader_advances_the_log_start_only_past_deleted_copies(expired_until: int, start: int) -> None:
    """(KAFKA-15351, KAFKA-15352)"""
    store, log = Store(), a_replica(2, 4)
    store.copy(log)
    store.serve(log)
    del store.copies[0]
    history = store.history(log)
    history.copies.expired_until = expired_until
    assert policy.start_after_deletions(log, history) == start


def test_the_remote_log_start_and_leader_epochs_survive_a_restart() -> None:
    """(KAFKA-16146)"""
    disk = MemoryDisk()
    log = a_log(disk, remote_storage_enable=True, local_retention_bytes=0)
    for epoch in (0, 1):
        put(log, a_batch(b"x"), epoch=epoch)
        log.roll(at())
    log.sync()
    log.delete_copied(1, at())
    log, _ = opened(disk, remote_storage_enable=True)
    assert (log.log_start_offset, log.local_start_offset, log.epochs.entries()) == (0, 1, [(0, 0), (1, 1)])


@pytest.mark.parametrize(
    ("config", "start"),
    [
        ({"retention_bytes": 5 * BATCH_BYTES}, 4),
        ({"retention_bytes": 5 * BATCH_BYTES + 1}, 0),
        ({"retention_ms": 95}, 4),
        ({"retention_ms": 95, "is_retention_chosen": False, "segment_bytes": 9 * BATCH_BYTES}, 0),
        ({"retention_ms": 95, "is_retention_chosen": False, "segment_bytes": 9 * BATCH_BYTES - 1}, 4),
        ({"retention_ms": FOREVER, "retention_bytes": FOREVER}, 0),
        ({"retention_ms": 0, "cleanup_policy": frozenset()}, 0),
    ],
)
def test_retention_counts_overlapping_copies_once(config: dict[str, Any], start: int) -> None:
    """(KAFKA-20732, KAFKA-17995)"""
    store = Store()
    store.copy(a_replica(4))
    log = a_replica(9, **config)
    store.copies.append(store.copies[0]._replace(id=b"again"))
    assert policy.start_after_retention(log, store.history(log), 9, START_MS + 100) == start


@pytest.mark.parametrize(("is_read_only", "start"), [(False, 0), (True, 4)])
def test_uncopied_records_expire_only_if_copying_is_disabled(is_read_only: bool, start: int) -> None:
    log = a_replica(2, 4, retention_ms=0, remote_log_copy_disable=is_read_only)
    assert policy.start_after_retention(log, Store().history(log), 4, START_MS + 100) == start


def test_local_retention_of_minus_two_falls_back_to_the_total_retention() -> None:
    """(KAFKA-17360)"""
    store, log = Store(), a_replica(2, 4, local_retention_bytes=-2, retention_bytes=2 * BATCH_BYTES)
    store.copy(log)
    store.serve(log)
    assert log.local_start_offset == 2


@pytest.mark.parametrize(
    ("lag_ms", "lag_bytes", "count"),
    [(0, 10**6, 2), (98, 10**6, 1), (10**6, 2 * BATCH_BYTES, 1), (-1, 10**6, 0)],
)
def test_a_segment_is_due_for_copying_when_either_lag_limit_is_reached(
    lag_ms: int, lag_bytes: int, count: int
) -> None:
    log = a_replica(2, 4, remote_copy_lag_ms=lag_ms, remote_copy_lag_bytes=lag_bytes)
    assert len(policy.due_for_copy(log, Store().history(log), 4, START_MS + 100)) == count


def test_an_interrupted_copy_is_deleted_once_another_copy_covers_its_records() -> None:
    """(KAFKA-17062, KAFKA-17428)"""
    store, log = Store(), a_replica(2)
    store.copy(log, state=CopyState.STARTED)
    assert not policy.deletable_remote_segments(store.history(log), 0)
    store.copy(log)
    assert policy.deletable_remote_segments(store.history(log), 0) == store.copies[:1]


def test_a_copy_cannot_be_finished_once_a_new_leader_starts_deleting_it() -> None:
    store, catalog = Store(), Catalog()
    store.copy(a_replica(2))
    [copy] = store.copies
    catalog.apply(start_record(copy, broker=1, now_ms=0))
    for state in (CopyState.DELETING, CopyState.FINISHED):
        catalog.apply(update_record(copy, state, broker=1, now_ms=0))
    assert catalog.copies(PARTITION) == [copy._replace(state=CopyState.DELETING)]


def test_an_abort_in_a_later_copy_is_found_without_reading_other_indexes() -> None:
    """(KAFKA-17801, KAFKA-16780)"""
    store, log = Store(), a_log(remote_storage_enable=True, local_retention_bytes=0)
    put(log, a_transactional_batch(b"x", producer=7))
    for _ in range(3):
        log.roll(at())
        put(log, a_batch(b"x"))
    put_marker(log, producer=7, committed=False)
    log.roll(at())
    log.sync()
    store.copy(log)
    store.serve(log)
    assert log.aborted_transactions(Offset(0), Offset(1)) == [(7, 0)]
    assert store.opened == {3}


def test_a_timestamp_lookup_opens_only_the_copy_containing_the_record() -> None:
    store, log = Store(), a_replica(3, 6, 9)
    store.copy(log)
    store.serve(log)
    found, _ = run(log.offset_for_timestamp(START_MS + 4, unlimited()))
    assert found is not None
    assert (found.offset, store.opened) == (4, {3})


def test_a_replica_that_resumes_after_the_tiered_segments_restores_open_transactions() -> None:
    leader = a_log(remote_storage_enable=True)
    put(leader, a_transactional_batch(b"x", producer=7))
    leader.roll(at())
    disk = MemoryDisk()
    a_log(disk, remote_storage_enable=True).restart_after(leader.prefix_before(1), at())
    follower, _ = opened(disk, remote_storage_enable=True)
    assert (follower.log_start_offset, follower.log_end_offset, follower.first_unstable_offset) == (0, 1, 0)


def test_a_future_timestamp_does_not_keep_a_copied_segment_on_disk() -> None:
    log = a_log(remote_storage_enable=True, local_retention_ms=1_000)
    put(log, a_batch(b"x", ms=3_000_000))
    for now_ms, start in ((500, 0), (2_000, 1)):
        log.delete_copied(0, at(now_ms))  # rolls the segment
        log.sync()
        log.delete_copied(1, at(now_ms))
        assert log.local_start_offset == start
