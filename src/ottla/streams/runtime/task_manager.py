"""Starts and stops the tasks that the coordinator assigns to this process."""

import logging
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Any

from ottla.client.consumer import Consumer
from ottla.client.consuming.assigned_partitions import seek_in_topic
from ottla.client.core.failure_policy import OUTAGE_BACKOFF
from ottla.client.serdes.serde import RegistryError
from ottla.protocol.ids import TopicPartition
from ottla.streams.group.tasks import NO_TASKS, ChangelogProgress, TaskId, Tasks
from ottla.streams.runtime.restoring import Restorer, StateCopy
from ottla.streams.runtime.skipping import Skipper
from ottla.streams.settings import StreamsSettings
from ottla.streams.state.backends.disk import DiskState
from ottla.streams.state.backends.rocksdb import RocksState
from ottla.streams.state.backends.task_state import MemoryState, TaskState
from ottla.streams.tasks.call_memo import CompletedCalls
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.start_offsets import TaskStart
from ottla.streams.topology.graph import Subtopology, Topology
from ottla.streams.topology.stored_formats import (
    committed_formats,
    disk_formats,
    new_generations,
    retention_times,
)
from ottla.streams.topology.work import Position

_log = logging.getLogger("ottla.streams")

StateFactory = Callable[[TaskId, Subtopology], TaskState]
"""A function that opens a task's state."""


def open_state(settings: StreamsSettings, topology: Topology, directory: Path | None) -> StateFactory:
    """Return a function that opens task state under `directory`, or in memory if that is None."""

    def open_(id_: TaskId, subtopology: Subtopology) -> TaskState:
        if directory is None or not subtopology.stores:
            return MemoryState()
        database = RocksState if settings.state_store == "rocksdb" else DiskState
        return database(directory / str(id_), disk_formats(topology, subtopology))

    return open_


