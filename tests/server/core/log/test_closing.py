"""Closing a log syncs everything that has changed, so that the next startup can trust its files."""

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, at, opened, put, put_each
from tests.server.core.log.slow_disk import SlowDisk

FAILURE = OSError(5, "input/output error")


def reopened(disk: SlowDisk, *, is_clean: bool = True) -> PartitionLog:
    """Return a log with three records after a restart, and clear the disk's list of syncs."""
    log = a_log(disk)
    put_each(log, [b"a", b"b", b"c"])
    log.close(at())
    log, _ = opened(disk, clean=is_clean, recovery_point=3)
    disk.synced.clear()
    return log


def close_in_background(log: PartitionLog, disk: SlowDisk) -> list[OSError | None]:
    results: list[OSError | None] = []
    log.close_later(results.append)
    disk.run_later()
    return results


@pytest.mark.parametrize("is_clean", [False, True])
def test_an_unused_log_is_synced_only_if_it_was_recovered(is_clean: bool) -> None:
    reopened(disk := SlowDisk(), is_clean=is_clean).close(at())

    assert bool(disk.synced) is not is_clean


@pytest.mark.parametrize(("is_clean", "checkpoint"), [(True, 3), (False, 2)])
def test_the_log_end_can_be_checkpointed_only_if_the_indexes_are_on_disk(
    is_clean: bool, checkpoint: int
) -> None:
    assert reopened(SlowDisk(), is_clean=is_clean).checkpoint_max == checkpoint


def test_a_log_that_grew_back_after_a_truncation_counts_as_changed() -> None:
    log = reopened(disk := SlowDisk())
    log.truncate_to(Offset(2), at())
    put(log, a_batch(b"other"))
    assert log.checkpoint_max == 2

    log.close(at())

    assert log.segments.active.file.path in disk.synced


def test_closing_in_the_background_takes_one_sync_that_includes_the_new_snapshot() -> None:
    log = reopened(disk := SlowDisk())
    log.sync()
    put(log, a_batch(b"d"))
    disk.synced.clear()
    disk.synced_dirs.clear()

    assert close_in_background(log, disk) == [None]
    assert (log.recovery_point_to_checkpoint, disk.synced_dirs) == (4, [FOLDER])
    assert disk.synced.count(log.segments.active.file.path) == 1


def test_closing_syncs_an_empty_active_segment() -> None:
    log = a_log(disk := SlowDisk())
    put(log, a_batch(b"x"))
    log.roll(at())

    log.close(at())

    assert log.segments.active.file.path in disk.synced


def test_closing_waits_for_the_running_sync() -> None:
    log = reopened(disk := SlowDisk())
    put(log, a_batch(b"d"))
    log.sync_later(lambda error: None)

    log.close_later(lambda error: None)

    assert disk.syncs_under_way == 1


def test_a_failed_sync_fails_the_close() -> None:
    log = reopened(disk := SlowDisk())
    put(log, a_batch(b"d"))
    disk.sync_error = FAILURE

    assert close_in_background(log, disk) == [FAILURE]
    assert log.recovery_point == 3


def test_an_earlier_failure_fails_the_close_even_if_the_disk_works_again() -> None:
    log = reopened(disk := SlowDisk())
    put(log, a_batch(b"d"), epoch=1)
    log.fail(FAILURE)

    assert close_in_background(log, disk) == [FAILURE]
    assert disk.synced == []
