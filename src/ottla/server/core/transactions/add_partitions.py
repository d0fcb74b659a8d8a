"""AddPartitionsToTxn: add partitions to a transaction, or verify that they are in it (KIP-98, KIP-890)."""

from collections.abc import Mapping
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.transaction_version import TV_2
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus
from ottla.server.core.transactions.waiting import wait_for_markers


class AddPartitions(NamedTuple):
    """Add partitions to the producer's transaction, starting one if none is ongoing."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    partitions: frozenset[TopicPartition]
    client_transaction_version: int
    """The `transaction.version` that the client is using."""

    def decide(self, context: TransactionsContext) -> ErrorCode | None:
        transaction = _find(context, self.transactional_id, self.producer)
        if transaction.is_prepared:
            if self.client_transaction_version >= TV_2:
                # Don't wait for the markers: a broker sent this request over a connection that also carries
                # other producers' requests and markers.
                raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)
            wait_for_markers(context, self.transactional_id, self)
            return None

        if transaction.status is not TransactionStatus.ONGOING:
            transaction = transaction._replace(
                status=TransactionStatus.ONGOING, started_at_ms=context.now.wall_ms, partitions=frozenset()
            )
        elif self.partitions <= transaction.partitions:
            return ErrorCode.NONE

        partitions = transaction.partitions | self.partitions
        context.save(
            self.transactional_id,
            transaction._replace(
                partitions=partitions, client_transaction_version=self.client_transaction_version
            ),
        )
        return ErrorCode.NONE

    def refused(self, error: ApiError) -> ErrorCode:
        return error.code


class VerifyPartitions(NamedTuple):
    """Check whether `partitions` are in the producer's transaction. Their leader sends this request."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    partitions: frozenset[TopicPartition]

    def decide(self, context: TransactionsContext) -> Mapping[TopicPartition, ErrorCode]:
        transaction = _find(context, self.transactional_id, self.producer)
        if transaction.is_prepared:
            raise ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)
        return {
            partition: (
                ErrorCode.NONE if partition in transaction.partitions else ErrorCode.TRANSACTION_ABORTABLE
            )
            for partition in sorted(self.partitions)
        }

    def refused(self, error: ApiError) -> Mapping[TopicPartition, ErrorCode]:
        return dict.fromkeys(self.partitions, error.code)


def _find(
    context: TransactionsContext, transactional_id: str, producer: ProducerIdAndEpoch
) -> TransactionMetadata:
    """Return a transactional id's state. Raises ApiError if `producer` doesn't own the id."""
    transaction = context.find(transactional_id)
    if producer == transaction.next_producer:  # a new id is issued before the markers are written
        return transaction

    if transaction.producer.id != producer.id:
        raise ApiError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    if transaction.producer.epoch != producer.epoch:
        raise ApiError(ErrorCode.PRODUCER_FENCED)
    return transaction
