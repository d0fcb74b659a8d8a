"""The queue of batches that are waiting to be written to one partition."""

from collections import deque
from typing import Final

from ottla.client.core.producer.batch import Batch
from ottla.protocol.ids import TopicPartition

NO_BATCH: Final = Batch(TopicPartition("", -1), 0, 0)
"""Sentinel for a queue without an open batch. It has no room for any record."""


class PartitionQueue:
    """One partition's batches, in order. Only the first can be in flight, and only the last can grow."""

    def __init__(self, partition: TopicPartition) -> None:
        self.partition = partition
        self.batches: deque[Batch] = deque()
        self.open = NO_BATCH
        """The batch that records are being appended to. A new one is needed once it is full."""
        self.in_flight = False

    def add_batch(self, now_ms: int, size_max: int) -> Batch:
        """Add an empty batch."""
        self.open = Batch(self.partition, now_ms, size_max)
        self.batches.append(self.open)
        return self.open

    def mark_first_sent(self) -> None:
        """Mark the first batch as in flight, which stops any more records from being added to it."""
        assert not self.in_flight, "a partition has one batch in flight"
        self.in_flight = True
        self.batches[0].attempts += 1
        if self.open is self.batches[0]:
            self.open = NO_BATCH

    def remove(self, batch: Batch) -> None:
        self.batches.remove(batch)
        if self.open is batch:
            self.open = NO_BATCH

    def split_first(self) -> None:
        """Replace the first batch with its two halves."""
        assert self.open is not self.batches[0], "the open batch is never replaced"
        self.batches.extendleft(reversed(self.batches.popleft().split()))
