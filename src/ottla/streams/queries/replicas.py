"""The table partitions that a process can query locally."""

from collections.abc import Container, Mapping
from typing import Any, NamedTuple

from ottla.client.producing.deliveries import RecordMetadata
from ottla.protocol.ids import TopicPartition
from ottla.streams.queries.positions import Position
from ottla.streams.tasks.task import StreamTask


class Replica(NamedTuple):
    """A store that queries can read, belonging to either an active task or a standby replica."""

    store: Any
    partition: int | None
    """The store's partition, or None for a global table, which holds all partitions."""
    offsets: Mapping[TopicPartition, int]
    """The next offset to process in each partition, where known."""

    @classmethod
    def of_task(cls, task: StreamTask, store: str) -> "Replica":
        return cls(task.stores[store], None if task.subtopology.is_global else task.partition, task.offsets)

    def has_partition(self, partition: int | None) -> bool:
        return self.partition in (None, partition)

    def has_processed(self, record: RecordMetadata) -> bool:
        return self.offsets.get(TopicPartition(record.topic, record.partition), 0) > record.offset

    def position(self, topics: Container[str]) -> Position:
        """Return the position in the table's own `topics`, ignoring any others that its task reads."""
        return [
            RecordMetadata(topic, partition, offset - 1)
            for (topic, partition), offset in self.offsets.items()
            if topic in topics and offset > 0
        ]
