"""Metrics for the transactions that a broker coordinates."""

from ottla.metrics.prometheus import Family, gauge
from ottla.server.core.transactions.transaction_metadata import NOT_STARTED, TransactionStatus
from ottla.server.node.monitoring.slices import Slices
from ottla.server.requests.broker import Broker


async def families(broker: Broker, wall_ms: int, slices: Slices) -> list[Family]:
    """Return the transaction metrics. A transaction is open until every partition has its marker."""
    states = [runner.state for runner in broker.transactions.runners()]
    count = 0
    oldest_ms = wall_ms

    async for batch in slices.batches(
        transaction for state in states for transaction in state.transactions.unordered()
    ):
        for transaction in batch:
            if transaction.status is TransactionStatus.ONGOING or transaction.is_prepared:
                count += 1
                if transaction.started_at_ms != NOT_STARTED:
                    oldest_ms = min(oldest_ms, transaction.started_at_ms)

    return [
        gauge("ottla_transactions_open", "Open transactions that this broker coordinates.", count),
        gauge(
            "ottla_transactions_oldest_age_seconds",
            "Age of the oldest open transaction, or 0.",
            (wall_ms - oldest_ms) / 1000,
        ),
    ]
