"""DescribeTransactions and ListTransactions: inspect transactions (KIP-664, KIP-994, KIP-1152)."""

from collections.abc import Sequence
from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.transaction_metadata import (
    NOT_STARTED,
    TransactionMetadata,
    TransactionStatus,
)


class DescribeTransaction(NamedTuple):
    """Return the current state of a transactional id."""

    transactional_id: str

    def decide(self, context: TransactionsContext) -> TransactionMetadata | ErrorCode:
        return context.state.transactions.get(self.transactional_id) or ErrorCode.TRANSACTIONAL_ID_NOT_FOUND

    def refused(self, error: ApiError) -> TransactionMetadata | ErrorCode:
        return error.code


class ListTransactions(NamedTuple):
    """Return the transactions that match the filters. An empty filter matches every transaction."""

    producer_ids: frozenset[int]
    statuses: frozenset[TransactionStatus] | None
    running_longer_than_ms: int
    """Only transactions that have been running for longer than this are listed. -1 disables the filter."""

    def decide(self, context: TransactionsContext) -> Sequence[tuple[str, TransactionMetadata]] | ErrorCode:
        return [
            (transactional_id, transaction)
            for transactional_id, transaction in context.state.transactions.sorted_items()
            if self._matches(transaction, context.now.wall_ms)
        ]

    def refused(self, error: ApiError) -> Sequence[tuple[str, TransactionMetadata]] | ErrorCode:
        return error.code

    def _matches(self, transaction: TransactionMetadata, now_ms: int) -> bool:
        if self.producer_ids and transaction.producer.id not in self.producer_ids:
            return False
        if self.statuses is not None and transaction.status not in self.statuses:
            return False
        return self.running_longer_than_ms < 0 or (
            transaction.started_at_ms != NOT_STARTED
            and now_ms - transaction.started_at_ms > self.running_longer_than_ms
        )
