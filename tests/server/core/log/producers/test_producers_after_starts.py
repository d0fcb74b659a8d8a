"""Startup never forgets a producer or a transaction, even if it is recorded only in a snapshot."""

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    FOLDER,
    a_batch,
    a_log,
    a_transactional_batch,
    at,
    opened,
    put,
    put_marker,
)
from tests.server.core.log.crashing_disk import CrashingDisk
from tests.server.core.log.memory_disk import MemoryDisk

END = 4


def a_log_with_an_open_transaction(disk: MemoryDisk) -> PartitionLog:
    """Return a log with one record in each segment. Only the first is from producer 3."""
    log = a_log(disk)
    put(log, a_transactional_batch(b"open", producer=3))
    for _ in range(1, END):
        log.roll(at())
        put(log, a_batch(b"plain"))
    disk.run_later()
    return log


def delete_before(log: PartitionLog, offset: int) -> None:
    log.advance_log_start(Offset(offset))
    log.delete_before_log_start(at())


def open_transactions(log: PartitionLog) -> list[int]:
    return [entry.producer_id for entry in log.producers() if entry.transaction_start >= 0]


def test_rebuilding_indexes_before_the_log_start_keeps_producer_state() -> None:
    disk = MemoryDisk()
    a_log_with_an_open_transaction(disk).close(at())
    disk.remove(f"{FOLDER}/{0:020d}.index")
    assert open_transactions(opened(disk, clean=True, log_start=2)[0]) == [3]


@pytest.mark.parametrize(("recovery_point", "log_start"), [(1, 2), (3, END)])
def test_a_second_crash_keeps_producers_whose_records_were_deleted(
    recovery_point: int, log_start: int
) -> None:
    disk = MemoryDisk()
    delete_before(a_log_with_an_open_transaction(disk), 1)
    for _ in range(2):
        again, _ = opened(disk, recovery_point=recovery_point, log_start=log_start)
        assert open_transactions(again) == [3]


def test_a_gap_before_the_log_start_does_not_lose_producer_state() -> None:
    disk = MemoryDisk()
    a_log_with_an_open_transaction(disk)
    disk.files[f"{FOLDER}/{1:020d}.log"].clear()
    assert open_transactions(opened(disk, log_start=2)[0]) == [3]


def test_producers_are_read_from_the_log_if_clean_shutdown_snapshots_are_missing() -> None:
    disk = MemoryDisk()
    a_log_with_an_open_transaction(disk).close(at())
    for path in [path for path in disk.files if path.endswith(".snapshot")]:
        disk.remove(path)
    assert open_transactions(opened(disk, clean=True)[0]) == [3]


def test_the_snapshots_that_recovery_writes_are_flushed_with_the_records() -> None:
    disk = CrashingDisk()
    a_log_with_an_open_transaction(disk)
    log, _ = opened(disk)
    log.sync_later(lambda error: None)
    disk.run_later()
    delete_before(log, 2)
    disk.cut_power(lambda unsynced: [])
    assert open_transactions(opened(disk, recovery_point=log.recovery_point)[0]) == [3]


def test_rebuilding_indexes_does_not_reopen_a_transaction_whose_marker_was_compacted() -> None:
    disk = MemoryDisk()
    log = a_log_with_an_open_transaction(disk)
    put_marker(log, producer=3, committed=True)
    last = log.segments.active
    log.roll(at())
    log.close(at())
    disk.files[f"{FOLDER}/{0:020d}.log"].clear()
    del disk.files[last.file.path][last.position_of(END) :]
    disk.remove(last.index.file.path)
    assert open_transactions(opened(disk, clean=True)[0]) == []
