"""The marker that ends a transaction in a coordinator's log."""

from typing import NamedTuple

from ottla.protocol.ids import ProducerIdAndEpoch


class TransactionMarker(NamedTuple):
    """A log entry that commits or aborts a producer's transaction."""

    producer: ProducerIdAndEpoch
    coordinator_epoch: int
    """The transaction coordinator's leader epoch. The log rejects markers from older coordinators."""
    is_commit: bool
    transaction_version: int
    """The `transaction.version` that the transaction uses."""
