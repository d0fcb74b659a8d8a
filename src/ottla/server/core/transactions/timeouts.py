"""Aborts transactions that run for too long, and expires transactional ids that are no longer used."""

from typing import Final, NamedTuple

from ottla.protocol.errors import ApiError
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import fence_producer
from ottla.server.core.transactions.records import TransactionRecord
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus

_RETRY_MS: Final = 100
NO_TIMEOUT_MS: Final = 2**31 - 1
"""The timeout value that marks a two-phase commit transaction, which only its external coordinator may end
(KIP-939)."""


class TimeoutReached(NamedTuple):
    """Fires when a transactional id reaches its `timeout_at_ms` deadline without having changed."""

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
    """Return the wall-clock deadline for aborting the transaction or expiring its id, if there is one."""
    if transaction.is_prepared:
        return None
    if transaction.status is not TransactionStatus.ONGOING:
        return transaction.updated_at_ms + config.transactional_id_expiration_ms
    if transaction.timeout_ms == NO_TIMEOUT_MS:
        return None
    # The start time can be in the future if a previous coordinator's clock was running ahead.
    return min(transaction.started_at_ms, now_ms) + transaction.timeout_ms
