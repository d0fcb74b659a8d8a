"""Metadata transactions, whose records take effect together or not at all (KIP-868).

While a transaction is open, the state from before the transaction is kept, so that an abort can restore that
state.
"""

from typing import Generic, NamedTuple, TypeVar

from ottla.protocol.wire.message import Message
from ottla.server.core.metadata.record import ReplayError

State = TypeVar("State")


class OpenTransaction(NamedTuple, Generic[State]):
    """An open transaction: the offset of its first record, and the state before that record."""

    offset: int
    before: State


def begin(
    transaction: OpenTransaction[State] | None, record: Message, offset: int, state: State
) -> OpenTransaction[State]:
    """Begin a transaction. Raises ReplayError if one is already open."""
    if transaction is not None:
        raise ReplayError(record, f"the transaction at {transaction.offset} was never closed")
    return OpenTransaction(offset, state)


def close(transaction: OpenTransaction[State] | None, record: Message) -> OpenTransaction[State]:
    """Return the open transaction that `record` ends or aborts. Raises ReplayError if there is none."""
    if transaction is None:
        raise ReplayError(record, "there is no open transaction")
    return transaction
