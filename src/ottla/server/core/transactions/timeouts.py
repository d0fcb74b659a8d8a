"""Timeouts: abort transactions that take too long, and remove transactional ids that are no longer used."""

from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import fence_producer
from ottla.server.core.transactions.records import TransactionRecord
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus

_RETRY_MS: Final = 100
NO_TIMEOUT_MS: Final = 2**31 - 1
"""The timeout of two-phase-commit transactions, which an external coordinator ends (KIP-939)."""


class TimeoutReached(NamedTuple):
    """The time from `timeout_at_ms` has passed, and the transactional id has not changed since."""

    transactional_id: str

    def decide(self, context: TransactionsContext) -> None:
        transaction = context.find(self.transactional_id)
        if transaction.status is TransactionStatus.ONGOING:
            try:
                fence_producer(context, self.transactional_id, transaction)
            except ApiError:  # no new producer id is available yet
                context.set_timer(self.transactional_id, _RETRY_MS, self)
                return
            context.log(
                "Completed rollback of ongoing transaction for transactionalId "
                f"{self.transactional_id} due to timeout"
            )
        else:
            context.write(TransactionRecord(self.transactional_id, None))
            context.soft = context.soft.with_last_epoch(self.transactional_id, None)


def timeout_at_ms(transaction: TransactionMetadata, config: TransactionsConfig, now_ms: int) -> int | None:
    """Return the wall-clock time at which the transaction must be aborted or its id removed, if any."""
    if transaction.is_prepared:
        return None
    if transaction.status is not TransactionStatus.ONGOING:
        return transaction.updated_at_ms + config.transactional_id_expiration_ms
    if transaction.timeout_ms == NO_TIMEOUT_MS:
        return None
    # The start is in the future if the clock of an earlier coordinator was ahead.
    return min(transaction.started_at_ms, now_ms) + transaction.timeout_ms
