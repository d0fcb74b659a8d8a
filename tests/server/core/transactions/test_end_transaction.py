"""EndTxn accepts only the current producer and its retries, and a prepared outcome is completed once."""

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.core.transactions.end_transaction import MarkersWritten
from ottla.server.core.transactions.transaction_metadata import LAST_EPOCH, TransactionStatus
from tests.server.core.transactions.coordinator import ID, A, Coordinator

BOTH_VERSIONS = pytest.mark.parametrize("version", [1, 2])


@BOTH_VERSIONS
@pytest.mark.parametrize("epoch", [0, LAST_EPOCH])
def test_another_producer_id_cannot_end_the_transaction(version: int, epoch: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)

    other = producer._replace(id=producer.id + 1, epoch=epoch)

    assert coordinator.end(other).error is ErrorCode.INVALID_PRODUCER_ID_MAPPING


def test_an_exhausted_producer_id_can_retry_only_until_its_successor_ends_a_transaction() -> None:
    coordinator = Coordinator(2)
    exhausted = coordinator.start_exhausted_producer()
    coordinator.add(exhausted, A)
    ended = coordinator.end(exhausted)
    coordinator.write_markers()
    assert coordinator.end(exhausted) == ended

    coordinator.add(ended.producer, A)
    coordinator.end(ended.producer)
    coordinator.write_markers()
    assert coordinator.end(exhausted).error is ErrorCode.INVALID_PRODUCER_ID_MAPPING


@BOTH_VERSIONS
def test_an_old_producer_is_fenced_even_while_markers_are_pending(version: int) -> None:
    coordinator = Coordinator(version)
    old = coordinator.start_producer()
    new = coordinator.start_producer()
    coordinator.add(new, A)
    coordinator.end(new)

    assert coordinator.end(old).error is ErrorCode.PRODUCER_FENCED


def test_a_delayed_retry_cannot_end_the_next_transaction() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    following = coordinator.end(producer).producer
    coordinator.write_markers()
    coordinator.add(following, A)

    assert coordinator.end(producer).error is ErrorCode.PRODUCER_FENCED
    assert coordinator.is_in(TransactionStatus.ONGOING)


@BOTH_VERSIONS
def test_a_transaction_that_has_not_started_cannot_be_committed(version: int) -> None:
    coordinator = Coordinator(version)

    assert coordinator.end(coordinator.start_producer()).error is ErrorCode.INVALID_TXN_STATE


def test_an_abort_with_the_current_epoch_is_not_mistaken_for_a_retry() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    following = coordinator.end(producer, is_commit=False).producer
    coordinator.write_markers()

    assert coordinator.end(following, is_commit=False).producer.epoch == following.epoch + 1


@pytest.mark.parametrize(("has_started", "started_at_ms"), [(True, 0), (False, 500)])
def test_an_aborted_transaction_keeps_its_start_time_or_starts_with_the_abort(
    has_started: bool, started_at_ms: int
) -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    if has_started:
        coordinator.add(producer, A)
    coordinator.wait(500)

    coordinator.end(producer, is_commit=False)

    assert coordinator.state.transactions[ID].started_at_ms == started_at_ms


def test_a_client_that_missed_the_end_txn_response_can_recover_with_its_old_epoch() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    following = coordinator.end(producer).producer
    coordinator.write_markers()

    assert coordinator.init(expected=producer) == (ErrorCode.NONE, following)


def test_a_delayed_epoch_bump_does_not_revive_a_fenced_producer() -> None:
    coordinator = Coordinator(1)
    first = coordinator.start_producer()
    coordinator.add(coordinator.init(expected=first).producer, A)
    coordinator.init()
    coordinator.write_markers()

    assert coordinator.init(expected=first).error is ErrorCode.PRODUCER_FENCED


def test_markers_complete_only_the_prepared_transaction_that_they_were_written_for() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.submit(MarkersWritten(ID, producer))
    assert coordinator.is_in(TransactionStatus.ONGOING)

    coordinator.end(producer)
    coordinator.submit(MarkersWritten(ID, producer))
    coordinator.submit(MarkersWritten("expired", producer))
    assert coordinator.is_in(TransactionStatus.PREPARE_COMMIT)


def test_an_exhausted_producer_gets_a_new_id_by_aborting_a_transaction_that_has_not_started() -> None:
    coordinator = Coordinator(2)
    exhausted = coordinator.start_exhausted_producer()

    error, following = coordinator.end(exhausted, is_commit=False)

    assert (error, following.epoch) == (ErrorCode.NONE, 0)
    assert following.id != exhausted.id
