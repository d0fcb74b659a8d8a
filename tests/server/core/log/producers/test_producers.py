"""Idempotent producers: duplicates, gaps and fenced epochs are detected (KIP-98)."""

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import read_header
from ottla.protocol.records.batch_builder import empty_batch
from ottla.protocol.records.control import build_end_transaction
from ottla.server.core.log.batches.origin import Origin
from ottla.server.core.log.partition_log import PartitionLog
from ottla.server.core.log.producers.entry import BATCHES_KEPT, BatchMetadata, ProducerEntry
from ottla.server.core.log.producers.state import ProducerState
from tests.server.core.log.a_log import (
    NAME,
    START_MS,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    code,
    opened,
    put,
    put_copy,
    put_marker,
    refused,
    run,
    values,
)
from tests.server.core.log.memory_disk import MemoryDisk

LAST = 0x7FFFFFFF


def the_producer(log: PartitionLog, producer: int = 1) -> ProducerEntry:
    (found,) = [entry for entry in log.producers() if entry.producer_id == producer]
    return found


def test_a_duplicate_returns_the_original_offsets_and_is_not_written() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", b"b", sequence=0))
    put(log, an_idempotent_batch(b"c", sequence=2))
    again = put(log, an_idempotent_batch(b"a", b"b", sequence=0))
    assert again.duplicate
    assert (again.first_offset, again.last_offset, again.log_append_time) == (0, 1, START_MS)
    assert values(log) == [b"a", b"b", b"c"]


def _emptied_at(start: int, leader: PartitionLog, disk: MemoryDisk) -> PartitionLog:
    log = a_log(disk)
    earlier = run(log.prepare_restart(Offset(start), leader.producers()))[0]
    log.truncate_fully_and_start_at(Offset(start), at(), earlier)
    return log


@pytest.mark.parametrize("is_clean", [True, False], ids=["a shutdown", "a crash"])
def test_an_emptied_log_recognizes_the_batches_that_its_leader_has_deleted(is_clean: bool) -> None:
    leader, disk = a_log(), MemoryDisk()
    for sequence in range(3):
        put(leader, an_idempotent_batch(b"x", sequence=sequence))

    _emptied_at(2, leader, disk)
    emptied, _ = opened(disk, clean=is_clean, log_start=2, now=at(1_000))

    retries = [put(emptied, an_idempotent_batch(b"x", sequence=sequence)) for sequence in range(3)]
    assert [(retry.first_offset, retry.duplicate) for retry in retries] == [(0, True), (1, True), (2, False)]


def test_an_emptied_log_takes_over_many_producers_in_steps() -> None:
    producers = [
        ProducerEntry(each, 0, batches=(BatchMetadata(0, each, 0, START_MS),)) for each in range(5_000)
    ]
    assert len(list(a_log().prepare_restart(Offset(5_000), producers))) == 5


def test_an_emptied_log_does_not_wait_for_a_transaction_whose_records_were_deleted() -> None:
    leader = a_log()
    put(leader, a_transactional_batch(b"x", producer=1, sequence=0))

    emptied = _emptied_at(1, leader, MemoryDisk())
    put(emptied, an_idempotent_batch(b"y", sequence=0, producer=2))

    assert emptied.last_stable_offset(Offset(2)) == 2
    assert put(emptied, a_transactional_batch(b"x", producer=1, sequence=0)).duplicate


def test_duplicates_of_the_last_five_batches_are_detected() -> None:
    log = a_log()
    for sequence in range(BATCHES_KEPT + 1):
        put(log, an_idempotent_batch(b"x", sequence=sequence))
    assert put(log, an_idempotent_batch(b"x", sequence=1)).duplicate
    assert code(log, an_idempotent_batch(b"x", sequence=0)) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_batch_with_a_different_last_sequence_is_not_a_duplicate() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", b"b", sequence=0))
    assert code(log, an_idempotent_batch(b"a", sequence=0)) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER


def test_a_sequence_gap_is_rejected() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0))
    refusal = refused(log, an_idempotent_batch(b"c", sequence=2))
    assert refusal.error is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert refusal.message == (
        "Out of order sequence number for producer 1 at offset 1 in partition orders-0: 2 (incoming seq. "
        "number), 0 (current end sequence number)"
    )


def test_an_unknown_producer_can_start_at_any_sequence() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=17))
    put(log, an_idempotent_batch(b"b", sequence=18))


def test_a_batch_with_an_older_epoch_is_fenced() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0, epoch=2))
    refusal = refused(log, an_idempotent_batch(b"b", sequence=1, epoch=1))
    assert refusal.error is ErrorCode.INVALID_PRODUCER_EPOCH
    assert refusal.message == (
        "Epoch of producer 1 at offset 1 in orders-0 is 1, which is < the last seen epoch 2 (TV-1)"
    )


