"""Tests for follower appends, which copy batches unchanged up to the fetch's leader epoch."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch_builder import build_batch
from ottla.protocol.records.invalid_record import CorruptBatch
from ottla.protocol.records.records import Record
from ottla.server.core.log.batches.append_refused import AppendRefused
from ottla.server.core.log.batches.assigned_offsets import OffsetsOutOfOrder
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    a_batch,
    a_log,
    a_transactional_batch,
    an_idempotent_batch,
    at,
    headers,
    put,
    put_marker,
    read_all,
    values,
)


def copied(*values: bytes, base: int, epoch: int = 0) -> bytearray:
    content = [Record(base + i, 5, None, value) for i, value in enumerate(values)]
    return build_batch(content, base_offset=base, leader_epoch=epoch)


def follow(log: PartitionLog, data: bytes | bytearray, epoch: int = 0) -> object:
    return log.append_as_follower(data, LeaderEpoch(epoch), at())


def test_a_follower_log_is_byte_identical_to_the_leader_log() -> None:
    leader, follower = a_log(segment_bytes=300), a_log(segment_bytes=900)
    for sequence in range(5):
        put(leader, an_idempotent_batch(b"x" * 30, sequence=sequence), epoch=sequence // 2)
    put(leader, a_transactional_batch(b"t", producer=9))
    put_marker(leader, producer=9, committed=False)
    follow(follower, read_all(leader), epoch=9)
    assert read_all(follower) == read_all(leader)
    assert follower.epochs.entries() == leader.epochs.entries()
    assert sorted(follower.producers()) == sorted(leader.producers())
    assert follower.aborted_transactions(Offset(0), Offset(7)) == leader.aborted_transactions(
        Offset(0), Offset(7)
    )
    assert follower.last_stable_offset(Offset(7)) == leader.last_stable_offset(Offset(7)) == 7


def test_an_incomplete_batch_is_ignored() -> None:
    log = a_log()
    first, second = copied(b"a", base=0), copied(b"b", base=1)
    follow(log, first + second[:-3])
    assert values(log) == [b"a"]
    assert follow(log, second[:20]) is None


def test_batches_from_a_later_epoch_are_ignored() -> None:
    log = a_log()
    follow(
        log, copied(b"a", base=0, epoch=1) + copied(b"b", base=1, epoch=2) + copied(b"c", base=2, epoch=1), 1
    )
    assert values(log) == [b"a"]


def test_compaction_gaps_are_replicated() -> None:
    log = a_log()
    follow(log, copied(b"a", base=0) + copied(b"b", base=10))
    assert [header.base_offset for header in headers(log)] == [0, 10]
    assert log.log_end_offset == 11


def test_an_offset_too_large_for_the_index_starts_a_new_segment() -> None:
    log = a_log()
    follow(log, copied(b"a", base=0))
    follow(log, copied(b"b", base=1 << 33))
    assert log.segments.base_offsets == [0, 1 << 33]
    assert values(log) == [b"a", b"b"]


def test_an_empty_log_can_start_at_any_offset() -> None:
    log = a_log()
    follow(log, copied(b"a", base=1 << 33))
    assert log.segments.base_offsets == [1 << 33]
    assert values(log) == [b"a"]


def test_corrupt_batches_are_detected_and_not_written() -> None:
    log = a_log()
    damaged = copied(b"b", base=1)
    damaged[-1] ^= 1
    with pytest.raises(CorruptBatch):
        follow(log, copied(b"a", base=0) + damaged)
    assert log.log_end_offset == 0


def test_out_of_order_offsets_are_rejected() -> None:
    with pytest.raises(OffsetsOutOfOrder, match="Out of order offsets found in append to orders-0: 5,4"):
        follow(a_log(), copied(b"a", base=5) + copied(b"b", base=4))


def test_overlapping_batches_are_rejected() -> None:
    with pytest.raises(OffsetsOutOfOrder):
        follow(a_log(), copied(b"a", b"b", base=5) + copied(b"c", b"d", base=6))


def test_a_follower_does_not_limit_the_batch_size() -> None:
    log = a_log(max_message_bytes=10)
    follow(log, copied(b"x" * 100, base=0))
    assert log.log_end_offset == 1


def test_batches_larger_than_a_segment_are_rejected() -> None:
    with pytest.raises(AppendRefused) as refusal:
        follow(a_log(segment_bytes=100), copied(b"x" * 100, base=0))
    assert refusal.value.error is ErrorCode.RECORD_LIST_TOO_LARGE


def test_a_follower_that_becomes_leader_appends_after_the_replicated_records() -> None:
    log = a_log()
    follow(log, copied(b"a", base=0, epoch=1), epoch=1)
    put(log, a_batch(b"b"), epoch=2)
    assert log.epochs.entries() == [(1, 0), (2, 1)]
    assert values(log) == [b"a", b"b"]


def test_a_follower_indexes_every_aborted_transaction_in_a_response() -> None:
    leader, follower = a_log(), a_log()
    for sequence in range(2):
        put(leader, a_transactional_batch(b"aborted", producer=1, sequence=sequence))
        put_marker(leader, producer=1, committed=False)
    put(leader, a_transactional_batch(b"open", producer=2))

    follow(follower, read_all(leader))

    assert follower.aborted_transactions(Offset(0), Offset(4)) == [(1, 0), (1, 2)]


def test_the_size_limit_applies_to_a_raft_leader_but_not_to_a_follower() -> None:
    log, batch = a_log(max_message_bytes=100), copied(b"x" * 100, base=0)
    with pytest.raises(AppendRefused) as refused:
        log.append_as_raft_leader(batch, LeaderEpoch(0), at())
    assert refused.value.error is ErrorCode.MESSAGE_TOO_LARGE
    follow(log, batch)
    assert log.log_end_offset == 1
