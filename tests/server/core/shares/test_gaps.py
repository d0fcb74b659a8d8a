"""Tests that offsets without a record are never delivered and cost nothing, however many there are."""

import pytest

from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.core.shares.record_state import AcknowledgeType, RecordState, StateBatch
from ottla.server.core.shares.share_partition import (
    Acknowledgement,
    SharePartition,
    StateWrite,
)

FAR = 5_000_000_000
LOG = [LogBatch(0, 2), LogBatch(FAR, FAR + 1)]


def acquire(partition: SharePartition, log: list[LogBatch], max_records: int = 5_000) -> list[LogBatch]:
    acquired = partition.acquire("ann", log, 0, max_records=max_records, batch_size=max_records)
    return [LogBatch(batch.first, batch.last) for batch in acquired]


def accept(partition: SharePartition, *batches: LogBatch) -> StateWrite:
    acknowledgements = [Acknowledgement(*batch, [AcknowledgeType.ACCEPT]) for batch in batches]
    write = partition.acknowledge("ann", acknowledgements, 0)
    assert write is not None
    partition.finish_write(write.id, is_stored=True)
    return write


@pytest.mark.parametrize("gap", [1, 1_000, 2**31, 2**62])
@pytest.mark.parametrize("max_records", [6, 5_000])
def test_a_member_acquires_the_records_on_both_sides_of_a_gap(gap: int, max_records: int) -> None:
    log = [LogBatch(gap // 2, gap // 2 + 2), LogBatch(gap + 4, gap + 5), LogBatch(gap + 9, gap + 9)]
    assert acquire(SharePartition(0, [], DeliverySettings()), log, max_records) == log


def test_the_start_offset_skips_a_gap_once_earlier_records_are_finished() -> None:
    partition = SharePartition(0, [], DeliverySettings())
    acquire(partition, LOG)
    accept(partition, LOG[0])
    assert partition.start_offset == FAR


def test_gaps_do_not_raise_the_record_lock_limit() -> None:
    partition = SharePartition(0, [], DeliverySettings(partition_max_record_locks=100))
    log = [LogBatch(offset, offset) for offset in range(0, 2_000, 10)]
    assert acquire(partition, log) == log[:100]
    assert not partition.can_acquire


def test_a_new_leader_does_not_deliver_a_gap_between_stored_states() -> None:
    stored = [StateBatch(FAR + 1, FAR + 1, RecordState.ACKNOWLEDGED, 1)]
    assert acquire(SharePartition(0, stored, DeliverySettings()), LOG) == [LOG[0], LogBatch(FAR, FAR)]


def test_released_records_removed_by_compaction_are_not_redelivered() -> None:
    partition = SharePartition(0, [StateBatch(0, 9, RecordState.AVAILABLE, 1)], DeliverySettings())
    log = [LogBatch(2, 3), LogBatch(8, 9)]
    assert acquire(partition, log) == log


def test_a_gap_produces_no_dead_letters() -> None:
    partition = SharePartition(0, [], DeliverySettings(delivery_count_limit=1, has_dead_letter_queue=True))
    acquire(partition, LOG)
    partition.expire_locks(30_000)
    assert [(letters.first, letters.last) for letters in partition.start_dead_letter_copies()] == LOG


def test_the_stored_delivery_complete_count_fits_in_32_bits() -> None:
    partition = SharePartition(0, [], DeliverySettings())
    acquire(partition, LOG)
    assert accept(partition, LOG[1]).delivery_complete_count == 2**31 - 1


def test_the_stored_state_shows_no_lag_after_a_gap_too_large_to_count() -> None:
    partition = SharePartition(0, [], DeliverySettings())
    acquire(partition, LOG)
    write = accept(partition, *LOG)
    assert write.start_offset + write.delivery_complete_count == FAR + 2
