"""The state of the transactional ids in one partition of `__transaction_state`."""

from collections.abc import Sequence
from typing import Any, NamedTuple

from ottla.protocol.ids import Ticket
from ottla.server.core.state_machine.decision import Command
from ottla.server.core.state_machine.maps import PersistentMap
from ottla.server.core.transactions.records import TransactionRecord
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata


class TransactionsState(NamedTuple):
    """The coordinator's durable state, which only `apply` may change."""

    transactions: PersistentMap[str, TransactionMetadata] = PersistentMap()
    """The transaction metadata, keyed by transactional id."""


class WaitingRequest(NamedTuple):
    """A request whose response has been deferred."""

    ticket: Ticket
    command: Command[Any, Any]


class SoftState(NamedTuple):
    """In-memory state that, as in Kafka, is lost when the coordinator moves."""

    last_epochs: PersistentMap[str, int] = PersistentMap()
    """Each transactional id's previous epoch, if the client itself requested the last bump (KIP-360).

    A client that missed the response will resend its old epoch, and must receive the same new epoch.
    """
    waiting: PersistentMap[str, tuple[WaitingRequest, ...]] = PersistentMap()
    """The requests that are waiting for a transaction to complete, keyed by transactional id."""

    def with_last_epoch(self, transactional_id: str, epoch: int | None) -> "SoftState":
        """Return a copy with the previous epoch set to `epoch`, or removed if `epoch` is None."""
        if epoch is None:
            return self._replace(last_epochs=self.last_epochs.remove(transactional_id))
        return self._replace(last_epochs=self.last_epochs.set(transactional_id, epoch))

    def with_waiting(self, transactional_id: str, requests: tuple[WaitingRequest, ...]) -> "SoftState":
        """Return a copy in which `requests` are the ones waiting on `transactional_id`."""
        if not requests:
            return self._replace(waiting=self.waiting.remove(transactional_id))
        return self._replace(waiting=self.waiting.set(transactional_id, requests))

    def forget(self, tickets: frozenset[Ticket]) -> "SoftState":
        """Return a copy without the requests in `tickets`, which have already been rejected."""
        soft = self
        for transactional_id, requests in self.waiting.sorted_items():
            kept = tuple(request for request in requests if request.ticket not in tickets)
            if kept != requests:
                soft = soft.with_waiting(transactional_id, kept)
        return soft


def apply(state: TransactionsState, record: TransactionRecord) -> TransactionsState:
    """Apply `record`, and return the new state."""
    transactions = state.transactions
    if record.transaction is None:
        return TransactionsState(transactions.remove(record.transactional_id))
    return TransactionsState(transactions.set(record.transactional_id, record.transaction))


def apply_all(state: TransactionsState, records: Sequence[TransactionRecord]) -> TransactionsState:
    """Apply `records` in order, and return the new state."""
    for record in records:
        state = apply(state, record)
    return state
