"""Holds requests that start a transaction while the previous transaction's markers are pending.

Kafka rejects these requests with CONCURRENT_TRANSACTIONS, and clients retry after 20 ms. Writing the markers
usually takes less time than that, so Ottla makes the request wait for them instead.
"""

from typing import NamedTuple

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.state import WaitingRequest


def wait_for_markers(
    context: TransactionsContext, transactional_id: str, command: Command[TransactionsContext, ErrorCode]
) -> None:
    """Defer `command`, and run it again once the transaction completes.

    If that takes longer than the retry backoff, the request fails with CONCURRENT_TRANSACTIONS.
    """
    waiting = context.soft.waiting.get(transactional_id, ())
    if not waiting:
        delay_ms = context.config.add_partitions_to_txn_retry_backoff_ms
        context.set_timer(_timer_key(transactional_id), delay_ms, MarkerWaitTimedOut(transactional_id))
    context.soft = context.soft.with_waiting(
        transactional_id, (*waiting, WaitingRequest(context.ticket, command))
    )


def run_waiting_requests(context: TransactionsContext, transactional_id: str) -> None:
    """Run the deferred requests and respond to them, now that the transaction is complete."""
    for ticket, command in _pop_waiting(context, transactional_id):
        try:
            response = command.decide(context)
        except ApiError as error:
            response = command.refused(error)
        context.respond(ticket, response)


class MarkerWaitTimedOut(NamedTuple):
    """Fires when the markers take too long, to reject the requests that are waiting for them."""

    transactional_id: str

    def decide(self, context: TransactionsContext) -> None:
        error = ApiError(ErrorCode.CONCURRENT_TRANSACTIONS)
        for ticket, command in _pop_waiting(context, self.transactional_id):
            context.respond(ticket, command.refused(error))


def _pop_waiting(context: TransactionsContext, transactional_id: str) -> tuple[WaitingRequest, ...]:
    waiting = context.soft.waiting.get(transactional_id, ())
    if waiting:
        context.soft = context.soft.with_waiting(transactional_id, ())
        context.cancel_timer(_timer_key(transactional_id))
    return waiting


def _timer_key(transactional_id: str) -> tuple[str, str]:
    return "waiting", transactional_id
