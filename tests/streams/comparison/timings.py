"""Runs a topology with several timings and no broker. Tasks receive their records as they do in
production."""

import asyncio
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from random import Random
from typing import Any, Literal, NamedTuple

from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.sim.loop import SimLoop
from ottla.sim.streams.rounds import split_into_rounds
from ottla.streams import App, TopologyTestDriver
from ottla.streams.processors import stateless
from ottla.streams.runtime.task_feeder import TaskFeeder
from ottla.streams.tasks.pipeline import Pipeline
from ottla.streams.topology.graph import Node, Processor, Source, Topology
from ottla.streams.topology.results import Output
from ottla.streams.topology.user_function import UserFunction

_COMMIT_INTERVAL_S = 0.1


class Timing(NamedTuple):
    """When tasks get their records, and how long these take."""

    fetch_records: int = 500
    """The most records of a topic that one fetch returns."""
    late: str | None = None
    """A topic that is only fetched when no other topic has more records."""
    record_s: float = 0
    """How long each record takes."""
    async_after: Literal["source", "steps"] | None = None
    """Where asynchronous steps are added, which change no value."""


TIMINGS = (
    Timing(),
    Timing(fetch_records=3, late="right", record_s=0.06),
    Timing(fetch_records=7, late="left", async_after="source"),
    Timing(async_after="steps"),
)
ALL_TIMINGS = tuple(
    Timing(fetch_records, late, record_s, async_after)
    for fetch_records in (1, 2, 7, 500)
    for late in (None, "left", "right")
    for record_s in (0, 0.03, 0.7)
    for async_after in (None, "source", "steps")
)


def add_async_steps(topology: Topology, after: Literal["source", "steps"]) -> None:
    """Add an asynchronous step after the source of `left`, or wherever records can still overlap."""
    chosen = Random(1)

    async def wait(value: Any) -> Any:
        await asyncio.sleep(chosen.choice((0, 0.001, 0.002)))
        return value

    parents = [node for each in topology.subtopologies() if not each.is_global for node in each.nodes]
    for parent in parents:
        if topology.children(parent.name) and (after == "steps" or _reads_left(parent)):
            before, name = topology.nodes.copy(), f"{parent.name}-async"
            for child in topology.children(parent.name):
                others = tuple(name if each == parent.name else each for each in child.parents)
                topology.nodes[child.name] = replace(child, parents=others)
            topology.add(Processor(name, (parent.name,), stateless.map_values_async(UserFunction(wait))))
            topology.async_steps[name] = 4
            if after == "steps" and not _can_overlap(topology, name):
                topology.nodes = before
                del topology.async_steps[name]


def _reads_left(node: Node) -> bool:
    return isinstance(node, Source) and "left" in node.topics


def _can_overlap(topology: Topology, step: str) -> bool:
    (subtopology,) = (each for each in topology.subtopologies() if topology.nodes[step] in each.nodes)
    no_task: Any = None
    return Pipeline(topology, subtopology, no_task).can_overlap


def _add_slow_steps(topology: Topology, record_s: float) -> None:
    for name in [node.name for node in topology.nodes.values() if isinstance(node, Source)]:
        topology.add(Processor(f"{name}-slow", (name,), lambda _: lambda *_: block(record_s)))


class JavaClockDriver(TopologyTestDriver):
    """Like Java's driver, it has a wall clock that only `advance` moves."""

    def _follow(self, time_ms: int) -> None:
        pass


class BacklogDriver(JavaClockDriver):
    """Collects the records of a test. `run` processes as many at once as can keep the order of the test."""

    def __init__(self, app: App, timing: Timing = TIMINGS[0]) -> None:
        if timing.async_after is not None:
            add_async_steps(app.topology, timing.async_after)
        if timing.record_s:
            _add_slow_steps(app.topology, timing.record_s)
        super().__init__(app)
        self._timing, self._sent = timing, list[Output]()
        self._unfetched = {topic: deque[RawRecord]() for topic in self._readers}

    def _write(self, record: Output) -> None:
        self._sent.append(record)

    def run(self) -> None:
        with asyncio.Runner(loop_factory=SimLoop) as runner:
            runner.run(self._run(split_into_rounds(self._sent, self._topology, Random(1), rounds_min=0)))
        self._sent.clear()

    async def _run(self, rounds: Sequence[Sequence[Output]]) -> None:
        feeders = {task: TaskFeeder(task) for task in self._tasks}
        for records in rounds:
            self._produce(records)
            while any(self._unfetched.values()) or any(feeder.waiting for feeder in feeders.values()):
                self._fetch()
                for feeder in feeders.values():
                    await self._feed(feeder)

    def _produce(self, outputs: Sequence[Output]) -> None:
        for record in map(self._append, outputs):
            if record.topic in self._unfetched:
                self._unfetched[record.topic].append(record)

    def _fetch(self) -> None:
        topics = [topic for topic, records in self._unfetched.items() if records]
        for topic in [topic for topic in topics if topic != self._timing.late] or topics:
            records = self._unfetched[topic]
            fetched = [records.popleft() for _ in range(min(len(records), self._timing.fetch_records))]
            self._readers[topic].lanes[TopicPartition(topic, 0)].add(fetched, fetched[-1].offset + 1)

    async def _feed(self, feeder: TaskFeeder) -> None:
        loop = asyncio.get_running_loop()
        ends_s = loop.time() + _COMMIT_INTERVAL_S
        batch = await feeder.feed(lambda partition: not self._unfetched[partition.topic], self.now_ms, ends_s)
        if batch:
            self._produce(self._commit(feeder.task))


def block(duration_s: float) -> None:
    """Block the simulated event loop, as a slow step does."""
    loop = asyncio.get_running_loop()
    assert isinstance(loop, SimLoop)
    loop.block(duration_s)
