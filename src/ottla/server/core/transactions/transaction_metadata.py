"""The state of one transactional id (`TransactionMetadata`)."""

from enum import Enum
from typing import Final, NamedTuple

from ottla.protocol.ids import ProducerIdAndEpoch, TopicPartition
from ottla.protocol.records.batch import NO_PRODUCER_ID
from ottla.protocol.transaction_version import TV_0

LAST_EPOCH: Final = 2**15 - 2
"""The highest epoch that is issued to clients. The next epoch is reserved for fencing the producer."""
NOT_STARTED: Final = -1
"""The placeholder start time that is used when there is no transaction."""


class TransactionStatus(Enum):
    """A transaction's state, with the id and name that Kafka uses for it."""

    EMPTY = 0, "Empty"
    ONGOING = 1, "Ongoing"
    PREPARE_COMMIT = 2, "PrepareCommit"
    PREPARE_ABORT = 3, "PrepareAbort"
    COMPLETE_COMMIT = 4, "CompleteCommit"
    COMPLETE_ABORT = 5, "CompleteAbort"
    DEAD = 6, "Dead"
    PREPARE_EPOCH_FENCE = 7, "PrepareEpochFence"

    def __init__(self, id_: int, kafka_name: str) -> None:
        self.id = id_
        self.kafka_name = kafka_name


BY_ID: Final = {status.id: status for status in TransactionStatus}
BY_NAME: Final = {status.kafka_name: status for status in TransactionStatus}


class TransactionMetadata(NamedTuple):
    """A transactional id's producer, and its current or most recent transaction."""

    producer: ProducerIdAndEpoch
    timeout_ms: int
    status: TransactionStatus = TransactionStatus.EMPTY
    partitions: frozenset[TopicPartition] = frozenset()
    started_at_ms: int = NOT_STARTED
    """Wall-clock time at which the transaction started, or NOT_STARTED."""
    updated_at_ms: int = 0
    """The wall-clock time at which this state last changed."""
    previous_producer_id: int = NO_PRODUCER_ID
    next_producer_id: int = NO_PRODUCER_ID
    """The id that the producer switches to when the transaction completes, if its epochs are exhausted."""
    client_transaction_version: int = TV_0
    """The `transaction.version` that the client is using."""

    @property
    def is_prepared(self) -> bool:
        """Whether the outcome is decided, but the markers haven't all been written yet."""
        return self.status in (TransactionStatus.PREPARE_COMMIT, TransactionStatus.PREPARE_ABORT)

    def is_open_for(self, producer: ProducerIdAndEpoch, partition: TopicPartition) -> bool:
        """Return whether `producer` may write to `partition` in this transaction."""
        return (
            self.status is TransactionStatus.ONGOING
            and self.producer == producer
            and partition in self.partitions
        )

    @property
    def next_producer(self) -> ProducerIdAndEpoch:
        """The producer id and epoch that apply after the current transaction."""
        return (
            self.producer
            if self.next_producer_id == NO_PRODUCER_ID
            else ProducerIdAndEpoch(self.next_producer_id, 0)
        )
