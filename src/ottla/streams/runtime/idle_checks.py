"""Distinguishes an idle task from a task whose input records are still in flight.

A record is in flight if it hasn't been fetched yet, is part of an open transaction, or is still waiting in an
upstream task's input. The upstream task may be lagging, or its process may have been killed. A check follows
the records' path: it looks up the end offsets of the first topics, waits until the application has committed
those offsets, and then repeats this downstream.
"""

import asyncio
from collections.abc import Collection, Iterator
from functools import partial
from typing import NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.background import Background
from ottla.streams.processors.idling import CaughtUp
from ottla.streams.runtime.upstream import Upstream, retry_check
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.graph import ChoosingSink, Sink, Subtopology, Topology
from ottla.streams.topology.ordering import ordered_writers, topics_before


class _Check(NamedTuple):
    began_ms: int
    """The wall-clock time at which the check started."""
    upstream: Upstream
    work: asyncio.Task[None]


class IdleChecks:
    """Runs a process's idle checks, one for each task that has an idle timer due."""

    def __init__(self, topology: Topology, cluster: Cluster, background: Background) -> None:
        self._topology = topology
        self._cluster = cluster
        self._background = background
        self._subtopologies = [
            subtopology for subtopology in topology.subtopologies() if not subtopology.is_global
        ]
        self._topics = {reader.id: topics_before(topology, reader) for reader in self._subtopologies}
        self._checks: dict[StreamTask, _Check] = {}

    def has_check_since(self, wall_ms: int) -> bool:
        return any(check.began_ms >= wall_ms for check in self._checks.values())

    @property
    def has_result(self) -> bool:
        return any(check.work.done() for check in self._checks.values())

    def update(self, tasks: Collection[StreamTask], now_ms: int) -> None:
        """Start the checks that are due, and cancel the checks for tasks that have stopped."""
        for task in [task for task in self._checks if task not in tasks]:
            self._checks.pop(task).work.cancel()

        for task in tasks:
            if task.clock.idle_timers.next_ms <= now_ms and task not in self._checks:
                upstream = Upstream(self._topology, self._cluster, self._topics[task.subtopology.id])
                work = retry_check(partial(self._check, upstream, task))
                self._checks[task] = _Check(now_ms, upstream, self._background.start(work))

    def pop_result(self, task: StreamTask) -> CaughtUp | None:
        """Return the result of a task's idle check, if the check has finished."""
        if task not in self._checks or not self._checks[task].work.done():
            return None
        check = self._checks.pop(task)
        check.work.result()
        return CaughtUp(check.began_ms, check.upstream.held_ms)

    async def _check(self, upstream: Upstream, task: StreamTask) -> None:
        writers = self._writers_of(task.subtopology, {task.subtopology.id})
        await upstream.wait_for([writer for writer in writers if not self._may_wait_for(writer, task)])
        await upstream.wait_until_committed(task.inputs())

    def _may_wait_for(self, writer: Subtopology, task: StreamTask) -> bool:
        """Return whether `writer` is part of a cycle, and so may be waiting for `task`'s own results."""
        return bool(
            task.clock.idle_timers.holders
            and ordered_writers(self._topology, writer)
            and writer not in ordered_writers(self._topology, task.subtopology)
            and task.subtopology in self._writers_of(writer, set())
        )

    def _writers_of(self, reader: Subtopology, visited: set[int]) -> Iterator[Subtopology]:
        """Yield the sub-topologies whose results can reach `reader`, furthest upstream first."""
        for writer in self._subtopologies:
            if writer.id not in visited and any(
                isinstance(node, ChoosingSink) or (isinstance(node, Sink) and node.topic in reader.sources)
                for node in writer.nodes
            ):
                visited.add(writer.id)
                yield from self._writers_of(writer, visited)
                yield writer
