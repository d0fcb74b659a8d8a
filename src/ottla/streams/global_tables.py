"""Keeps the global tables of a process up to date."""

from collections.abc import Mapping
from typing import Any

from ottla.client.consumer import Consumer
from ottla.model.ids import TopicPartition
from ottla.streams.settings import StreamsSettings
from ottla.streams.skipping import record_processor
from ottla.streams.state.task_state import MemoryState
from ottla.streams.task import Task
from ottla.streams.topology import Topology, TopologyError


class GlobalTables:
    """The global tables of a process. It reads all partitions of their topics."""

    def __init__(self, topology: Topology, settings: StreamsSettings) -> None:
        subtopologies = [each for each in topology.subtopologies() if each.is_global]
        self.tasks = [Task(topology, each, 0, 0, {}, MemoryState()) for each in subtopologies]
        self._by_topic = {
            topic: (task, record_processor(task, settings))
            for task in self.tasks
            for topic, _ in task.inputs()
        }
        self.stores: Mapping[str, Any] = {
            name: store for task in self.tasks for name, store in task.stores.items()
        }
        """The stores by name."""

    async def restore(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Read the topics to their current end. Raises TopologyError if one does not exist."""
        view = await consumer.cluster.refresh(self._by_topic)
        missing = sorted(topic for topic in self._by_topic if not view.partitions_of(topic))
        if missing:
            raise TopologyError(f"Topics that do not exist: [{', '.join(missing)}]. Create them first.")
        partitions = [
            TopicPartition(topic, partition)
            for topic in self._by_topic
            for partition in view.partitions_of(topic)
        ]
        consumer.assign(partitions)
        ends = await consumer.end_offsets(partitions)
        while any((consumer.position(partition) or 0) < end for partition, end in ends.items()):
            await self._update(consumer, timeout_ms=20)

    async def run(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Apply changes until cancelled."""
        while self.tasks:
            await self._update(consumer, timeout_ms=None)

    async def _update(self, consumer: Consumer[bytes | None, bytes | None], timeout_ms: int | None) -> None:
        for record in await consumer.poll(timeout_ms=timeout_ms):
            task, process = self._by_topic[record.topic]
            process(record)
            task.offsets[TopicPartition(record.topic, record.partition)] = record.offset + 1
