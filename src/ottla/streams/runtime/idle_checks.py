"""Distinguishes an idle task from a task whose input records are still in flight.

A record is in flight if it is not fetched yet, in an open transaction, or in the input of an upstream task
that lags or whose process was killed. A check follows the path of the records: it looks up the end offsets of
the first topics, waits until the application has committed these offsets, and repeats this downstream.
"""

import asyncio
import logging
from collections.abc import Collection, Iterator, Sequence
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.runtime.background import Background
from ottla.protocol.errors import KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topology.graph import ChoosingSink, Sink, Subtopology, Topology

_FIRST_DELAY_S: Final = 0.05
_DELAY_S_MAX: Final = 1.0
"""Longest back-off between two requests for the committed offsets."""
_log = logging.getLogger("ottla.streams")


class IdleChecks:
    """The idle checks of one process. A task has a check while one of its idle timers is due."""

    def __init__(self, topology: Topology, cluster: Cluster, background: Background) -> None:
        self._topology = topology
        self._cluster = cluster
        self._background = background
        self._subtopologies = [
            subtopology for subtopology in topology.subtopologies() if not subtopology.is_global
        ]
        self._checks: dict[StreamTask, tuple[int, asyncio.Task[None]]] = {}
        """For each task, the wall-clock start time of its check, and the check."""

    @property
    def is_checking(self) -> bool:
        return bool(self._checks)

    @property
    def has_result(self) -> bool:
        return any(check.done() for _, check in self._checks.values())

    def update(self, tasks: Collection[StreamTask], now_ms: int) -> None:
        """Start the checks that are due, and cancel those of tasks that have stopped."""
        for task in [task for task in self._checks if task not in tasks]:
            self._checks.pop(task)[1].cancel()
        for task in tasks:
            if task.idle_timers.next_ms <= now_ms and task not in self._checks:
                self._checks[task] = now_ms, self._background.start(self._check(task))

    def pop_result(self, task: StreamTask) -> int | None:
        """Return the result of a task's idle check, if the check has finished.

        The result is a time: all records written before that time have reached the task.
        """
        if task not in self._checks or not self._checks[task][1].done():
            return None
        began_ms, check = self._checks.pop(task)
        check.result()
        return began_ms

    async def _check(self, task: StreamTask) -> None:
        while True:
            try:
                for earlier in self._writers_of(task.subtopology, {task.subtopology.id}):
                    await self._wait_until_committed(await self._inputs_of(earlier))
                return await self._wait_until_committed(task.inputs())
            except KafkaError as error:
                _log.warning("Task %s can't find out whether it is idle, and tries again: %s", task.id, error)
                await asyncio.sleep(_DELAY_S_MAX)

    def _writers_of(self, reader: Subtopology, visited: set[int]) -> Iterator[Subtopology]:
        """Yield the sub-topologies whose results can reach `reader`, the most upstream first."""
        for writer in self._subtopologies:
            if writer.id not in visited and any(
                isinstance(node, ChoosingSink) or (isinstance(node, Sink) and node.topic in reader.sources)
                for node in writer.nodes
            ):
                visited.add(writer.id)
                yield from self._writers_of(writer, visited)
                yield writer

    async def _inputs_of(self, subtopology: Subtopology) -> list[TopicPartition]:
        topics = [self._topology.topic(topic) for topic in subtopology.topics]
        view = await self._cluster.refresh(topics)
        return [TopicPartition(topic, index) for topic in topics for index in view.partitions_of(topic)]

    async def _wait_until_committed(self, partitions: Sequence[TopicPartition]) -> None:
        """Wait until the application has processed the current records, also those of open transactions."""
        offset_ranges = await find_offset_ranges(self._cluster, partitions)
        delay_s = _FIRST_DELAY_S
        # A partition whose records have all expired may never get a committed offset.
        ends = {
            partition: offset_range.end
            for partition, offset_range in offset_ranges.items()
            if offset_range.start < offset_range.end
        }
        behind = list(ends)
        while behind:
            committed = await self._cluster.call(fetch_offsets(self._topology.application_id, behind))
            behind = [
                partition
                for partition in behind
                if partition not in committed or committed[partition].offset < ends[partition]
            ]
            if behind:
                await asyncio.sleep(delay_s)
                delay_s = min(2 * delay_s, _DELAY_S_MAX)
