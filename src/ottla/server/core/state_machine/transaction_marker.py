"""The marker that ends a transaction in the log of a coordinator."""

from typing import NamedTuple

from ottla.protocol.ids import ProducerIdAndEpoch


class TransactionMarker(NamedTuple):
    """An entry in a log that commits or aborts the transaction of a producer."""

    producer: ProducerIdAndEpoch
    coordinator_epoch: int
    """Leader epoch of the transaction coordinator. The log refuses markers of older coordinators."""
    is_commit: bool
    transaction_version: int
    """The `transaction.version` of the transaction."""