def test_a_new_epoch_starts_at_sequence_zero() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0))
    assert code(log, an_idempotent_batch(b"b", sequence=1, epoch=1)) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
    put(log, an_idempotent_batch(b"b", sequence=0, epoch=1))
    assert len(the_producer(log).batches) == 1


def test_a_batch_from_an_older_epoch_is_not_a_duplicate() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0))
    put(log, an_idempotent_batch(b"b", sequence=0, epoch=1))
    assert code(log, an_idempotent_batch(b"a", sequence=0)) is ErrorCode.INVALID_PRODUCER_EPOCH


def test_sequences_wrap_around_to_zero() -> None:
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=LAST - 1))
    put(log, an_idempotent_batch(b"b", b"c", b"d", sequence=LAST))
    put(log, an_idempotent_batch(b"e", sequence=2))
    assert put(log, an_idempotent_batch(b"b", b"c", b"d", sequence=LAST)).first_offset == 1
    assert the_producer(log).last_sequence == 2


def test_coordinator_batches_are_checked_for_epochs_but_not_for_sequences() -> None:
    log = a_log()
    for epoch in (1, 2):
        put(log, an_idempotent_batch(b"a", sequence=-1, epoch=epoch), origin=Origin.COORDINATOR)
    zombie = an_idempotent_batch(b"a", sequence=-1, epoch=1)
    assert code(log, zombie, origin=Origin.COORDINATOR) is ErrorCode.INVALID_PRODUCER_EPOCH


def test_producers_are_independent() -> None:
    log = a_log()
    for producer in (1, 2, 3):
        put(log, an_idempotent_batch(b"x", sequence=0, producer=producer))
    assert [entry.producer_id for entry in log.producers()] == [1, 2, 3]


@settings(deadline=None)
@given(st.lists(st.tuples(st.integers(0, 3), st.booleans()), max_size=40))
def test_producer_sequences_never_have_gaps_or_duplicates(
    sends: list[tuple[int, bool]],
) -> None:
    """Each batch can be sent twice, as after a lost response."""
    log = a_log()
    nexts = dict.fromkeys(range(4), 0)
    for producer, repeated in sends:
        sequence = nexts[producer]
        value = b"%d:%d" % (producer, sequence)
        first = put(log, an_idempotent_batch(value, sequence=sequence, producer=producer))
        if repeated:
            again = put(log, an_idempotent_batch(value, sequence=sequence, producer=producer))
            assert again.duplicate
            assert again.first_offset == first.first_offset
        nexts[producer] += 1
    for producer, end in nexts.items():
        mine = [value for value in values(log) if value is not None and value.startswith(b"%d:" % producer)]
        assert mine == [b"%d:%d" % (producer, sequence) for sequence in range(end)]


def test_a_follower_accepts_a_transactional_batch_with_an_older_epoch() -> None:
    """The leader accepts such a batch if the producer has already expired there."""
    log = a_log()
    put(log, an_idempotent_batch(b"a", sequence=0, epoch=2))

    put_copy(log, a_transactional_batch(b"b", producer=1, epoch=1), offset=1)

    assert values(log) == [b"a", b"b"]


def test_a_marker_that_compaction_has_emptied_still_makes_its_producer_known() -> None:
    log = a_log()
    marker = build_end_transaction(True, producer_id=1, producer_epoch=0, coordinator_epoch=0, timestamp=0)

    log.append_as_follower(empty_batch(read_header(marker)), LeaderEpoch(0), at())

    assert log.producers() == [ProducerEntry(1)]


def test_an_emptied_log_forgets_the_transactions_whose_markers_were_not_replicated() -> None:
    log = a_log()
    put(log, a_transactional_batch(b"a", producer=1))
    put_marker(log, producer=1, committed=True)

    log.truncate_fully_and_start_at(Offset(9), at())

    assert log.last_stable_offset(Offset(9)) == 9


def test_entries_from_another_log_are_adopted_only_if_they_agree_about_the_open_transaction() -> None:
    state = ProducerState(NAME)
    state.load([ProducerEntry(1, transaction_start=5), ProducerEntry(2, transaction_start=6)])
    same_transaction, no_transaction = (
        ProducerEntry(1, epoch=3, transaction_start=5),
        ProducerEntry(3, epoch=3),
    )

    state.adopt([same_transaction, ProducerEntry(2, epoch=3), no_transaction])

    assert state.producers == {
        1: same_transaction,
        2: ProducerEntry(2, transaction_start=6),
        3: no_transaction,
    }
