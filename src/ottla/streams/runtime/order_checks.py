"""Checks that no older record is on its way to an ordered topic, so that a task can continue.

A task merges its writers' records by timestamp (see `lanes.py`). An empty lane is ambiguous: its writer may
have nothing to send, or may just be behind. A check tells these apart in three steps:

1. Note the known end offsets of the task's inputs. The check *covers* the records before those offsets.
2. Wait until each upstream sub-topology has committed all of its current input.
3. Look up the end offsets of the task's ordered partitions.

If the input arrives in timestamp order, any record that is older than a covered record entered the
application before step 1. Step 2 waits for that older record to be processed upstream, so its result lies
before the offsets from step 3.

Invariants:

- A record passes an empty lane only if it is covered, and the lane has been read up to the step 3 offset.
- A step with `idle` can hold back a result even after committing its input. The step's task commits the time
  when that result is due, and a check doesn't cover any records from that time on. Step 2 lasts until the
  check covers the oldest waiting record.

For example, writer A has sent a record stamped 10:05, while B is still retrying one stamped 10:01. Step 2
waits for B, step 3 includes B's result, and the task processes 10:01 first.

Running step 3 before or alongside step 2 would miss B's result, whose window could then close without it. A
timeout has the same flaw, because it can't distinguish an idle writer from one that is lagging, retrying or
restarting.
"""

import asyncio
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Final

from ottla.client.connecting.cluster import Cluster
from ottla.client.runtime.background import Background
from ottla.protocol.ids import TopicPartition
from ottla.streams.runtime.task_feeder import TaskFeeder
from ottla.streams.runtime.upstream import Upstream, retry_check
from ottla.streams.topics.offset_ranges import find_offset_ranges
from ottla.streams.topics.partition_counts import count_tasks
from ottla.streams.topology.graph import Topology
from ottla.streams.topology.ordering import ordered_topics, ordered_writers, topics_before

_UNPROCESSED: Final = (
    "The steps after a repartition are waiting until offset {offset} of {partition} is processed, because "
    "it may be older than their records."
)
_HELD_BACK: Final = (
    "The steps after a repartition are waiting for an older result. The task for {partition} is holding it "
    "back until new records or `idle` advance its stream time."
)


class OrderChecks:
    """Runs a process's order checks. A sub-topology's tasks share one check at a time."""

    def __init__(
        self,
        topology: Topology,
        cluster: Cluster,
        background: Background,
        known_end: Callable[[TopicPartition], int],
    ) -> None:
        """`known_end` returns an input's end offset as of the last fetch."""
        self._topology = topology
        self._cluster = cluster
        self._background = background
        self._known_end = known_end
        self._now_s = asyncio.get_running_loop().time
        self._writers = ordered_topics(topology)
        self._earlier = {reader.id: ordered_writers(topology, reader) for reader in topology.subtopologies()}
        self._topics = {reader.id: topics_before(topology, reader) for reader in topology.subtopologies()}
        self._checks: dict[int, tuple[Upstream, asyncio.Task[None]]] = {}
        """The running checks, by sub-topology id."""

    def update(self, feeders: Collection[TaskFeeder]) -> None:
        """Start the checks that tasks are waiting for, and cancel any that are no longer needed."""
        needing = defaultdict[int, list[TaskFeeder]](list)
        for feeder in feeders:
            if feeder.waiting.needs_check:
                needing[feeder.task.subtopology.id].append(feeder)

        for id_, (_, check) in list(self._checks.items()):
            if check.done() or id_ not in needing:
                self._checks.pop(id_)[1].cancel()

        for id_ in needing.keys() - self._checks.keys():
            oldest_ms = min(feeder.waiting.uncovered_ms or 0 for feeder in needing[id_])
            upstream = Upstream(self._topology, self._cluster, self._topics[id_], oldest_ms)
            # Capture the end offsets before the check starts, because the check proves nothing about records
            # that arrive later.
            ends = {
                partition: self._known_end(partition)
                for feeder in needing[id_]
                for partition in feeder.waiting.lanes
            }
            work = retry_check(partial(self._check, upstream, needing[id_], ends))
            self._checks[id_] = upstream, self._background.start(work)

    async def _check(
        self, upstream: Upstream, feeders: Sequence[TaskFeeder], covered: dict[TopicPartition, int]
    ) -> None:
        await upstream.wait_for(self._earlier[feeders[0].task.subtopology.id])

        ordered = [partition for partition in covered if partition.topic in self._writers]
        # Look up the offsets only after the wait, so that they include everything that the writers sent in
        # the meantime.
        ranges = await find_offset_ranges(self._cluster, ordered)

        for feeder in feeders:
            inputs = feeder.waiting.lanes
            for partition in inputs.keys() & ranges.keys():
                writers = count_tasks(self._cluster.view, self._topology, self._writers[partition.topic])
                inputs[partition].expect(writers, ranges[partition].end)
            feeder.waiting.cover({partition: covered[partition] for partition in inputs}, upstream.held_ms)

    def obstacle(self, stall_timeout_ms: int) -> str:
        """Describe the record that has blocked a check for `stall_timeout_ms`, or return "".

        Safe to call from any thread.
        """
        for upstream, _ in self._checks.copy().values():
            standstill = upstream.standstill
            if standstill and self._now_s() - standstill.since_s >= stall_timeout_ms / 1000:
                reason = _HELD_BACK if standstill.offset is None else _UNPROCESSED
                return reason.format(offset=standstill.offset, partition=standstill.partition)
        return ""
