"""After any shutdown or crash, a log's producers, transactions and leader epochs match its batches."""

import pytest

from ottla.protocol.ids import Offset
from ottla.server.core.log.leader_epochs import LeaderEpochs
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.producer_log import ProducerLog
from ottla.server.core.log.segments import transaction_index
from tests.server.core.log.a_log import (
    FOLDER,
    a_batch,
    a_log,
    a_transactional_batch,
    at,
    headers,
    opened,
    put,
    put_each,
    put_marker,
)
from tests.server.core.log.crashing_disk import CrashingDisk
from tests.server.core.log.restarts import ABORTED, EPOCHS, PRODUCERS, History
from tests.support.seeded import PlantedBug, blocks


def run_history(seed: int) -> None:
    History(seed).run()


@pytest.mark.parametrize("block", blocks(10, quick=1))
def test_random_histories_with_crashes_keep_the_invariants(block: int) -> None:
    for seed in range(block * 40, block * 40 + 40):
        run_history(seed)


def write_no_snapshots(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(ProducerLog, "take_snapshot", lambda self: None)


def trust_damaged_transaction_indexes(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(transaction_index, "read_aborted", lambda *arguments: [])


def ignore_the_epochs_of_batches(patch: pytest.MonkeyPatch) -> None:
    patch.setattr(LeaderEpochs, "observe", lambda *arguments: None)


BUGS = (
    PlantedBug(write_no_snapshots, PRODUCERS, 0),
    PlantedBug(trust_damaged_transaction_indexes, ABORTED, 0),
    PlantedBug(ignore_the_epochs_of_batches, EPOCHS, 0),
)


@pytest.mark.interpreted
@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_a_planted_bug_is_found(bug: PlantedBug) -> None:
    assert bug.is_found(run_history)


def flush(disk: CrashingDisk, log: PartitionLog) -> None:
    log.sync_later(lambda error: None)
    disk.run_later()


def abort(log: PartitionLog) -> None:
    put(log, a_transactional_batch(b"aborted", producer=3))
    put_marker(log, producer=3, committed=False)


def aborted_after_a_power_cut(disk: CrashingDisk, recovery_point: int, *, clean: bool = False) -> int:
    disk.cut_power(lambda unsynced: [])
    log, _ = opened(disk, recovery_point=recovery_point, clean=clean)
    return len(log.aborted_transactions(Offset(0), log.log_end_offset))


def test_a_roll_at_the_checkpointed_recovery_point_keeps_aborted_transactions() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    abort(log)
    flush(disk, log)
    checkpoint = log.recovery_point_to_checkpoint
    log.roll(at())
    disk.sync_dir(FOLDER)
    assert aborted_after_a_power_cut(disk, checkpoint) == 1


def test_two_rolls_during_a_flush_keep_aborted_transactions() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    abort(log)
    log.sync_later(lambda error: None)
    disk.run_one()  # the file of epochs
    for _ in range(2):
        log.roll(at())
        put(log, a_batch(b"plain"))
    disk.run_later()
    assert aborted_after_a_power_cut(disk, log.recovery_point) == 1


def test_a_power_cut_after_a_clean_shutdown_keeps_aborted_transactions() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    put(log, a_batch(b"plain"))
    flush(disk, log)
    abort(log)
    log.close(at())
    assert aborted_after_a_power_cut(disk, log.recovery_point, clean=True) == 1


def a_log_with_replaced_batches(disk: CrashingDisk) -> PartitionLog:
    """Return a log in which one batch of epoch 1 has replaced two of epoch 0, but not on disk."""
    log = a_log(disk)
    put_each(log, [b"kept", b"old", b"old"])
    flush(disk, log)
    file = log.segments.active.file
    before = file.read(0, log.size)
    log.truncate_to(Offset(1), at())

    # Repeat the truncation as Apache Kafka does it, without a sync.
    file.write(0, before)
    file.sync()
    file.truncate(log.size)
    put(log, a_batch(b"new"), epoch=1)
    return log


def test_truncated_batches_restored_by_a_power_cut_keep_their_epoch() -> None:
    disk = CrashingDisk()
    a_log_with_replaced_batches(disk).sync_later(lambda error: None)
    disk.cut_power(lambda unsynced: [])
    assert opened(disk, recovery_point=1)[0].epochs.entries() == [(0, 0)]


def test_truncated_batches_restored_by_a_power_cut_do_not_overlap_the_next_segment() -> None:
    disk = CrashingDisk()
    log = a_log_with_replaced_batches(disk)
    log.roll(at())
    put(log, a_batch(b"next"), epoch=1)
    disk.sync(log.segments.active.file.path)
    disk.sync_dir(FOLDER)
    disk.cut_power(lambda unsynced: [])
    again, _ = opened(disk, recovery_point=1)
    assert ([header.leader_epoch for header in headers(again)], again.log_end_offset) == ([0, 0], 2)


def test_producer_state_survives_deleting_all_records_and_restarting() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    put(log, a_transactional_batch(b"open", producer=3))
    log.advance_log_start(log.log_end_offset)
    log.roll(at())
    log.delete_before_log_start(at())
    assert opened(disk)[0].producers() == log.producers()


def test_epochs_of_flushed_segments_are_rebuilt_if_their_file_is_missing() -> None:
    disk = CrashingDisk()
    log = a_log(disk)
    for epoch in range(3):
        put(log, a_batch(b"plain"), epoch=epoch)
        log.roll(at())
    log.close(at())
    disk.remove(log.epochs.path)
    assert opened(disk, clean=True, recovery_point=3)[0].epochs.entries() == log.epochs.entries()
