"""Tests for a log's offsets, epochs and snapshots, and for comparing it with another log."""

import pytest

from ottla.server.core.raft.log_view import Diverges, LogView, Matches, NeedsSnapshot, compare_position
from ottla.server.core.raft.positions import EpochAndOffset

EARLY, LATE = EpochAndOffset(epoch=2, offset=20), EpochAndOffset(epoch=3, offset=50)


def a_log(**changes: object) -> LogView:
    """Return a log with epoch 1 at [0, 10), 2 at [10, 30) and 4 at [30, 60)."""
    log = LogView.recovered(0, 60, [(1, 0), (2, 10), (4, 30)], {})
    for name, value in changes.items():
        setattr(log, name, value)
    return log


def test_logs_are_compared_by_epoch_and_then_by_offset() -> None:
    assert EpochAndOffset(epoch=2, offset=1) > EpochAndOffset(epoch=1, offset=9)
    assert EpochAndOffset(epoch=2, offset=2) > EpochAndOffset(epoch=2, offset=1)


@pytest.mark.parametrize(
    ("epoch", "end"),
    [(0, (0, 0)), (1, (1, 10)), (2, (2, 30)), (3, (2, 30)), (4, (4, 60)), (5, (4, 60))],
)
def test_an_epoch_ends_at_the_start_of_the_next_one(epoch: int, end: tuple[int, int]) -> None:
    assert a_log().end_of_epoch(epoch) == EpochAndOffset(*end)


@pytest.mark.parametrize(
    ("offset", "epoch", "result"),
    [
        (0, 0, Matches()),
        (10, 1, Matches()),
        (60, 4, Matches()),
        (61, 4, Diverges(EpochAndOffset(4, 60))),
        (11, 1, Diverges(EpochAndOffset(1, 10))),
        (40, 3, Diverges(EpochAndOffset(2, 30))),
        (5, 7, Diverges(EpochAndOffset(4, 60))),
    ],
)
def test_logs_match_up_to_the_last_common_offset(offset: int, epoch: int, result: object) -> None:
    assert compare_position(a_log(), offset, epoch) == result


@pytest.mark.parametrize(
    ("offset", "epoch", "result"),
    [
        (0, 0, NeedsSnapshot(LATE)),
        (19, 2, NeedsSnapshot(LATE)),
        (20, 1, NeedsSnapshot(LATE)),
        (20, 2, Matches()),
        (25, 1, NeedsSnapshot(LATE)),
        (35, 4, Matches()),
        (35, 3, Diverges(EpochAndOffset(2, 30))),
    ],
)
def test_a_follower_that_is_behind_the_log_start_needs_a_snapshot(
    offset: int, epoch: int, result: object
) -> None:
    log = a_log(start_offset=20, snapshot_sizes={EARLY: 1, LATE: 1}, epoch_starts=[(2, 20), (4, 30)])
    assert compare_position(log, offset, epoch) == result


def test_an_empty_follower_is_sent_a_snapshot_even_if_all_records_are_available() -> None:
    assert compare_position(a_log(snapshot_sizes={EARLY: 1}), 0, 0) == NeedsSnapshot(EARLY)


def test_the_bootstrap_snapshot_is_never_sent() -> None:
    assert compare_position(a_log(snapshot_sizes={EpochAndOffset(0, 0): 1}), 0, 0) == Matches()


def test_truncation_removes_epochs_and_lowers_the_synced_offset() -> None:
    log = a_log()
    log.truncate_to(30)
    assert (log.end, log.synced_offset) == (EpochAndOffset(2, 30), 30)
    log.append(5, 30, 31)
    assert (log.end, log.synced_offset) == (EpochAndOffset(5, 31), 30)


def test_a_fetched_snapshot_replaces_the_log() -> None:
    log = a_log(snapshot_sizes={EARLY: 1})
    log.restart_at(EpochAndOffset(6, 100), 9)
    assert (log.start_offset, log.end, log.synced_offset) == (100, EpochAndOffset(6, 100), 100)
    assert log.snapshot_sizes == {EpochAndOffset(6, 100): 9}


def test_cleaning_advances_the_log_start_and_removes_older_snapshots() -> None:
    log = a_log(snapshot_sizes={EARLY: 1, LATE: 1})
    assert log.delete_before(LATE) == [EARLY]
    assert (log.start_offset, log.epoch_starts) == (50, [(4, 50)])
    assert log.end == EpochAndOffset(4, 60)


def test_a_log_keeps_the_snapshot_epoch_after_all_its_records_are_deleted() -> None:
    end = EpochAndOffset(4, 60)
    log = a_log(snapshot_sizes={end: 1})
    log.delete_before(end)
    assert (log.epoch_starts, log.end) == ([], end)
