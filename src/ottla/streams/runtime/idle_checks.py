"""Finds out up to which time a task has processed all of its records, for `idle` and wall-clock timers.

A record is in flight if it hasn't been fetched yet, is part of an open transaction, or is still waiting in an
upstream task's input. The upstream task may be lagging, or its process may have been killed. A check follows
the records' path: it looks up the end offsets of the first topics, waits until the application has committed
those offsets, and then repeats this downstream.

A sub-topology's tasks share all requests to the brokers, in one *round* at a time. The round ends with a
lookup of their inputs' end offsets. Each task then only has to wait for its own commits.
"""

import asyncio
import logging
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Final, NamedTuple

from ottla.client.connecting.cluster import Cluster
from ottla.client.core.consumer.settings import LATEST
from ottla.client.runtime.background import Background
from ottla.protocol.ids import TopicPartition
from ottla.streams.processors.idling import CaughtUp
from ottla.streams.runtime.upstream import Upstream, retry_check
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topics.offset_ranges import wait_for_offsets
from ottla.streams.topology.graph import ChoosingSink, Sink, Subtopology, Topology
from ottla.streams.topology.ordering import ordered_writers, topics_before

_ROUND_INTERVAL_S: Final = 0.1
"""The minimum time between two rounds, so that tasks whose timers are due at different times share them."""
_UPDATE_GAP_S_MAX: Final = 1.0
"""How much of the time between two updates counts toward a stall. A longer gap means that this process was
paused or blocked, so it couldn't have seen any movement."""
_WAITING: Final = (
    "The timers of task {task} have waited {seconds} s for {awaited} to be processed, so {effect}."
)
_log = logging.getLogger("ottla.streams")

Offsets = Mapping[TopicPartition, int]


class _Round(NamedTuple):
    began_s: float
    upstream: Upstream
    work: asyncio.Task[None]


@dataclass(slots=True)
class _Check:
    """One task's check. Times are monotonic seconds."""

    began_s: float
    ends: Offsets
    """The offsets that the task must commit. Until the round has ended, these are from the last fetch."""
    result: CaughtUp | None = None
    """Set by the round. It is valid once the task has committed `ends`."""
    positions: object = None
    """The positions of everything that the check awaits, as of the last update."""
    still_s: float = 0
    """For how long `positions` hasn't changed."""


