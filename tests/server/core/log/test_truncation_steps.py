"""Truncation replays producer state in short steps, and only as far back as necessary."""

import pytest

from ottla.protocol.ids import Offset
from ottla.protocol.records.batch import HEADER_SIZE, MAGIC_AT
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.server.core.log.files.disk_waits import PAUSE, DiskSteps
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    START_MS,
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    opened,
    put,
    put_marker,
    run,
)
from tests.server.core.log.memory_disk import MemoryDisk
from tests.server.core.log.slow_disk import SlowDisk

_BATCHES = 2000
_SHALLOW_STEPS = 3
"""One step each for loading the producers, replaying the last batches and changing the log."""


def fill(log: PartitionLog, count: int = _BATCHES) -> PartitionLog:
    """Append batches whose sequence numbers equal their offsets."""
    for _ in range(count):
        put(log, an_idempotent_batch(b"x", sequence=log.log_end_offset))
    return log


def truncate(log: PartitionLog, offset: int) -> int:
    """Truncate the log as a broker does, and return the number of pauses."""
    truncation, pauses = run(log.prepare_truncation(Offset(offset)))
    log.truncate(truncation, at())
    return len(pauses)


def last_sequence(log: PartitionLog) -> int:
    entry = log.producer(1)
    assert entry is not None
    return entry.last_sequence


def corrupt(log: PartitionLog, offset: int) -> None:
    segment = log.segments.active
    position = next(position for position, header in segment.batches_from(0) if header.base_offset == offset)
    segment.file.write(position + MAGIC_AT, b"\x09")


def test_a_deep_truncation_pauses_every_few_hundred_batches() -> None:
    log = fill(a_log())

    assert truncate(log, _BATCHES - 1) >= _BATCHES // 300
    assert last_sequence(log) == _BATCHES - 2


