"""Tests for the transaction lifecycle in the transaction coordinator."""

import pytest

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch
from ottla.server.core.transactions.add_partitions import VerifyPartitions
from ottla.server.core.transactions.transaction_metadata import TransactionStatus
from tests.server.core.transactions.coordinator import ID, A, B, Coordinator

BOTH_VERSIONS = pytest.mark.parametrize("version", [1, 2])


@BOTH_VERSIONS
def test_committing_writes_commit_markers_to_all_partitions_in_the_transaction(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    assert coordinator.add(producer, A) is ErrorCode.NONE
    assert coordinator.add(producer, B) is ErrorCode.NONE
    assert coordinator.end(producer).error is ErrorCode.NONE
    [markers] = coordinator.markers
    assert markers.is_commit
    assert markers.partitions == {A, B}
    assert coordinator.is_in(TransactionStatus.PREPARE_COMMIT)
    coordinator.write_markers()
    assert coordinator.is_in(TransactionStatus.COMPLETE_COMMIT)


@BOTH_VERSIONS
def test_aborting_writes_abort_markers(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.end(producer, is_commit=False)
    [markers] = coordinator.markers
    assert not markers.is_commit
    coordinator.write_markers()
    assert coordinator.is_in(TransactionStatus.COMPLETE_ABORT)


def test_the_next_transaction_starts_once_the_previous_markers_are_written() -> None:
    coordinator = Coordinator(1)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.end(producer)
    assert coordinator.add(producer, B) is None
    coordinator.write_markers()
    assert coordinator.last_response is ErrorCode.NONE
    assert coordinator.is_in(TransactionStatus.ONGOING)
    assert coordinator.state.transactions[ID].partitions == {B}


def test_the_next_transaction_is_rejected_if_the_previous_markers_take_too_long() -> None:
    coordinator = Coordinator(1)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.end(producer)
    coordinator.add(producer, B)
    coordinator.wait(19)
    assert coordinator.last_response is None
    coordinator.wait(1)
    assert coordinator.last_response is ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.is_in(TransactionStatus.COMPLETE_COMMIT)


def test_a_request_rejected_while_waiting_has_no_effect() -> None:
    coordinator = Coordinator(1)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.end(producer)
    coordinator.add(producer, B)
    coordinator.refuse_last()
    coordinator.write_markers()
    assert coordinator.is_in(TransactionStatus.COMPLETE_COMMIT)


def test_a_request_from_a_broker_fails_immediately_instead_of_waiting_for_markers() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    ended = coordinator.end(producer)
    assert coordinator.add(ended.producer, B) is ErrorCode.CONCURRENT_TRANSACTIONS


def test_version_2_bumps_the_epoch_for_each_transaction() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    ended = coordinator.end(producer)
    assert ended.producer == ProducerIdAndEpoch(producer.id, producer.epoch + 1)
    assert coordinator.markers[0].producer == ended.producer


def test_the_epoch_stays_the_same_before_version_2() -> None:
    coordinator = Coordinator(1)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    assert coordinator.end(producer).producer == producer


@BOTH_VERSIONS
def test_a_retried_end_txn_returns_the_same_response(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    first = coordinator.end(producer)
    assert coordinator.end(producer).error is ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.end(producer) == first


@BOTH_VERSIONS
def test_a_committed_transaction_cannot_be_aborted(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    coordinator.end(producer)
    assert coordinator.end(producer, is_commit=False).error is ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.end(producer, is_commit=False).error is ErrorCode.INVALID_TXN_STATE


def test_version_2_allows_aborting_a_transaction_that_has_not_started() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_producer()
    assert coordinator.end(producer, is_commit=False).producer.epoch == producer.epoch + 1
    coordinator.wait(1)
    assert coordinator.is_in(TransactionStatus.COMPLETE_ABORT)
    assert not coordinator.markers


@BOTH_VERSIONS
def test_a_new_producer_fences_the_old_one_and_aborts_its_transaction(version: int) -> None:
    coordinator = Coordinator(version)
    old = coordinator.start_producer()
    coordinator.add(old, A)
    assert coordinator.init().error is ErrorCode.CONCURRENT_TRANSACTIONS
    assert not coordinator.markers[0].is_commit
    coordinator.write_markers()
    new = coordinator.start_producer()
    assert (new.id, new.epoch) == (old.id, old.epoch + 2)
    assert coordinator.add(old, B) is ErrorCode.PRODUCER_FENCED
    assert coordinator.end(old).error is ErrorCode.PRODUCER_FENCED
    assert coordinator.add(new, B) is ErrorCode.NONE


@BOTH_VERSIONS
def test_a_transaction_is_aborted_after_its_timeout(version: int) -> None:
    coordinator = Coordinator(version)
    _, producer = coordinator.init(timeout_ms=5_000)
    coordinator.wait(10_000)
    coordinator.add(producer, A)
    coordinator.wait(4_999)
    assert coordinator.is_in(TransactionStatus.ONGOING)
    coordinator.wait(1)
    assert coordinator.is_in(TransactionStatus.PREPARE_ABORT)
    assert coordinator.state.transactions[ID].producer.epoch == producer.epoch + 1


@BOTH_VERSIONS
def test_a_new_coordinator_completes_what_the_old_one_decided(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_producer()
    coordinator.add(producer, A, B)
    coordinator.end(producer)
    before = coordinator.markers
    coordinator.fail_over()
    assert coordinator.markers == before
    coordinator.write_markers()
    assert coordinator.is_in(TransactionStatus.COMPLETE_COMMIT)


def test_a_new_coordinator_keeps_the_timeout_of_ongoing_transactions() -> None:
    coordinator = Coordinator()
    _, producer = coordinator.init(timeout_ms=5_000)
    coordinator.add(producer, A)
    coordinator.wait(3_000)
    coordinator.fail_over()
    coordinator.wait(2_000)
    assert coordinator.is_in(TransactionStatus.PREPARE_ABORT)


def test_a_transaction_times_out_even_if_the_previous_coordinator_clock_ran_fast() -> None:
    coordinator = Coordinator()
    coordinator.wait(3_600_000)
    _, producer = coordinator.init(timeout_ms=5_000)
    coordinator.add(producer, A)
    coordinator.now_ms = 0
    coordinator.fail_over()
    coordinator.wait(5_000)
    assert coordinator.is_in(TransactionStatus.PREPARE_ABORT)


def test_an_unused_transactional_id_expires() -> None:
    coordinator = Coordinator()
    producer = coordinator.start_producer()
    coordinator.wait(604_799_999)
    assert ID in coordinator.state.transactions
    coordinator.wait(1)
    assert ID not in coordinator.state.transactions
    assert coordinator.add(producer, A) is ErrorCode.INVALID_PRODUCER_ID_MAPPING


def test_a_partition_is_verified_only_during_its_transaction() -> None:
    coordinator = Coordinator()
    producer = coordinator.start_producer()
    coordinator.add(producer, A)
    assert coordinator.submit(VerifyPartitions(ID, producer, frozenset([A, B]))) == {
        A: ErrorCode.NONE,
        B: ErrorCode.TRANSACTION_ABORTABLE,
    }
    coordinator.end(producer)
    coordinator.write_markers()
    assert coordinator.submit(VerifyPartitions(ID, producer, frozenset([A]))) == {
        A: ErrorCode.PRODUCER_FENCED
    }


@BOTH_VERSIONS
def test_a_producer_gets_a_new_id_when_its_epochs_are_exhausted(version: int) -> None:
    coordinator = Coordinator(version)
    producer = coordinator.start_exhausted_producer()
    coordinator.add(producer, A)
    ended = coordinator.end(producer).producer
    assert coordinator.markers[0].producer.id == producer.id
    coordinator.write_markers()
    next_producer = ended if version == 2 else coordinator.start_producer()
    assert next_producer.id != producer.id
    assert next_producer.epoch == 0
    assert coordinator.add(next_producer, A) is ErrorCode.NONE


def test_a_transaction_timeout_is_deferred_until_a_new_producer_id_is_available() -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_exhausted_producer()
    coordinator.add(producer, A)
    coordinator.machine = coordinator.machine._replace(new_producer_id=_refuse)
    coordinator.wait(60_000)
    assert coordinator.is_in(TransactionStatus.ONGOING)
    coordinator.machine = coordinator.machine._replace(new_producer_id=lambda: 7)
    coordinator.wait(1_000)
    assert coordinator.is_in(TransactionStatus.PREPARE_ABORT)


def _refuse() -> int:
    raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)


def test_a_client_that_missed_an_epoch_bump_gets_the_same_epoch_on_retry() -> None:
    coordinator = Coordinator(1)
    producer = coordinator.start_producer()
    first = coordinator.init(expected=producer)
    assert first.producer.epoch == producer.epoch + 1
    assert coordinator.init(expected=producer) == first


def test_a_client_with_an_older_epoch_is_fenced() -> None:
    coordinator = Coordinator(1)
    old = coordinator.start_producer()
    coordinator.start_producer()
    assert coordinator.init(expected=old).error is ErrorCode.PRODUCER_FENCED


@pytest.mark.parametrize("is_exhausted", [False, True])
def test_requests_with_the_next_epoch_get_a_retriable_error_until_markers_are_written(
    is_exhausted: bool,
) -> None:
    coordinator = Coordinator(2)
    producer = coordinator.start_exhausted_producer() if is_exhausted else coordinator.start_producer()
    coordinator.add(producer, A)
    following = coordinator.end(producer).producer
    assert coordinator.add(following, A) is ErrorCode.CONCURRENT_TRANSACTIONS
    assert coordinator.end(following, is_commit=False).error is ErrorCode.CONCURRENT_TRANSACTIONS
    coordinator.write_markers()
    assert coordinator.end(following, is_commit=False).error is ErrorCode.NONE
