"""Fsyncs are shared and ordered, and never retried after a failure."""

from functools import partial

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.flusher import UNSYNCED_SEGMENTS_MAX
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import FOLDER, a_batch, a_log, at, opened, put, put_each
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.log.slow_disk import SlowDisk

FAILURE = OSError(5, "input/output error")


def test_the_recovery_point_advances_after_a_sync() -> None:
    disk, done = MemoryDisk(), list[object]()
    log = a_log(disk)
    put(log, a_batch(b"a", b"b"))
    log.sync_later(done.append)
    put(log, a_batch(b"c"))
    assert log.recovery_point == 0
    disk.run_later()
    assert (log.recovery_point, done) == (2, [None])


def test_flushing_already_synced_records_completes_immediately() -> None:
    disk, done = MemoryDisk(), list[object]()
    log = a_log(disk)
    log.sync_later(done.append)
    assert done == [None]


def test_flushes_requested_during_an_fsync_share_the_next_fsync() -> None:
    disk, done = MemoryDisk(), list[str]()
    log = a_log(disk)

    def note(name: str, error: OSError | None) -> None:
        done.append(name)

    for name in "abc":
        put(log, a_batch(b"x"))
        log.sync_later(partial(note, name))
    disk.run_one()  # the epoch's file comes first
    assert disk.syncs_under_way == 1
    disk.run_one()
    assert (done, log.recovery_point) == (["a"], 1)
    assert disk.syncs_under_way == 1
    disk.run_one()
    assert (done, log.recovery_point) == (["a", "b", "c"], 3)


def test_a_failed_fsync_is_reported_and_not_retried() -> None:
    disk, done, told = MemoryDisk(), list[object](), list[OSError]()
    log = a_log(disk)
    log.on_disk_failure(told.append)
    put(log, a_batch(b"x"))
    log.sync_later(done.append)
    log.sync_later(done.append)
    disk.sync_error = FAILURE
    disk.run_later()
    disk.sync_error = None
    log.sync_later(done.append)
    assert done == [FAILURE] * 3
    assert told == [FAILURE]
    assert (log.recovery_point, disk.syncs_under_way) == (0, 0)
    with pytest.raises(OSError, match="input/output error"):
        put(log, a_batch(b"y"))


def test_flush_messages_forces_an_fsync_after_that_many_records() -> None:
    disk = MemoryDisk()
    log = a_log(disk, flush_messages=3)
    put(log, a_batch(b"a", b"b"))
    assert not log.must_flush
    put(log, a_batch(b"c"))
    assert log.must_flush
    log.sync_later(lambda error: None)
    disk.run_later()
    assert not log.must_flush


def test_flush_ms_forces_an_fsync_after_that_interval() -> None:
    disk = MemoryDisk()
    log = a_log(disk, flush_ms=1_000)
    put(log, a_batch(b"a"))
    log.flush_if_due(at(999))
    assert disk.syncs_under_way == 0
    log.flush_if_due(at(1_000))
    disk.run_later()
    assert log.recovery_point == 1
    put(log, a_batch(b"b"))
    log.flush_if_due(at(1_999))
    assert disk.syncs_under_way == 0


def test_a_roll_syncs_the_previous_segment() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=200)
    for _ in range(3):
        put(log, a_batch(b"x" * 80))
    disk.run_later()
    assert log.recovery_point == 2
    assert {path.rpartition("/")[2][20:] for path in disk.synced} >= {
        ".log",
        ".index",
        ".timeindex",
        ".snapshot",
    }


def test_a_roll_does_not_sync_on_the_event_loop() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=200, flush_messages=1)
    put(log, a_batch(b"x" * 80))
    log.sync_later(lambda error: None)
    disk.run_later()
    disk.synced_dirs.clear()
    put(log, a_batch(b"x" * 80))
    assert disk.synced_dirs == []
    disk.run_later()
    assert disk.synced_dirs == [log.directory]


def test_the_recovery_point_does_not_pass_a_segment_with_unsynced_index_entries() -> None:
    disk = MemoryDisk()
    log = a_log(disk, segment_bytes=200)
    put(log, a_batch(b"x" * 80))
    log.sync_later(lambda error: None)
    disk.run_later()
    assert log.recovery_point == 1
    put(log, a_batch(b"x" * 80))
    assert log.recovery_point == 0
    disk.run_later()
    assert log.recovery_point == 1


