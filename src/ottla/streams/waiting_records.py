"""The records that a task processes next."""

from collections import Counter
from collections.abc import Callable, Container, Iterable, Sequence
from heapq import merge
from operator import attrgetter, itemgetter
from typing import Final

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition

partition_of: Final = itemgetter(0, 1)
"""Returns the topic and partition of a record."""


class WaitingRecords:
    """Fetched records of the partitions that one task reads. The task processes the oldest one first."""

    def __init__(
        self, partitions: Iterable[TopicPartition], timestamp_of: Callable[[RawRecord], int] | None = None
    ) -> None:
        self._timestamp_of = timestamp_of or attrgetter("timestamp")
        self._waiting: dict[TopicPartition, list[RawRecord]] = {partition: [] for partition in partitions}

    def __bool__(self) -> bool:
        return any(self._waiting.values())

    def add(self, partition: TopicPartition, records: Iterable[RawRecord]) -> None:
        self._waiting[partition] += records

    def take_ready(
        self, is_at_end: Callable[[TopicPartition], bool]
    ) -> tuple[Sequence[RawRecord], dict[TopicPartition, int]]:
        """Remove the records that can be processed now. Returns them, the oldest first, and the next offsets.

        A partition can have older records that were not fetched yet. Until then, the records of the other
        partitions wait (KIP-695). `is_at_end` returns whether all records of a partition were fetched.
        """
        if any(
            not records and not is_at_end(topic_partition)
            for topic_partition, records in self._waiting.items()
        ):
            return [], {}
        filled = [topic_partition for topic_partition, records in self._waiting.items() if records]
        if len(filled) == 1:  # the usual case needs no work for each record
            taken, self._waiting[filled[0]] = self._waiting[filled[0]], []
            return taken, {filled[0]: taken[-1].offset + 1}
        unfinished = [
            self._waiting[topic_partition] for topic_partition in filled if not is_at_end(topic_partition)
        ]
        taken = self._until({id(records[-1]) for records in unfinished})
        offsets = {}
        for topic_partition, count in Counter(map(partition_of, taken)).items():
            partition = TopicPartition(*topic_partition)
            offsets[partition] = self._waiting[partition][count - 1].offset + 1
            del self._waiting[partition][:count]
        return taken, offsets

    def _until(self, last_known: Container[int]) -> list[RawRecord]:
        """Return the oldest records, up to the first one whose `id` is in `last_known`."""
        taken: list[RawRecord] = []
        for record in merge(*self._waiting.values(), key=self._timestamp_of):
            taken.append(record)
            if id(record) in last_known:
                break
        return taken

    def count(self, partition: TopicPartition) -> int:
        """Return how many records of a partition wait."""
        return len(self._waiting[partition])
