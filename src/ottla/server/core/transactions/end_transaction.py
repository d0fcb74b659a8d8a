"""EndTxn: commits or aborts a transaction in two phases (KIP-98).

All of a transaction's partitions must see the same outcome, even if the coordinator fails halfway through.
The coordinator therefore logs its decision first (PrepareCommit or PrepareAbort), and then writes a marker to
each partition. The transaction is complete when all markers are written.

Invariants:

- The decision is replicated before the client gets a response, and before any marker is sent.
- A prepared outcome never changes. A new coordinator completes the transaction by sending the markers again.
- From transaction version 2, ending a transaction bumps the producer epoch, so that a delayed request can't
  become part of the next transaction (KIP-890).

For example, a producer commits with epoch 7, the coordinator moves to epoch 8, and the response is lost. The
retry still carries epoch 7. It gets CONCURRENT_TRANSACTIONS while markers are pending, and then succeeds.
Rejecting every old epoch would fence a healthy producer whose transaction was in fact committed.

Sending markers without waiting for replication would break atomicity. The next coordinator might still see an
ongoing transaction and abort it, after some partitions had already committed.
"""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch
from ottla.protocol.records.batch import NO_PRODUCER_ID
from ottla.protocol.transaction_version import TV_0, TV_2
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.transaction_metadata import (
    LAST_EPOCH,
    TransactionMetadata,
    TransactionStatus,
)
from ottla.server.core.transactions.waiting import run_waiting_requests

_S = TransactionStatus
_OUTCOME = {True: (_S.PREPARE_COMMIT, _S.COMPLETE_COMMIT), False: (_S.PREPARE_ABORT, _S.COMPLETE_ABORT)}


class EndedTransaction(NamedTuple):
    """The producer id and epoch for the client's next transaction, or an error."""

    error: ErrorCode
    producer: ProducerIdAndEpoch = NO_PRODUCER


class EndTransaction(NamedTuple):
    """Commit or abort the producer's transaction."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    is_commit: bool
    client_transaction_version: int
    """The `transaction.version` that the client is using."""

    def decide(self, context: TransactionsContext) -> EndedTransaction:
        transaction = context.find(self.transactional_id)
        # This must precede `_check_producer`, which would fence the new epoch while markers are pending.
        if transaction.is_prepared and self.producer == transaction.next_producer:
            # The client already has the response for the prepared transaction, and is now ending the next
            # transaction.
            raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)

        is_retry = self._check_producer(transaction)
        prepared, complete = _OUTCOME[self.is_commit]
        if transaction.is_prepared:
            raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)
        if transaction.status is complete and is_retry:
            return EndedTransaction(ErrorCode.NONE, transaction.producer)
        if transaction.status is not _S.ONGOING and not self._aborts_nothing(is_retry=is_retry):
            raise ApiError(ErrorCode.INVALID_TXN_STATE)

        ended = _prepare(
            context, self.transactional_id, transaction, prepared, self.client_transaction_version
        )
        return EndedTransaction(ErrorCode.NONE, ended.next_producer)

    def refused(self, error: ApiError) -> EndedTransaction:
        return EndedTransaction(error.code)

    def _check_producer(self, transaction: TransactionMetadata) -> bool:
        """Validate the producer, and return whether this request may be a retry. Raises ApiError."""
        current = transaction.producer
        status = transaction.status
        if self.client_transaction_version < TV_2:
            if current.id != self.producer.id:
                raise ApiError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
            if current.epoch != self.producer.epoch:
                raise ApiError(ErrorCode.PRODUCER_FENCED)
            return True

        # Ending a transaction bumps the epoch, and also changes the producer id if that id has run out of
        # epochs. A client that missed the response will resend the old id and epoch.
        has_new_epoch = current.epoch == self.producer.epoch + 1
        has_new_id = (
            transaction.previous_producer_id == self.producer.id
            and self.producer.epoch == LAST_EPOCH
            and current.epoch == 0
        )
        if current.id != self.producer.id and not has_new_id:
            raise ApiError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)

        is_current = current.epoch == self.producer.epoch
        if transaction.is_prepared:
            is_valid = has_new_epoch
        elif status in (_S.COMPLETE_COMMIT, _S.COMPLETE_ABORT):
            is_valid = has_new_epoch or has_new_id or is_current
        else:
            is_valid = is_current
        if not is_valid:
            raise ApiError(ErrorCode.PRODUCER_FENCED)
        return has_new_epoch or has_new_id

    def _aborts_nothing(self, *, is_retry: bool) -> bool:
        """Return whether the client is aborting a transaction that never started, to get a new epoch."""
        return self.client_transaction_version >= TV_2 and not self.is_commit and not is_retry


class MarkersWritten(NamedTuple):
    """Complete a transaction once all of its partitions have received a marker."""

    transactional_id: str
    producer: ProducerIdAndEpoch

    def decide(self, context: TransactionsContext) -> None:
        transaction = context.state.transactions.get(self.transactional_id)
        if transaction is None or not transaction.is_prepared or transaction.producer != self.producer:
            return

        context.save(
            self.transactional_id,
            transaction._replace(
                status=_OUTCOME[transaction.status is _S.PREPARE_COMMIT][1],
                producer=transaction.next_producer,
                next_producer_id=NO_PRODUCER_ID,
                partitions=frozenset(),
            ),
        )
        run_waiting_requests(context, self.transactional_id)


def fence_producer(
    context: TransactionsContext, transactional_id: str, transaction: TransactionMetadata
) -> None:
    """Abort an ongoing transaction on the coordinator's own initiative, fencing its producer."""
    assert transaction.status is _S.ONGOING, "only an ongoing transaction is aborted"
    if context.transaction_version >= TV_2:
        _prepare(context, transactional_id, transaction, _S.PREPARE_ABORT, context.transaction_version)
        return

    producer = transaction.producer
    fenced = transaction._replace(producer=producer._replace(epoch=producer.epoch + 1))
    context.soft = context.soft.with_last_epoch(transactional_id, None)
    _prepare(context, transactional_id, fenced, _S.PREPARE_ABORT, client_transaction_version=TV_0)


def _prepare(
    context: TransactionsContext,
    transactional_id: str,
    transaction: TransactionMetadata,
    status: TransactionStatus,
    client_transaction_version: int,
) -> TransactionMetadata:
    """Log the decision to commit or abort, and return the new state."""
    next_producer_id = NO_PRODUCER_ID
    producer = transaction.producer
    if client_transaction_version >= TV_2:
        if producer.epoch >= LAST_EPOCH:
            next_producer_id = context.new_producer_id()
        context.soft = context.soft.with_last_epoch(transactional_id, producer.epoch)
        producer = producer._replace(epoch=producer.epoch + 1)

    has_started = transaction.status is _S.ONGOING
    prepared = transaction._replace(
        status=status,
        producer=producer,
        next_producer_id=next_producer_id,
        started_at_ms=transaction.started_at_ms if has_started else context.now.wall_ms,
        client_transaction_version=client_transaction_version,
    )
    context.save(transactional_id, prepared)
    return prepared
