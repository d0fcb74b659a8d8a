"""Tests for how a share group delivers records from one partition."""

from collections.abc import Sequence
from itertools import pairwise
from random import Random

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.shares.config import DeliverySettings
from ottla.server.core.shares.log_batches import LogBatch
from ottla.server.core.shares.record_state import AcknowledgeType, RecordState, StateBatch
from ottla.server.core.shares.share_partition import (
    Acknowledgement,
    SharePartition,
)
from ottla.server.core.shares.state_batches import combine_batches

LOG = [LogBatch(first, first + 9) for first in range(0, 200, 10)]


class Group:
    """A share group that reads LOG."""

    def __init__(self, start: int = 0, stored: Sequence[StateBatch] = (), **settings: int) -> None:
        self.partition = SharePartition(start, stored, DeliverySettings(**settings))  # type: ignore[arg-type]
        self.now_ms = 0

    def fetch(
        self, max_records: int = 20, member: str = "ann", **options: object
    ) -> list[tuple[int, int, int]]:
        """Return first offset, last offset and delivery count of the acquired records."""
        offset = self.partition.next_fetch_offset
        log = [batch for batch in LOG if batch.last >= offset]
        got = self.partition.acquire(member, log, self.now_ms, max_records=max_records, **options)  # type: ignore[arg-type]
        return [(batch.first, batch.last, batch.delivery_count) for batch in got]

    def acknowledge(self, first: int, last: int, type_: AcknowledgeType, member: str = "ann") -> None:
        write = self.partition.acknowledge(member, [Acknowledgement(first, last, [type_])], self.now_ms)
        if write is not None:
            self.partition.finish_write(write.id, is_stored=True)

    def expire(self) -> None:
        self.now_ms += 30_000
        self.partition.expire_locks(self.now_ms)


def test_log_batches_are_not_split() -> None:
    assert Group().fetch(15) == [(0, 9, 1), (10, 19, 1)]


def test_a_strict_fetch_never_returns_more_records_than_requested() -> None:
    group = Group()
    assert group.fetch(15, is_strict=True, batch_size=100) == [(0, 14, 1)]
    assert group.fetch(3, is_strict=True) == [(15, 17, 1)]


def test_acquired_records_are_split_by_the_requested_batch_size() -> None:
    assert Group().fetch(60, batch_size=25) == [(0, 29, 1), (30, 59, 1)]


def test_records_are_redelivered_if_not_acknowledged_in_time() -> None:
    group = Group()
    group.fetch(20, batch_size=100)
    group.acknowledge(0, 4, AcknowledgeType.ACCEPT)
    group.expire()
    assert group.fetch(15, "bob", batch_size=100) == [(5, 19, 2)]


def test_a_member_can_renew_its_acquisition_lock() -> None:
    group = Group()
    group.fetch(10)
    group.now_ms = 20_000
    group.acknowledge(0, 9, AcknowledgeType.RENEW)
    assert group.partition.next_deadline() == 50_000


def test_a_group_can_disable_lock_renewal() -> None:
    group = Group(renew_acknowledge_enable=False)
    group.fetch(10)
    with pytest.raises(ApiError) as refusal:
        group.acknowledge(0, 9, AcknowledgeType.RENEW)
    assert refusal.value.code is ErrorCode.INVALID_RECORD_STATE


def test_a_member_can_acknowledge_only_its_own_records() -> None:
    group = Group()
    group.fetch(10)
    with pytest.raises(ApiError) as refusal:
        group.acknowledge(0, 9, AcknowledgeType.ACCEPT, "bob")
    assert refusal.value.code is ErrorCode.INVALID_RECORD_STATE


def test_repeatedly_failing_records_are_delivered_in_progressively_smaller_batches() -> None:
    group, portions = Group(), []
    group.fetch(10)
    while group.partition.start_offset < 10:
        group.expire()
        portions.append(group.fetch(10, is_strict=True)[0])
    assert portions[:6] == [(0, 9, 2), (0, 9, 3), (0, 4, 4), (0, 0, 5), (1, 1, 5), (2, 2, 5)]


def test_records_from_aborted_transactions_are_skipped() -> None:
    group = Group()
    assert group.fetch(20, batch_size=100, skipped=[LOG[0]]) == [(10, 19, 1)]
    assert group.partition.start_offset == 10


def test_no_new_records_are_delivered_while_too_many_are_unacknowledged() -> None:
    group = Group(partition_max_record_locks=100)
    group.fetch(100)
    assert not group.partition.can_acquire
    assert group.fetch(10) == []
    group.acknowledge(50, 59, AcknowledgeType.RELEASE)
    assert group.fetch(20) == [(50, 59, 2)]


def test_acknowledging_already_deleted_records_succeeds() -> None:
    group = Group()
    group.fetch(20)
    group.partition.advance_to(15)
    group.acknowledge(0, 9, AcknowledgeType.ACCEPT)
    group.acknowledge(10, 19, AcknowledgeType.ACCEPT)
    assert group.partition.start_offset == 20


def test_only_unfinished_records_are_counted_when_the_log_start_passes_them() -> None:
    group = Group()
    group.fetch(20)
    group.acknowledge(5, 11, AcknowledgeType.ACCEPT)
    assert group.partition.advance_to(8) == 5
    assert group.partition.advance_to(10) == 0
    assert group.partition.advance_to(25) == 13


def test_records_without_a_stored_state_are_available_to_the_next_leader() -> None:
    stored = [StateBatch(5, 9, RecordState.ACKNOWLEDGED, 1), StateBatch(12, 14, RecordState.AVAILABLE, 2)]
    assert Group(3, stored).fetch(20, batch_size=100) == [(3, 4, 1), (10, 11, 1), (12, 14, 3), (15, 29, 1)]


@pytest.mark.parametrize("seed", range(20))
def test_the_newest_state_of_each_record_is_kept(seed: int) -> None:
    random, start, states = Random(seed), 5, list(RecordState)
    batches = [
        StateBatch(first, first + random.randint(0, 8), random.choice(states), random.randint(1, 3))
        for first in random.choices(range(30), k=8)
    ]
    newest: dict[int, tuple[int, RecordState]] = {}
    for first, last, state, delivery_count in batches:
        for offset in range(max(first, start), last + 1):
            newest[offset] = max(newest.get(offset, (0, state)), (delivery_count, state))
    combined = combine_batches(batches, start)
    assert newest == {
        offset: (batch.delivery_count, batch.state)
        for batch in combined
        for offset in range(batch.first, batch.last + 1)
    }
    assert all(one.last + 1 < two.first or one[2:] != two[2:] for one, two in pairwise(combined))
