"""The transaction coordinator as a replicated state machine. The commands live in separate modules."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from ottla.protocol.ids import NO_PRODUCER, ProducerIdAndEpoch, Ticket, TopicPartition
from ottla.protocol.wire.messages.transaction_log_key import TransactionLogKey
from ottla.server.core.state_machine.decision import NO_TICKET, Command, Event
from ottla.server.core.state_machine.now import Now
from ottla.server.core.transactions.config import TransactionsConfig
from ottla.server.core.transactions.context import TransactionsContext
from ottla.server.core.transactions.end_transaction import MarkersWritten
from ottla.server.core.transactions.records import TransactionRecord, decode_record, encode_record
from ottla.server.core.transactions.state import SoftState, TransactionsState, apply, apply_all
from ottla.server.core.transactions.timeouts import TimeoutReached, timeout_at_ms
from ottla.server.core.transactions.transaction_metadata import TransactionMetadata, TransactionStatus


class WriteMarkers(NamedTuple):
    """An effect that writes a transaction's markers. Post `MarkersWritten` once they are all written."""

    transactional_id: str
    producer: ProducerIdAndEpoch
    is_commit: bool
    partitions: frozenset[TopicPartition]
    transaction_version: int
    """The `transaction.version` that the client is using."""


class TransactionMachine(NamedTuple):
    """The state machine for the transactional ids in one partition of `__transaction_state`."""

    config: TransactionsConfig
    transaction_version: int
    """The cluster's finalized `transaction.version` level."""
    new_producer_id: Callable[[], int]
    """Allocates an unused producer id, or raises ApiError if none is available yet."""

    # Loading

    @property
    def overwriting_types(self) -> frozenset[int]:
        """The record types for which only the last record per key matters.

        Each record holds the full state.
        """
        return frozenset({TransactionLogKey.KEY})

    def initial_state(self, offset: int) -> TransactionsState:
        """Return the state before the first record."""
        del offset
        return TransactionsState()

    def replay(
        self,
        state: TransactionsState,
        key: bytes,
        value: bytes | None,
        offset: int,
        producer_id: int,
        time_ms: int,
    ) -> TransactionsState:
        """Decode and apply a record that was read from the log."""
        del offset, producer_id, time_ms
        return apply(state, decode_record(key, value))

    def replay_marker(
        self, state: TransactionsState, producer_id: int, offset: int, *, is_committed: bool
    ) -> TransactionsState:
        """Ignore a marker, since nothing writes to this topic transactionally."""
        del producer_id, offset, is_committed
        return state

    def skip_to(self, state: TransactionsState, offset: int) -> TransactionsState:
        """Return `state` unchanged, because it does not track log offsets."""
        del offset
        return state

    def start(self, state: TransactionsState, now: Now) -> TransactionsContext:
        """Set the timers after loading, and resume any transactions whose outcome is already decided."""
        context = self._context(state, SoftState(), NO_TICKET, now)
        for transactional_id, transaction in state.transactions.sorted_items():
            self._follow_up(context, transactional_id, transaction)
        return context

    # Running

    def decide(
        self,
        state: TransactionsState,
        soft: SoftState,
        command: Command[TransactionsContext, Any] | Event[TransactionsContext],
        ticket: Ticket,
        now: Now,
    ) -> TransactionsContext:
        """Run `command`, and return the context that holds its results."""
        context = self._context(state, soft, ticket, now)
        context.run(command)
        for record in context.records:
            self._follow_up(context, record.transactional_id, record.transaction)
        return context

    def apply_all(self, state: TransactionsState, records: Sequence[TransactionRecord]) -> TransactionsState:
        return apply_all(state, records)

    def forget(self, soft: SoftState, tickets: frozenset[Ticket]) -> SoftState:
        return soft.forget(tickets)

    def encode(self, record: TransactionRecord) -> tuple[bytes, bytes | None]:
        return encode_record(record)

    def producer_of(self, record: TransactionRecord) -> ProducerIdAndEpoch:
        """Return NO_PRODUCER, because the coordinator writes all the records itself."""
        del record
        return NO_PRODUCER

    def is_larger(self, record: TransactionRecord, size_max: int) -> bool:
        """Return whether a record might be too large to fit in a batch."""
        transaction = record.transaction
        if transaction is None or len(transaction.partitions) * _PARTITION_BYTES_MAX <= size_max:
            return False
        return len(encode_record(record)[1] or b"") > size_max

    def _context(
        self, state: TransactionsState, soft: SoftState, ticket: Ticket, now: Now
    ) -> TransactionsContext:
        return TransactionsContext(
            state, soft, ticket, now, self.config, self.transaction_version, self.new_producer_id
        )

    def _follow_up(
        self, context: TransactionsContext, transactional_id: str, transaction: TransactionMetadata | None
    ) -> None:
        """Reset the timer for a changed transactional id, and write the markers if the outcome is decided."""
        timeout_ms = (
            None if transaction is None else timeout_at_ms(transaction, self.config, context.now.wall_ms)
        )
        if timeout_ms is None:
            context.cancel_timer(transactional_id)
        else:
            delay_ms = max(0, timeout_ms - context.now.wall_ms)
            context.set_timer(transactional_id, delay_ms, TimeoutReached(transactional_id))

        if transaction is not None and transaction.is_prepared:
            if transaction.partitions:
                context.effects.append(_markers(transactional_id, transaction))
            else:
                context.set_timer(transactional_id, 0, MarkersWritten(transactional_id, transaction.producer))


_PARTITION_BYTES_MAX = 4 + 2 + 249
"""Maximum encoded size of one partition: its index, the length of the topic name, and the name."""


def _markers(transactional_id: str, transaction: TransactionMetadata) -> WriteMarkers:
    return WriteMarkers(
        transactional_id,
        transaction.producer,
        transaction.status is TransactionStatus.PREPARE_COMMIT,
        transaction.partitions,
        transaction.client_transaction_version,
    )
