"""Keeps a process's global tables up to date."""

import logging
from collections.abc import Mapping
from functools import partial
from typing import Any, Final

from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import seek_in_topic
from ottla.client.core.cluster_view import ClusterView
from ottla.client.runtime.ports import wall_ms
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import TaskId
from ottla.streams.runtime.retries import RegistryWait, retry_during_outages
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.runtime.task_manager import StateFactory
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.missed_tombstones import may_miss_tombstones
from ottla.streams.topics.offset_ranges import (
    POSITION_LOST,
    OffsetRange,
    changelog_ids,
    find_offset_ranges,
    warn_if_incomplete,
)
from ottla.streams.topology.graph import Subtopology, Topology, TopologyError

_POLL_MS: Final = 1_000
_STALE: Final = "Reloading the global table for %s, because its topic was deleted, truncated or restored."
_log = logging.getLogger("ottla.streams")


class GlobalTables:
    """A process's global tables, each of which is loaded from every partition of its topic."""

    def __init__(
        self, topology: Topology, skipper: Skipper | None, create_state: StateFactory, worker: int
    ) -> None:
        """`worker` distinguishes processes that share a state directory.

        Each process has its own copy of the global tables.
        """
        self._topology = topology
        self._skipper = skipper
        self._create_state = create_state
        self._worker = worker
        self.tasks: list[StreamTask] = []
        self.stores: dict[str, Any] = {}
        """The stores by name. Empty until `restore` has run."""
        self._by_topic: dict[str, StreamTask] = {}
        self._topic_ids: dict[str, bytes] = {}
        """The ids of the topics that the tables were read from, by name."""
        self._offset_ranges: Mapping[TopicPartition, OffsetRange] = {}
        """Each partition's offset range as of the last `_seek`."""
        self.registry = RegistryWait()
        """While a table is waiting for the schema registry, joins must wait too, or they would miss rows."""

    async def restore(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Read the topics to their current end. Raises TopologyError if a topic doesn't exist."""
        by_topic = {
            subtopology.topics[0]: subtopology
            for subtopology in self._topology.subtopologies()
            if subtopology.is_global
        }
        view = await cluster_of(consumer).refresh(by_topic)
        missing = sorted(topic for topic in by_topic if not view.partitions_of(topic))
        if missing:
            raise TopologyError(f"Topics that do not exist: [{', '.join(missing)}]. Create them first.")

        for topic, subtopology in by_topic.items():
            self._by_topic[topic] = await self._open(subtopology, changelog_ids(view, [view.topic_id(topic)]))
            self._topic_ids[topic] = view.topic_id(topic)

        await retry_during_outages(partial(self._seek, consumer))
        while any(
            (consumer.position(partition) or 0) < offset_range.end
            for partition, offset_range in self._offset_ranges.items()
        ):
            await self._update(consumer, timeout_ms=20)

        self.stores |= {name: store for task in self.tasks for name, store in task.stores.items()}

    @property
    def topics(self) -> list[str]:
        return list(self._by_topic)

    async def run(self, consumer: Consumer[bytes | None, bytes | None], view: ClusterView) -> None:
        """Apply updates until cancelled, picking up new partitions as they appear in `view`."""
        while self.tasks:
            await self._update(consumer, timeout_ms=_POLL_MS)
            if sum(len(view.partitions_of(topic)) for topic in self._by_topic) > len(self._offset_ranges):
                await retry_during_outages(partial(self._seek, consumer))

    def close(self) -> None:
        self.stores.clear()
        while self.tasks:
            self.tasks.pop().state.close()

    async def _open(self, subtopology: Subtopology, ids: str) -> StreamTask:
        """Create the task for one table, discarding stored state whose changelog `ids` don't match."""
        state = self._create_state(TaskId(subtopology.id, self._worker), subtopology)
        if state.changelog_ids != ids:
            if any(state.offsets.values()):
                _log.warning(_STALE, subtopology.topics[0])
            state.clear(ids)

        create_task = partial(
            StreamTask,
            self._topology,
            subtopology,
            partition=0,
            now_ms=0,
            global_stores={},
            state=state,
            skipper=self._skipper,
        )
        try:  # creating the task decodes the first stored values
            task = await self.registry.retry_until_available(
                create_task, f"The global table for {subtopology.topics[0]}"
            )
        except BaseException:
            state.close()
            raise

        task.offsets.update(state.offsets)
        self.tasks.append(task)
        return task

    async def _seek(self, consumer: Consumer[bytes | None, bytes | None]) -> None:
        """Seek the consumer to the offsets that the tables have reached."""
        consumer.assign([])
        partitions = await self._wait_for_partitions(cluster_of(consumer))
        self._offset_ranges = await find_offset_ranges(cluster_of(consumer), partitions, read_committed=True)

        for partition, (topic_id, _, end) in self._offset_ranges.items():
            task = self._by_topic[partition.topic]
            if topic_id != self._topic_ids[partition.topic] or task.offsets.get(partition, 0) > end:
                _log.warning(_STALE, partition.topic)
                self._topic_ids[partition.topic] = topic_id
                _delete_all_keys(task)

        if not self.stores:  # later, joins would use the table while it is being reloaded
            self._clear_outdated()

        consumer.assign(partitions)
        for partition, (topic_id, start, _) in self._offset_ranges.items():
            offsets = self._by_topic[partition.topic].offsets
            warn_if_incomplete(partition, offsets.get(partition, 0), start)
            offsets[partition] = max(offsets.get(partition, 0), start)
            seek_in_topic(consumer, partition, offsets[partition], topic_id)

    def _clear_outdated(self) -> None:
        """Empty the tables that may have missed tombstones, unless their topics no longer have all rows."""
        for topic, task in self._by_topic.items():
            ranges = {key: found for key, found in self._offset_ranges.items() if key.topic == topic}
            is_behind = any(task.offsets.get(partition, 0) < found.end for partition, found in ranges.items())
            is_complete = all(found.start == 0 for found in ranges.values())
            if is_behind and is_complete and may_miss_tombstones(task.state):
                _log.info("Reloading the global table for %s, because it is more than a day old.", topic)
                _delete_all_keys(task)

    async def _wait_for_partitions(self, cluster: Cluster) -> list[TopicPartition]:
        """Wait until all topics exist, and return their partitions.

        A deleted topic may not have been recreated yet.
        """
        failures = 0
        while True:
            view = await cluster.refresh(self._by_topic)
            if all(map(view.partitions_of, self._by_topic)):
                return [
                    TopicPartition(name, index)
                    for name in self._by_topic
                    for index in view.partitions_of(name)
                ]
            failures += 1
            await cluster.back_off(failures)

    async def _update(self, consumer: Consumer[bytes | None, bytes | None], timeout_ms: int) -> None:
        try:
            records = await consumer.poll(timeout_ms=timeout_ms)
        except POSITION_LOST:
            await retry_during_outages(partial(self._seek, consumer))
            return

        for record in records:
            task = self._by_topic[record.topic]
            process = partial(task.process, (record,), now_ms=0)  # this task has no timers or outputs
            await self.registry.retry_until_available(process, f"The global table for {record.topic}")
            task.offsets[TopicPartition(record.topic, record.partition)] = record.offset + 1

        for task in self.tasks:
            if task.offsets != task.state.offsets:
                task.state.commit(task.offsets)
                task.state.mark_current(wall_ms())


def _delete_all_keys(task: StreamTask) -> None:
    """Empty the store in place, because running tasks and views refer to it."""
    for name in task.stores:
        storage = task.state.storage(name)
        for key, _ in storage.range():
            storage.delete(key)
    task.offsets.update(dict.fromkeys(task.offsets, 0))
