"""Per-producer state in a log, used to detect duplicates, gaps and fenced producers (KIP-98).

Entries are immutable. An append creates new entries and only applies them after the write, so a failed append
changes nothing.
"""

from typing import Final, NamedTuple

from ottla.protocol.records.batch import NO_PRODUCER_EPOCH, NO_SEQUENCE, NO_TIMESTAMP

BATCHES_KEPT: Final = 5
"""How many batches to remember per producer. A client has at most five in flight, so this catches every
retry."""
NO_OFFSET: Final = -1
_SEQUENCES: Final = 1 << 31
_new: Final = tuple.__new__  # twice as fast as calling `ProducerEntry(…)`


class BatchMetadata(NamedTuple):
    """An appended batch, identified by its last record's sequence number and offset."""

    last_sequence: int
    last_offset: int
    offset_delta: int
    timestamp: int

    @property
    def first_sequence(self) -> int:
        return (self.last_sequence - self.offset_delta) % _SEQUENCES

    @property
    def first_offset(self) -> int:
        return self.last_offset - self.offset_delta


class ProducerEntry(NamedTuple):
    """A producer's epoch, last batches (oldest first) and open transaction.

    `transaction_start` is the open transaction's first offset, or NO_OFFSET if there is none.
    `coordinator_epoch` comes from the most recent transaction marker. `idle_since_ms` is a time on the
    broker's clock after which the producer has appended nothing, or NO_TIMESTAMP if none is known yet.
    """

    producer_id: int
    epoch: int = NO_PRODUCER_EPOCH
    coordinator_epoch: int = -1
    last_timestamp: int = NO_TIMESTAMP
    transaction_start: int = NO_OFFSET
    batches: tuple[BatchMetadata, ...] = ()
    idle_since_ms: int = NO_TIMESTAMP

    @property
    def last_sequence(self) -> int:
        return self.batches[-1].last_sequence if self.batches else NO_SEQUENCE

    @property
    def last_data_offset(self) -> int:
        return self.batches[-1].last_offset if self.batches else NO_OFFSET

    def find_batch(self, epoch: int, first_sequence: int, last_sequence: int) -> BatchMetadata | None:
        """Return the remembered batch with these sequence numbers, or None. A match means a duplicate."""
        if epoch == self.epoch:
            for batch in self.batches:
                if batch.last_sequence == last_sequence and batch.first_sequence == first_sequence:
                    return batch
        return None

    def differs_from(self, other: "ProducerEntry") -> bool:
        """Compare all fields except `idle_since_ms`, which each log sets for itself."""
        return self[:-1] != other[:-1]

    def batches_before(self, offset: int) -> tuple[BatchMetadata, ...]:
        return tuple(batch for batch in self.batches if batch.last_offset < offset)

    def deleted_part(self, start: int) -> "ProducerEntry":
        """Return what a log that starts at `start` can't learn from its batches, but needs for retries.

        An open transaction is left out, because its marker may have been deleted too.
        """
        batches = self.batches_before(start)
        timestamp = batches[-1].timestamp if batches else NO_TIMESTAMP
        return ProducerEntry(self.producer_id, self.epoch, last_timestamp=timestamp, batches=batches)

    def with_batch(self, epoch: int, batch: BatchMetadata, transaction_start: int) -> "ProducerEntry":
        """Return a copy of this entry with `batch` added, dropping any batches from older epochs."""
        before = self.batches[1 - BATCHES_KEPT :] if epoch == self.epoch else ()
        batches = (*before, batch)
        timestamp, start = batch.timestamp, transaction_start
        fields = self.producer_id, epoch, self.coordinator_epoch, timestamp, start, batches, NO_TIMESTAMP
        return _new(ProducerEntry, fields)

    def with_marker(self, epoch: int, coordinator_epoch: int, timestamp: int) -> "ProducerEntry":
        """Return a copy of this entry with a transaction marker applied."""
        before = self.batches if epoch == self.epoch else ()
        fields = self.producer_id, epoch, coordinator_epoch, timestamp, NO_OFFSET, before, NO_TIMESTAMP
        return _new(ProducerEntry, fields)
