"""The records that a task processes next."""

from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from heapq import merge
from itertools import islice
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

    def first(self) -> RawRecord | None:
        """Return the first record of any partition, whether or not it is ready."""
        return next((records[0] for records in self._waiting.values() if records), None)

    def ready(self, is_at_end: Callable[[TopicPartition], bool], count_max: int) -> Sequence[RawRecord]:
        """Return up to `count_max` records that can be processed now, the oldest first.

        A partition can have older records that were not fetched yet. Until they are fetched, the records of
        the other partitions wait (KIP-695). `is_at_end` returns whether all records of a partition were
        fetched.
        """
        if any(not records and not is_at_end(partition) for partition, records in self._waiting.items()):
            return []
        filled = {partition: records for partition, records in self._waiting.items() if records}
        if len(filled) == 1:  # the usual case needs no work for each record
            return next(iter(filled.values()))[:count_max]
        last_known = {id(records[-1]) for partition, records in filled.items() if not is_at_end(partition)}
        ready: list[RawRecord] = []
        for record in islice(merge(*filled.values(), key=self._timestamp_of), count_max):
            ready.append(record)
            if id(record) in last_known:
                break
        return ready

    def remove(self, processed: Sequence[RawRecord]) -> dict[TopicPartition, int]:
        """Remove `processed`, a prefix of the result of `ready`.

        Returns the next offset of each affected partition.
        """
        if processed and len(self._waiting) == 1:
            counts = {partition_of(processed[0]): len(processed)}
        else:
            counts = Counter(map(partition_of, processed))
        offsets = {}
        for name, count in counts.items():
            partition = TopicPartition(*name)
            offsets[partition] = self._waiting[partition][count - 1].offset + 1
            del self._waiting[partition][:count]
        return offsets

    def count(self, partition: TopicPartition) -> int:
        """Return how many records of a partition wait."""
        return len(self._waiting[partition])
