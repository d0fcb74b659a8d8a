"""InitProducerId: give a transactional producer its id and a new epoch, fencing older instances."""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import fence_producer
from ottla.server.core.transactions.transaction_metadata import (
    LAST_EPOCH,
    NOT_STARTED,
    TransactionMetadata,
    TransactionStatus,
)


class InitializedProducer(NamedTuple):
    """The producer id and epoch that the client must use, or an error."""

    error: ErrorCode
    producer: ProducerIdAndEpoch = NO_PRODUCER


class InitProducerId(NamedTuple):
    """Initialize a transactional producer.

    If the previous transaction is still open, it is aborted first. In that case, the client receives
    CONCURRENT_TRANSACTIONS and must retry.
    """

    transactional_id: str
    timeout_ms: int
    expected: ProducerIdAndEpoch | None = None
    """The client's current producer id and epoch, if it is recovering from an error (KIP-360)."""

    def decide(self, context: TransactionsContext) -> InitializedProducer:
        transaction = context.state.transactions.get(self.transactional_id)
        if transaction is None:
            transaction = TransactionMetadata(
                ProducerIdAndEpoch(context.new_producer_id(), NO_PRODUCER.epoch), self.timeout_ms
            )

        if not self._is_current(transaction):
            raise ApiError(ErrorCode.PRODUCER_FENCED)

        if transaction.status is TransactionStatus.ONGOING:
            fence_producer(context, self.transactional_id, transaction)
        if transaction.status is TransactionStatus.ONGOING or transaction.is_prepared:
            return InitializedProducer(ErrorCode.CONCURRENT_TRANSACTIONS)
        return InitializedProducer(ErrorCode.NONE, self._start(context, transaction))

    def refused(self, error: ApiError) -> InitializedProducer:
        return InitializedProducer(error.code)

    def _is_current(self, transaction: TransactionMetadata) -> bool:
        """Return whether the client's producer id is valid. The epoch is checked later, in `_start`."""
        if self.expected is None or transaction.producer.epoch == NO_PRODUCER.epoch:
            return True
        # The client may have missed the response that replaced an exhausted id.
        missed_new_id = (
            self.expected.id == transaction.previous_producer_id and self.expected.epoch >= LAST_EPOCH
        )
        return missed_new_id or self.expected.id == transaction.producer.id

    def _start(self, context: TransactionsContext, transaction: TransactionMetadata) -> ProducerIdAndEpoch:
        """Write the producer's new id and epoch, and return them."""
        expected_epoch = None if self.expected is None else self.expected.epoch
        current = transaction.producer
        is_expected = expected_epoch is None or expected_epoch == current.epoch

        if current.epoch >= LAST_EPOCH and is_expected:
            producer = ProducerIdAndEpoch(context.new_producer_id(), 0)
        elif is_expected or current.epoch == NO_PRODUCER.epoch:
            producer = ProducerIdAndEpoch(current.id, current.epoch + 1)
        elif expected_epoch == context.soft.last_epochs.get(self.transactional_id):
            producer = current  # a retry after a lost response
        else:
            raise ApiError(ErrorCode.PRODUCER_FENCED)

        if producer != current:
            last_epoch = None if expected_epoch is None else current.epoch
            context.soft = context.soft.with_last_epoch(self.transactional_id, last_epoch)

        context.save(
            self.transactional_id,
            transaction._replace(
                producer=producer,
                timeout_ms=self.timeout_ms,
                status=TransactionStatus.EMPTY,
                partitions=frozenset(),
                started_at_ms=NOT_STARTED,
            ),
        )
        context.log(
            f"Initialized transactionalId {self.transactional_id} with producerId {producer.id} and producer "
            f"epoch {producer.epoch}"
        )
        return producer
