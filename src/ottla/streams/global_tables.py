"""Keeps the global tables of a process up to date."""

from typing import Any

from ottla.client.consumer import Consumer
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import TaskId
from ottla.streams.skipping import Skipper
from ottla.streams.task import Task
from ottla.streams.task_manager import StateFactory
from ottla.streams.topology import Subtopology, Topology, TopologyError


class GlobalTables:
    """The global tables of a process. It reads all partitions of their topics."""

    def __init__(
        self, topology: Topology, skipper: Skipper | None, create_state: StateFactory, worker: int
    ) -> None:
        """`worker` distinguishes processes with the same state directory. Each has its own copy."""
        self._topology, self._skipper = topology, skipper
        self._create_state, self._worker = create_state, worker
        self.tasks: list[Task] = []
        self.stores: dict[str, Any] = {}
        """The stores by name, after `restore`."""
        self._by_topic: dict[str, Task] = {}

    async def restore(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Read the topics to their current end. Raises TopologyError if one does not exist."""
        by_topic = {each.topics[0]: each for each in self._topology.subtopologies() if each.is_global}
        view = await consumer.cluster.refresh(by_topic)
        missing = sorted(topic for topic in by_topic if not view.partitions_of(topic))
        if missing:
            raise TopologyError(f"Topics that do not exist: [{', '.join(missing)}]. Create them first.")
        partitions = [
            TopicPartition(topic, index) for topic in by_topic for index in view.partitions_of(topic)
        ]
        consumer.assign(partitions)
        for topic, subtopology in by_topic.items():
            task = self._by_topic[topic] = self._open(subtopology, view.topic_id(topic).hex())
            for partition in task.offsets.keys() & partitions:
                consumer.seek(partition, task.offsets[partition])
        ends = await consumer.end_offsets(partitions)
        while any((consumer.position(partition) or 0) < end for partition, end in ends.items()):
            await self._update(consumer, timeout_ms=20)
        self.stores |= {name: store for task in self.tasks for name, store in task.stores.items()}

    async def run(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Apply changes until cancelled."""
        while self.tasks:
            await self._update(consumer, timeout_ms=None)

    def close(self) -> None:
        self.stores.clear()
        while self.tasks:
            self.tasks.pop().state.close()

    def _open(self, subtopology: Subtopology, topic_id: str) -> Task:
        """Add the task of one table. Its stored state is deleted if the id of the topic has changed."""
        state = self._create_state(TaskId(subtopology.id, self._worker), subtopology)
        if state.changelog_ids != topic_id:
            state.clear(topic_id)
        task = Task(
            self._topology,
            subtopology,
            partition=0,
            now_ms=0,
            global_stores={},
            state=state,
            skipper=self._skipper,
        )
        task.offsets.update(state.offsets)
        self.tasks.append(task)
        return task

    async def _update(self, consumer: Consumer[bytes | None, bytes | None], timeout_ms: int | None) -> None:
        for record in await consumer.poll(timeout_ms=timeout_ms):
            task = self._by_topic[record.topic]
            task.process((record,), now_ms=0)  # global tables have no timers and write no records
            task.offsets[TopicPartition(record.topic, record.partition)] = record.offset + 1
        for task in self.tasks:
            if task.offsets != task.state.offsets:
                task.state.commit(task.offsets)