def test_a_sync_overtaken_by_a_truncation_does_not_advance_the_recovery_point() -> None:
    disk, done = MemoryDisk(), list[object]()
    log = a_log(disk)
    for _ in range(3):
        put(log, a_batch(b"x"))
    log.sync_later(done.append)
    log.truncate_to(Offset(1), at())
    put(log, a_batch(b"other"))
    disk.run_one()
    assert log.recovery_point <= 1
    disk.run_later()
    assert done == [None]
    log.sync_later(done.append)
    disk.run_later()
    assert (log.recovery_point, done) == (2, [None, None])


def test_new_file_names_are_synced_before_the_recovery_point_advances() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put(log, a_batch(b"x"))
    log.sync_later(lambda error: None)
    assert disk.synced_dirs == []
    disk.run_later()
    assert disk.synced_dirs == ["/data/orders-0", "/data"]


def test_deleting_a_log_during_a_sync_is_not_a_disk_failure() -> None:
    disk, done, told = MemoryDisk(), list[object](), list[OSError]()
    log = a_log(disk)
    log.on_disk_failure(told.append)
    put(log, a_batch(b"x"))
    log.sync_later(done.append)
    log.rename_for_deletion(at())
    disk.run_later()
    assert told == []
    assert [type(error) for error in done] == [FileNotFoundError]


def test_a_log_cannot_be_closed_cleanly_after_a_failed_fsync() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    put(log, a_batch(b"x"))
    disk.sync_error = FAILURE
    log.sync_later(lambda error: None)
    disk.run_later()
    with pytest.raises(OSError, match="input/output error"):
        log.close(at())


def test_a_fully_truncated_log_syncs_the_directory_entry_of_its_first_file() -> None:
    disk = MemoryDisk()
    log = a_log(disk)
    log.truncate_fully_and_start_at(Offset(9), at())
    log.sync_later(lambda error: None)
    disk.run_later()
    disk.synced_dirs.clear()
    log.truncate_fully_and_start_at(Offset(19), at())
    put(log, a_batch(b"x"))
    log.sync_later(lambda error: None)
    disk.run_later()
    assert log.directory in disk.synced_dirs


def a_synced_log(disk: MemoryDisk) -> PartitionLog:
    """Return a log with three records on disk, after clearing the disk's list of syncs."""
    log = a_log(disk)
    put_each(log, [b"a", b"b", b"c"])
    log.sync()
    disk.synced.clear()
    disk.synced_dirs.clear()
    return log


def sync_in_background(log: PartitionLog, disk: MemoryDisk) -> list[str]:
    """Append a record and flush it. Return the synced files and directories."""
    disk.synced.clear()
    disk.synced_dirs.clear()
    put(log, a_batch(b"x"))
    log.sync_later(lambda error: None)
    disk.run_later()
    return disk.synced + disk.synced_dirs


@pytest.mark.parametrize("is_blocking", [False, True])
def test_a_sync_after_the_roll_is_on_disk_includes_only_the_active_log_file(is_blocking: bool) -> None:
    log = a_log(disk := MemoryDisk())
    put(log, a_batch(b"x"))
    log.roll(at())
    if is_blocking:
        log.sync()
        disk.synced.clear()
        disk.run_later()
        assert not any(path.endswith(".snapshot") for path in disk.synced)
    disk.run_later()

    assert sync_in_background(log, disk) == [log.segments.active.file.path]


def test_a_directory_is_not_synced_again_until_it_changes() -> None:
    log = a_synced_log(disk := MemoryDisk())

    assert sync_in_background(log, disk) == [log.segments.active.file.path]


def test_rolls_during_a_sync_share_one_sync_of_the_directory() -> None:
    log = a_synced_log(disk := MemoryDisk())
    for _ in range(3):
        put(log, a_batch(b"x"))
        log.roll(at())
    disk.run_later()

    assert disk.synced_dirs == [FOLDER, FOLDER]


