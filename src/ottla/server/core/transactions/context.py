"""The context in which transaction coordinator commands run, and helpers that they share."""

from collections.abc import Callable
from typing import Final

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import Ticket
from ottla.server.core.state_machine.decision import Context
from ottla.server.core.state_machine.now import Now
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.records import TransactionRecord
from ottla.server.core.transactions.state import SoftState, TransactionsState, apply
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus


class TransactionsContext(Context[TransactionRecord, SoftState]):
    """Provides a command with state, time and configuration, and collects its output."""

    __slots__ = ("_new_producer_id", "config", "state", "transaction_version")

    def __init__(
        self,
        state: TransactionsState,
        soft: SoftState,
        ticket: Ticket,
        now: Now,
        config: TransactionsConfig,
        transaction_version: int,
        new_producer_id: Callable[[], int],
    ) -> None:
        """Create a context. `new_producer_id` must raise ApiError if no id is available yet."""
        super().__init__(soft, ticket, now)
        self.state = state
        self.config = config
        self.transaction_version = transaction_version
        """The cluster's finalized `transaction.version` level."""
        self._new_producer_id = new_producer_id

    def new_producer_id(self) -> int:
        """Allocate an unused producer id. Raises ApiError if none is available yet."""
        return self._new_producer_id()

    def find(self, transactional_id: str) -> TransactionMetadata:
        """Return a transactional id's state. Raises ApiError if the id is unknown."""
        transaction = self.state.transactions.get(transactional_id)
        if transaction is None:
            raise ApiError(ErrorCode.INVALID_PRODUCER_ID_MAPPING)
        return transaction

    def save(self, transactional_id: str, transaction: TransactionMetadata) -> None:
        """Write a transactional id's new state, and apply it immediately."""
        before = self.state.transactions.get(transactional_id)
        previous = None if before is None else before.status
        assert previous in _VALID_BEFORE[transaction.status], (
            f"Transaction {transactional_id} can't change from {previous} to {transaction.status}"
        )

        version = 1 if self.transaction_version >= 1 else 0
        changed = transaction._replace(
            previous_producer_id=(transaction if before is None else before).producer.id,
            updated_at_ms=self.now.wall_ms,
        )

        record = TransactionRecord(transactional_id, changed, version)
        self.write(record)
        self.state = apply(self.state, record)


_S = TransactionStatus
_COMPLETE: Final = (_S.EMPTY, _S.COMPLETE_COMMIT, _S.COMPLETE_ABORT)
_VALID_BEFORE: Final = {
    _S.EMPTY: (None, *_COMPLETE),
    _S.ONGOING: (_S.ONGOING, *_COMPLETE),
    _S.PREPARE_COMMIT: (_S.ONGOING,),
    _S.PREPARE_ABORT: (_S.ONGOING, *_COMPLETE),
    _S.COMPLETE_COMMIT: (_S.PREPARE_COMMIT,),
    _S.COMPLETE_ABORT: (_S.PREPARE_ABORT,),
}
"""The valid previous states for each transaction state."""