class IdleChecks:
    """Runs a process's checks, one for each task that has an idle timer or a wall-clock timer due."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        background: Background,
        *,
        known_end: Callable[[TopicPartition], int],
        stall_timeout_ms: int,
    ) -> None:
        """`known_end` returns an input's end offset as of the last fetch."""
        self._topology = topology
        self._cluster = cluster
        self._background = background
        self._known_end = known_end
        self._stall_timeout_s = stall_timeout_ms / 1000
        self._now_s = asyncio.get_running_loop().time
        self._updated_s = self._now_s()
        self._updated_ms = 0
        """The wall-clock time of the last update."""
        self._subtopologies = [
            subtopology for subtopology in topology.subtopologies() if not subtopology.is_global
        ]
        self._topics = {reader.id: topics_before(topology, reader) for reader in self._subtopologies}

        self._checks: dict[StreamTask, _Check] = {}
        self._rounds: dict[int, _Round] = {}
        """The latest round, by sub-topology id."""
        self._committed: dict[StreamTask, Offsets] = {}
        self.can_move = True
        """False while the process is disconnected, rebalancing or restoring, which isn't a stall."""

    def set_tasks(self, tasks: Collection[StreamTask]) -> None:
        """Replace the running tasks. A new task starts at its committed offsets."""
        self._committed = {task: self._committed.get(task) or dict(task.offsets) for task in tasks}

    def after_commit(self, tasks: Collection[StreamTask]) -> None:
        """Note the committed offsets. Until its commit, a record may still be in the record cache."""
        self._committed |= {task: dict(task.offsets) for task in tasks}

    def has_check_within(self, duration_s: float) -> bool:
        """Return whether a running check began at most this long ago."""
        return any(self._now_s() - check.began_s <= duration_s for check in self._checks.values())

    @property
    def has_result(self) -> bool:
        return any(
            self._is_finished(task) or (task.clock.wall_timers.is_waiting and self.is_stalled(task))
            for task in self._checks
        )

    def update(self, tasks: Collection[StreamTask], now_ms: int) -> None:
        """Start the checks that are due, and cancel the checks for tasks that have stopped."""
        now_s = self._now_s()
        elapsed_s = min(now_s - self._updated_s, _UPDATE_GAP_S_MAX) if self.can_move else 0
        self._updated_s = now_s

        before = self._checks
        self._checks = {}
        if now_ms < self._updated_ms:  # the clock was set back, so the running checks began in the future
            before.clear()
            for round_ in self._rounds.values():
                round_.work.cancel()
        self._updated_ms = now_ms

        for task in tasks:
            task.clock.move_to(now_ms)
            if task in before:
                self._checks[task] = before[task]
                self._watch(task, elapsed_s)
            elif task.clock.next_due_ms <= now_ms:
                self._checks[task] = _Check(now_s, {name: self._known_end(name) for name in task.inputs()})

        waiting = {task.subtopology.id: task for task, check in self._checks.items() if check.result is None}
        for id_ in self._rounds.keys() - waiting.keys():
            self._rounds[id_].work.cancel()
        for id_, task in waiting.items():
            last = self._rounds.get(id_)
            if last is None or (last.work.done() and now_s - last.began_s >= _ROUND_INTERVAL_S):
                upstream = Upstream(self._topology, self._cluster, self._topics[id_])
                work = retry_check(partial(self._run_round, upstream, task, now_ms))
                self._rounds[id_] = _Round(now_s, upstream, self._background.start(work))

    def _watch(self, task: StreamTask, elapsed_s: float) -> None:
        """Measure for how long nothing has moved. Records beyond the check's end offsets don't count."""
        check = self._checks[task]
        positions = (
            self._rounds[task.subtopology.id].upstream.moves if check.result is None else None,
            [min(task.offsets[partition], end) for partition, end in check.ends.items()],
        )
        was_stalled = self.is_stalled(task)
        check.still_s = check.still_s + elapsed_s if positions == check.positions else 0
        check.positions = positions

        if task.clock.wall_timers and self.is_stalled(task) and not was_stalled:
            _log.warning("%s", self._describe_wait(task, check))

    def is_stalled(self, task: StreamTask) -> bool:
        """Return whether nothing that a task's check awaits has moved for `stall_timeout_ms`."""
        return task in self._checks and self._checks[task].still_s >= self._stall_timeout_s

    def pop_result(self, task: StreamTask) -> CaughtUp | None:
        """Return the result of a task's check, if the check has finished."""
        return self._checks.pop(task).result if task in self._checks and self._is_finished(task) else None

    def _is_finished(self, task: StreamTask) -> bool:
        check = self._checks[task]
        return check.result is not None and self._first_uncommitted(task, check) is None

    def _first_uncommitted(self, task: StreamTask, check: _Check) -> TopicPartition | None:
        committed = self._committed.get(task, {})
        return next((name for name, end in check.ends.items() if committed.get(name, end) < end), None)

    def obstacle(self) -> str:
        """Describe a wall-clock timer that has waited for `stall_timeout_ms`, or return "".

        Safe to call from any thread.
        """
        for task, check in self._checks.copy().items():
            if task.clock.wall_timers and self._now_s() - check.began_s >= self._stall_timeout_s:
                return self._describe_wait(task, check)
        return ""

    def _describe_wait(self, task: StreamTask, check: _Check) -> str:
        standstill = self._rounds[task.subtopology.id].upstream.standstill
        awaited = self._first_uncommitted(task, check)
        if check.result is None and standstill is not None:
            awaited = standstill.partition

        is_stalled = check.still_s >= self._stall_timeout_s
        return _WAITING.format(
            task=task.id,
            seconds=round(self._now_s() - check.began_s),
            awaited=awaited or "its input",
            effect="they now use the wall clock" if is_stalled else "their time stands still",
        )

    async def _run_round(self, upstream: Upstream, first: StreamTask, began_ms: int) -> None:
        """Run a round for `first`, and for the other tasks that are waiting when its upstream part ends."""
        reader = first.subtopology
        writers = self._writers_of(reader, {reader.id})
        await upstream.wait_for([writer for writer in writers if not self._may_wait_for(writer, first)])

        checks = [
            check
            for task, check in self._checks.items()
            if task.subtopology.id == reader.id and check.result is None
        ]
        inputs = [partition for check in checks for partition in check.ends]
        ends = await wait_for_offsets(self._cluster, dict.fromkeys(inputs, LATEST))
        for check in checks:
            check.ends = {partition: ends[partition] for partition in check.ends}
            check.result = CaughtUp(began_ms, upstream.held_ms)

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