def test_a_roll_does_not_move_the_recovery_point_back_into_an_older_synced_segment() -> None:
    log = a_log()
    put(log, a_batch(b"x"))
    log.roll(at())
    put_each(log, [b"y", b"z"])
    log.sync()

    log.roll(at())

    assert log.recovery_point == 2


@pytest.mark.parametrize(
    ("is_clean", "has_topic_id", "is_synced"),
    [(False, True, True), (True, True, False), (False, False, False)],
)
def test_the_first_sync_after_a_kill_includes_the_topic_id(
    is_clean: bool, has_topic_id: bool, is_synced: bool
) -> None:
    a_synced_log(disk := MemoryDisk()).close(at())
    path = f"{FOLDER}/partition.metadata"
    if has_topic_id:
        disk.replace(path, b"")
    log, _ = opened(disk, clean=is_clean, recovery_point=3)

    assert (path in sync_in_background(log, disk)) is is_synced
    assert sync_in_background(log, disk) == [log.segments.active.file.path]


def test_a_renamed_log_syncs_its_new_directory() -> None:
    log = a_synced_log(disk := MemoryDisk())
    disk.run_steps(log.rename("/data/renamed-0"))

    assert "/data/renamed-0" in sync_in_background(log, disk)


def test_producers_are_held_back_while_too_many_segments_wait_for_a_sync() -> None:
    log = a_log(disk := MemoryDisk())
    while len(log.segments) <= UNSYNCED_SEGMENTS_MAX:
        assert not log.must_flush
        put(log, a_batch(b"x"))
        log.roll(at())
    assert log.must_flush

    disk.run_later()
    assert not log.must_flush


def test_a_flush_from_a_callback_does_not_start_a_second_sync() -> None:
    log = a_synced_log(disk := MemoryDisk())
    put(log, a_batch(b"x"))
    log.sync_later(lambda _: log.sync_later(lambda error: None))
    put(log, a_batch(b"y"))

    disk.run_one()

    assert disk.syncs_under_way == 1


def test_a_caller_can_wait_for_the_running_sync_of_a_deleted_log() -> None:
    log = a_synced_log(disk := MemoryDisk())
    done = list[str]()
    log.after_running_sync(partial(done.append, "idle"))
    put(log, a_batch(b"x"))
    log.sync_later(lambda error: None)
    log.after_running_sync(partial(done.append, "synced"))
    log.rename_for_deletion(at())
    assert done == ["idle"]

    disk.run_later()
    assert (done, log.recovery_point) == (["idle", "synced"], 3)


def test_a_flush_fails_if_the_epochs_cannot_be_written() -> None:
    disk, done = SlowDisk(), list[object]()
    log = a_log(disk)
    put(log, a_batch(b"x"))
    disk.change_error = FAILURE

    log.sync_later(done.append)
    disk.run_later()

    assert (done, log.recovery_point) == ([FAILURE], 0)


def test_a_log_that_is_deleted_while_its_epochs_are_written_is_not_synced() -> None:
    log = a_log(disk := MemoryDisk())
    put(log, a_batch(b"x"))
    log.sync_later(lambda error: None)

    log.rename_for_deletion(at())
    disk.run_later()

    assert disk.synced == []


def test_a_truncation_that_fails_in_the_background_fails_the_log() -> None:
    log = a_synced_log(disk := SlowDisk())
    log.use_workers()
    log.on_disk_failure((reported := list[OSError]()).append)
    disk.change_error = FAILURE

    log.truncate_to(Offset(1), at())
    disk.run_later()

    assert reported == [FAILURE]


@pytest.mark.parametrize("truncations", [1, 2])
def test_a_flush_during_a_truncation_syncs_once_the_files_are_shortened(truncations: int) -> None:
    disk, done = SlowDisk(), list[object]()
    log = a_log(disk)
    log.use_workers()
    put_each(log, [b"a", b"b", b"c"])
    log.truncate_to(Offset(2), at())
    log.sync_later(done.append)
    if truncations == 2:
        log.truncate_to(Offset(1), at())

    while log.changes.is_truncating:
        assert (disk.syncs_under_way, log.recovery_point) == (0, 0)
        disk.run_one()
    assert done == []

    disk.run_later()
    assert (done, log.recovery_point) == ([None], log.log_end_offset)
