"""The unwritten batches of one partition."""

from collections import deque
from typing import Final

from ottla.client.core.producer.batch import Batch
from ottla.protocol.ids import TopicPartition

NO_BATCH: Final = Batch(TopicPartition("", -1), 0, 0)
"""Sentinel for a queue without an open batch. It has no room for any record."""


class PartitionQueue:
    """Batches in order. Only the first one can be in flight, and only the last one can grow."""

    def __init__(self, partition: TopicPartition) -> None:
        self.partition = partition
        self.batches: deque[Batch] = deque()
        self.open = NO_BATCH
        """The batch to which records are appended. If it has no room, a new one is needed."""
        self.in_flight = False

    def add_batch(self, now_ms: int, size_max: int) -> Batch:
        """Add an empty batch."""
        self.open = Batch(self.partition, now_ms, size_max)
        self.batches.append(self.open)
        return self.open

    def mark_first_sent(self) -> None:
        """Called when the first batch is sent. No records are added to it any more."""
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
        """Replace the first batch by two halves."""
        assert self.open is not self.batches[0], "the open batch is never replaced"
        self.batches.extendleft(reversed(self.batches.popleft().split()))