class TaskManager:
    """Owns this process's tasks and their state. `consumer` reads the tasks' inputs."""

    def __init__(
        self,
        topology: Topology,
        skipper: Skipper | None,
        create_state: StateFactory,
        consumer: Consumer[bytes | None, bytes | None],
        restorer: Restorer,
        global_stores: Mapping[str, Any],
        now_ms: Callable[[], int],
        successes: Mapping[Position, CompletedCalls],
    ) -> None:
        self._topology = topology
        self._skipper = skipper
        self._create_state = create_state
        self._consumer = consumer
        self._restorer = restorer
        self._global_stores = global_stores
        self._now_ms = now_ms
        self._successes = successes
        self._subtopologies = {subtopology.id: subtopology for subtopology in topology.subtopologies()}
        self.tasks: dict[TaskId, StreamTask] = {}
        """The tasks that are currently processing records."""
        self._states: dict[TaskId, TaskState] = {}
        """The state that belongs to each running task."""
        self.assigned = NO_TASKS
        self._start_at_ms = 0
        """After a schema registry outage, the time before which no task may start."""

    @property
    def is_restoring(self) -> bool:
        """Whether an assigned task can't process records yet."""
        return self.assigned.active != self.tasks.keys()

    @property
    def waits_for_registry(self) -> bool:
        return self._start_at_ms > 0

    @property
    def absent_inputs(self) -> list[TopicPartition]:
        """The input partitions that do not exist, because their topic has fewer partitions than tasks."""
        return [partition for task in self.tasks.values() for partition in task.absent_inputs()]

    def progress(self) -> dict[TaskId, ChangelogProgress]:
        """Return the changelog progress for both running tasks and state copies.

        Other threads may call this.
        """
        running = {
            id_: ChangelogProgress(None, sum(dict(state.offsets).values()))
            for id_, state in dict(self._states).items()
            if self._subtopologies[id_.subtopology].stores
        }
        return {**self._restorer.progress, **running}

    def assign(self, assigned: Tasks) -> None:
        """Stop the tasks that are no longer assigned, and start restoring the new ones."""
        self.assigned = assigned
        for id_ in self.tasks.keys() - assigned.active:
            self._stop(id_)
        for id_ in self._restorer.copies.keys() - assigned.active - assigned.copied:
            self._restorer.remove(id_).state.close()

        for id_ in sorted((assigned.active | assigned.copied) - self.tasks.keys()):
            copy = self._restorer.copies.get(id_) or self._create_copy(
                id_, self._create_state(id_, self._subtopologies[id_.subtopology])
            )
            self._restorer.add(copy, becomes_active=id_ in assigned.active)

        self._read_inputs()

    def start_restored(self) -> bool:
        """Start the tasks whose state has been restored, and return whether there were any."""
        if self._now_ms() < self._start_at_ms:
            return False

        self._start_at_ms = 0
        restored = self._restorer.pop_restored()
        for copy in restored:
            assert copy.start is not None, "a restored copy has its start offsets"
            try:  # creating the task decodes the first stored values
                self.tasks[copy.id] = self._create_task(copy, copy.start)
            except RegistryError as error:
                if not error.is_temporary:
                    raise
                _log.warning("Task %s is waiting for the schema registry. %s", copy.id, error)
                self._start_at_ms = self._now_ms() + OUTAGE_BACKOFF.max_ms
                del self._states[copy.id]
                self._restorer.add(copy, becomes_active=True)
                continue

            _log.info("Task %s processes %s", copy.id, ", ".join(map(str, copy.inputs)))
            self._read_inputs()
            for partition, offset in copy.start.offsets.items():
                seek_in_topic(self._consumer, partition, offset, copy.start.offset_ranges[partition].topic_id)

        return bool(restored)

    def restart(self, only: Collection[StreamTask] | None = None) -> None:
        """Discard uncommitted changes in all or some tasks. The next `assign` restores those tasks.

        Until then, the tasks stay inactive, because another producer with the same transactional id can still
        commit until this process fences it by creating a new producer.
        """
        active, standby, warmup = self.assigned
        ids = active if only is None else {id_ for id_, task in self.tasks.items() if task in only}
        for id_ in sorted(ids & self.tasks.keys()):
            del self.tasks[id_]
            self._states.pop(id_).close()
        self.assign(Tasks(active - ids, standby | ids, warmup))

    def close(self) -> None:
        """Stop all tasks, discarding any uncommitted changes."""
        self.tasks.clear()
        for state in self._states.values():
            state.close()
        for copy in self._restorer.copies.values():
            copy.state.close()

    def _stop(self, id_: TaskId) -> None:
        """Stop a task between transactions.

        Its state may still be needed for a standby or warm-up task.
        """
        is_committed = not self.tasks.pop(id_).pipeline.is_halted
        state = self._states.pop(id_)
        if id_ in self.assigned.copied and is_committed:
            self._restorer.add(self._create_copy(id_, state), becomes_active=False)
        else:
            state.close()

    def _create_copy(self, id_: TaskId, state: TaskState) -> StateCopy:
        return StateCopy(self._topology, self._subtopologies[id_.subtopology], id_, state)

    def _create_task(self, copy: StateCopy, start: TaskStart) -> StreamTask:
        subtopology = self._subtopologies[copy.id.subtopology]
        state = copy.state
        self._states[copy.id] = state

        metadata = start.metadata.with_formats(committed_formats(self._topology, subtopology))
        times = retention_times(self._topology, subtopology.stores)
        times |= new_generations(self._topology, start.metadata, self._now_ms())
        metadata = metadata._replace(times={**metadata.times, **times})

        task = StreamTask(
            self._topology,
            subtopology,
            partition=copy.id.partition,
            now_ms=self._now_ms(),
            global_stores=self._global_stores,
            state=state,
            skipper=self._skipper,
            metadata=metadata,
            successes=self._successes,
        )

        task.offsets.update(start.offsets)
        task.lanes = {
            partition: Lanes(start.lanes[partition], start.writers.get(partition.topic, 0))
            for partition in task.lanes
            if partition in start.lanes
        }
        task.must_commit = start.must_commit or metadata.held_ms != task.offset_metadata().held_ms
        return task

    def _read_inputs(self) -> None:
        self._consumer.assign([partition for task in self.tasks.values() for partition in task.inputs()])