def test_the_log_does_not_change_while_a_truncation_is_prepared() -> None:
    log = fill(a_log())

    for _ in log.prepare_truncation(Offset(_BATCHES // 2)):
        assert (log.log_end_offset, last_sequence(log)) == (_BATCHES, _BATCHES - 1)


def test_truncating_to_a_stalled_high_watermark_replays_few_batches() -> None:
    log = fill(a_log())
    log.checkpoint_producers(Offset(_BATCHES - 3))
    for _ in range(5):
        fill(log, 10).checkpoint_producers(Offset(_BATCHES + 1))

    assert truncate(log, _BATCHES + 1) <= _SHALLOW_STEPS
    assert last_sequence(log) == _BATCHES


def test_the_last_five_batches_are_still_deduplicated_after_repeated_truncations() -> None:
    log = fill(a_log(), 20)
    log.checkpoint_producers(Offset(20))
    truncate(fill(log, 5), 21)
    truncate(fill(log, 5), 22)

    assert all(put(log, an_idempotent_batch(b"x", sequence=sequence)).duplicate for sequence in range(17, 22))


def test_a_recovered_log_is_not_replayed_again_for_a_truncation() -> None:
    log = fill(a_log(disk := MemoryDisk()))
    for sequence in range(_BATCHES, _BATCHES + 3):
        put(log, an_idempotent_batch(b"x", sequence=sequence), epoch=1)
    log, _ = opened(disk, high_watermark=_BATCHES)

    assert truncate(log, _BATCHES + 1) <= _SHALLOW_STEPS
    assert last_sequence(log) == _BATCHES


def test_a_truncation_does_not_resurrect_forgotten_producers() -> None:
    log = fill(a_log(), 5)
    log.checkpoint_producers(Offset(5))
    log.forget_producers(at())

    truncate(fill(log, 1), 5)

    assert log.producers() == []


def test_corruption_neither_prevents_truncation_nor_changes_open_transactions() -> None:
    log = a_log(index_interval_bytes=200)
    put(log, a_transactional_batch(b"committed", producer=2))
    put(log, a_transactional_batch(b"open", producer=3))
    marker = put_marker(log, producer=2, committed=True)
    corrupt(fill(log, 30), marker.first_offset)

    truncate(log, 30)

    assert (log.log_end_offset, last_sequence(log)) == (30, 29)
    assert log.last_stable_offset(Offset(30)) == 1


def test_a_truncation_removes_a_corrupt_batch_at_its_offset() -> None:
    corrupt(log := fill(a_log(), 10), 7)

    truncate(log, 7)

    assert (log.log_end_offset, last_sequence(log)) == (7, 6)


def test_a_truncation_changes_nothing_if_corruption_hides_its_position() -> None:
    corrupt(log := fill(a_log(), 10), 5)
    log.roll(at())

    with pytest.raises(CorruptBatch):
        truncate(fill(log, 1), 7)

    assert (log.log_end_offset, len(log.segments), last_sequence(log)) == (11, 2, 10)


def test_a_future_max_timestamp_is_kept_without_scanning_later_batches() -> None:
    log = a_log(index_interval_bytes=200)
    put(log, an_idempotent_batch(b"x", sequence=0, ms=60_000))
    corrupt(fill(log, 30), 10)
    log.checkpoint_producers(log.log_end_offset)

    fill(log, 2).truncate_to(Offset(32), at())

    assert log.segments.active.largest == (START_MS + 60_000, 0)


def test_a_flipped_bit_in_an_offset_does_not_end_the_replay() -> None:
    log = a_log(index_interval_bytes=200)
    put(log, a_transactional_batch(b"committed", producer=2))
    position = log.size
    put(log, a_batch(b"plain"))
    put_marker(log, producer=2, committed=True)
    fill(log, 30).segments.active.file.write(position, b"\x01")

    truncate(log, 30)

    assert (log.last_stable_offset(Offset(30)), last_sequence(log)) == (30, 29)


@pytest.mark.parametrize("byte", [*range(8), *range(MAGIC_AT, HEADER_SIZE)])
def test_a_flipped_bit_in_a_header_does_not_leave_a_committed_transaction_open(byte: int) -> None:
    log = a_log(index_interval_bytes=200)
    for producer in (2, 4):
        put(log, a_transactional_batch(b"committed", producer=producer))
    for producer in (2, 4):
        put_marker(log, producer=producer, committed=True)
    file = fill(log, 30).segments.active.file
    file.write(byte, bytes([file.read(byte, 1)[0] ^ 1]))

    truncate(log, 30)

    assert (log.last_stable_offset(Offset(30)), last_sequence(log)) == (30, 29)


def test_the_last_five_batches_are_deduplicated_after_two_truncations_without_a_checkpoint() -> None:
    log = fill(a_log(), 20)
    truncate(log, 19)
    put(log, a_batch(b"unreplicated"))
    truncate(log, 19)

    assert all(put(log, an_idempotent_batch(b"x", sequence=sequence)).duplicate for sequence in range(15, 19))


def test_a_snapshot_written_by_truncation_is_deleted_with_its_segment() -> None:
    log = fill(a_log(disk := MemoryDisk()), 10)
    truncate(log, 5)
    fill(log, 5).roll(at())

    log.advance_log_start(Offset(10))
    log.delete_expired(at(), Offset(10))
    disk.run_later()

    assert [path[-11:] for path in disk.files if path.endswith(".snapshot")] == ["10.snapshot"]


def test_a_transaction_from_before_the_corruption_reopens_when_its_abort_is_truncated() -> None:
    log = a_log(index_interval_bytes=200)
    put(log, a_transactional_batch(b"aborted", producer=2))
    put_marker(fill(log, 29), producer=2, committed=False)
    corrupt(log, 5)

    truncate(log, 30)
    put_marker(log, producer=2, committed=False)

    assert log.aborted_transactions(Offset(0), Offset(31)) == [(2, 0)]


def test_a_retried_batch_from_before_the_corruption_is_still_a_duplicate() -> None:
    log = a_log(index_interval_bytes=200)
    put(log, an_idempotent_batch(b"once", producer=2, sequence=0))
    corrupt(fill(log, 30), 5)

    truncate(log, 30)

    assert put(log, an_idempotent_batch(b"once", producer=2, sequence=0)).duplicate


def test_truncation_replays_few_batches_after_a_clean_restart_with_unreplicated_records() -> None:
    log = fill(a_log(disk := MemoryDisk()))
    log.checkpoint_producers(Offset(_BATCHES))
    fill(log, 5).close(at())
    log, _ = opened(disk, clean=True, high_watermark=_BATCHES + 2)

    assert truncate(log, _BATCHES + 3) <= _SHALLOW_STEPS
    assert last_sequence(log) == _BATCHES + 2


def test_a_truncation_at_the_log_end_needs_no_steps() -> None:
    assert truncate(fill(a_log(), 10), 10) == 0


def test_a_log_without_producers_is_truncated_after_a_single_pause() -> None:
    log = a_log(disk := MemoryDisk())
    for _ in range(500):
        put(log, a_batch(b"x"))

    truncation, pauses = run(log.prepare_truncation(Offset(499), has_producers=False))
    log.truncate(truncation, at())

    assert (len(pauses), log.log_end_offset) == (1, 499)
    assert [path[-12:] for path in disk.files if path.endswith(".snapshot")] == ["499.snapshot"]


def test_the_replay_starts_again_if_a_segment_is_deleted_in_between() -> None:
    log = fill(a_log(), 5)
    log.roll(at())
    fill(log, 500)
    _, undisturbed = run(log.prepare_truncation(Offset(504)))

    steps = log.prepare_truncation(Offset(504))
    next(steps)
    log.advance_log_start(Offset(5))
    assert log.delete_expired(at(), Offset(5))

    assert len(list(steps)) == len(undisturbed)


def test_a_recovered_log_is_not_replayed_again_to_remove_its_only_unreplicated_record() -> None:
    log = fill(a_log(disk := MemoryDisk()), 1_000)
    put(log, a_batch(b"unreplicated"), epoch=1)
    log, _ = opened(disk, high_watermark=1_000)

    assert truncate(log, 1_000) <= _SHALLOW_STEPS


def test_a_transaction_from_after_the_corruption_reopens_when_its_commit_is_truncated() -> None:
    log = fill(a_log(index_interval_bytes=200), 29)
    put(log, a_transactional_batch(b"committed", producer=2))
    put_marker(log, producer=2, committed=True)
    corrupt(log, 5)

    truncate(log, 30)

    assert log.last_stable_offset(Offset(30)) == 29


def test_corruption_does_not_keep_a_transaction_open_whose_records_are_all_truncated() -> None:
    log = fill(a_log(index_interval_bytes=200), 30)
    put(log, a_transactional_batch(b"open", producer=2))
    corrupt(log, 5)

    truncate(log, 30)

    assert log.producer(2) is None


@pytest.mark.parametrize("truncated_batches", [0, 5])
def test_an_open_transaction_from_before_the_corruption_keeps_the_batches_that_are_still_known(
    truncated_batches: int,
) -> None:
    log = a_log(index_interval_bytes=200)
    put(log, a_transactional_batch(b"open", producer=2))
    fill(log, 30)
    for sequence in range(truncated_batches):
        put(log, a_transactional_batch(b"open", producer=2, sequence=1 + sequence))
    corrupt(log, 5)

    truncate(log, 30)

    entry = log.producer(2)
    assert entry is not None
    assert (entry.transaction_start, len(entry.batches)) == (0, 0 if truncated_batches else 1)


@pytest.mark.parametrize("is_corrupt", [False, True])
def test_a_truncation_never_reads_from_a_cold_disk_on_the_event_loop(is_corrupt: bool) -> None:
    log = a_log(disk := SlowDisk(), index_interval_bytes=200)
    put(log, a_transactional_batch(b"aborted", producer=2))
    fill(log, 99).roll(at())
    put_marker(log, producer=2, committed=False)
    log.close(at())
    log, _ = opened(disk, clean=True, recovery_point=101, index_interval_bytes=200)
    if is_corrupt:
        log.segments.first.file.write(1_000, bytes(100))

    def steps() -> DiskSteps[None]:
        log.truncate((yield from log.prepare_truncation(Offset(90))), at())

    disk.evict()
    for wait in steps():
        if wait is PAUSE:
            disk.evict()
            log.release_indexes()
        disk.run_later()

    assert (log.log_end_offset, disk.blocking_reads) == (90, [])


def test_a_shallow_truncation_loads_only_a_small_part_of_the_segment() -> None:
    log = fill(a_log(disk := SlowDisk()), 1_000)
    log.checkpoint_producers(Offset(1_000))
    fill(log, 2)
    disk.evict()

    disk.run_steps(log.prepare_truncation(Offset(1_001)))

    assert disk.cached is not None
    assert len(disk.cached[log.segments.active.file.path]) < log.size / 4
