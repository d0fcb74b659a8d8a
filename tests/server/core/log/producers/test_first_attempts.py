"""A new producer's later batches can't overtake a first batch that was rejected."""

from collections.abc import Callable

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import LeaderEpoch, Offset
from ottla.protocol.records.batch import read_header
from ottla.server.core.log.partition_log import PartitionLog
from tests.server.core.log.a_log import (
    DAY_MS,
    a_batch,
    a_log,
    an_idempotent_batch,
    at,
    check_expiry,
    code,
    put,
    values,
)


def attempt(log: PartitionLog, sequence: int, epoch: int = 0, ms: int = 0) -> int:
    """Record a batch without appending it, and return the sequence that its producer must start with."""
    header = read_header(an_idempotent_batch(b"x", sequence=sequence, epoch=epoch))
    return log.record_first_attempt(header, at(ms))


def test_a_later_batch_is_rejected_until_the_first_one_is_appended() -> None:
    log = a_log()
    attempt(log, 0)
    assert code(log, an_idempotent_batch(b"b", sequence=1)) is ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER

    put(log, an_idempotent_batch(b"a", sequence=0))
    put(log, an_idempotent_batch(b"b", sequence=1))
    assert values(log) == [b"a", b"b"]


def test_a_producer_must_start_with_the_lowest_sequence_that_it_has_sent() -> None:
    log = a_log()

    assert [attempt(log, sequence) for sequence in (5, 6, 4, 5)] == [5, 5, 4, 4]


def test_an_attempt_does_not_constrain_other_epochs() -> None:
    log = a_log()
    attempt(log, 0, epoch=1)

    assert attempt(log, 7, epoch=2) == 7
    assert attempt(log, 3, epoch=1) == 3
    put(log, an_idempotent_batch(b"x", sequence=9, epoch=3))


def test_an_attempt_does_not_constrain_the_batches_of_a_new_leader() -> None:
    log = a_log()
    attempt(log, 0)

    log.append_as_follower(an_idempotent_batch(b"x", sequence=1), LeaderEpoch(0), at())

    assert values(log) == [b"x"]


def test_an_attempt_expires_like_a_producer_even_if_it_is_repeated() -> None:
    log = a_log()
    attempt(log, 0)
    attempt(log, 0, ms=1)

    check_expiry(log, DAY_MS - 1)
    assert attempt(log, 1) == 0
    check_expiry(log, DAY_MS)
    assert attempt(log, 1) == 1


@pytest.mark.parametrize("truncate", [PartitionLog.truncate_to, PartitionLog.truncate_fully_and_start_at])
def test_a_truncation_forgets_the_attempts(truncate: Callable[..., object]) -> None:
    log = a_log()
    put(log, a_batch(b"unreplicated"))
    attempt(log, 0)

    truncate(log, Offset(0), at())

    assert attempt(log, 1) == 1
