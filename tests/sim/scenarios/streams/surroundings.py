"""Simulates an application whose topics are destroyed, whose state is copied or corrupted, and whose disk
runs out of space."""

import asyncio
import sys
from collections import Counter
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any, Final

from ottla.client import Admin, Consumer, Producer, Topic
from ottla.client.administering.offsets import delete_before
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.topics import create_topic, delete_topics
from ottla.protocol.ids import TopicPartition
from ottla.sim.invariants import Invariant, Violation
from ottla.sim.streams.process import (
    BROKER_SETTINGS,
    SESSION_S,
    ProcessFault,
    SimProcess,
    await_unless_failed,
)
from ottla.sim.world import SimWorld
from ottla.streams import App
from ottla.streams.state.backends.task_state import StateFailed
from ottla.streams.topics.offset_ranges import find_offset_ranges
from tests.sim.scenarios.failures import failures_as_violations
from tests.sim.scenarios.faults import within
from tests.sim.scenarios.outcome import Outcome
from tests.sim.scenarios.scenario import Options
from tests.sim.scenarios.single_node import HOST, PORT, single_node
from tests.sim.scenarios.streams.file_directory import FileDirectory
from tests.sim.scenarios.streams.results_checker import ResultsChecker

_BEATS: Final = Topic("beats", key=str, value=int)
_BEDS: Final = Topic("beds", key=str, value=int)
_RESULTS: Final = Topic("results", key=str, value=tuple[int, int])
_REPARTITION = "ward-counts-repartition"
_COUNTS = "ward-counts-changelog"
_TABLE = "ward-beds-changelog"
_PATIENTS = "abcde"
_WARDS = 3
_PARTITIONS = 2
_SERVERS: Final[dict[str, Any]] = {"bootstrap_servers": f"{HOST}:{PORT}", "request_timeout_ms": 5_000}
_SETTINGS: Final = BROKER_SETTINGS | {
    "default.replication.factor": "1",
    "min.insync.replicas": "1",
    "offsets.topic.num.partitions": "1",
    "transaction.state.log.num.partitions": "1",
}
_FAULT_KINDS = ("process", "clone", "damage", "full")
_MEAN_PAUSE_S = 0.08
_MEAN_TIME_BETWEEN_FAULTS_S = 2.5
_FINISH_WITHIN_S = 90.0
_LAST_RECORDS: Final = 12
_NEWEST: Final = -1
"""The offset that stands for the high watermark in DeleteRecords."""


class SurroundingsRun:
    """One node, and two processes of an application. Only destroyed records may be missing in the results.

    Each seed destroys only some of the topics, so that the checks for the others stay strict.
    """

    def __init__(self, seed: int, options: Options) -> None:
        self._world = world = SimWorld(seed)
        self._random = world.random
        self._ends_s = options.seconds
        standby = {"group.streams.num.standby.replicas": world.random.choice(["0", "1"])}
        self._machine = single_node(world, _SETTINGS | standby)
        self._checker = ResultsChecker()
        self._injected = Counter[str]()
        self._writing = asyncio.Lock()
        """Prevents writes while the input topic is deleted, because a retry could then duplicate a record."""

    def run(self) -> Outcome:
        """Run the simulation. Raises Violation."""
        world = self._world
        world.network.mean_latency_s = self._random.choice([0.0005, 0.002, 0.01])
        with TemporaryDirectory() as folder, failures_as_violations():
            trace = world.run(self._run(Path(folder)))
        written = self._checker.written
        return Outcome(world.seed, world.loop.time(), written, self._injected, world.trace.events, trace)

    async def _run(self, folder: Path) -> None:
        await self._machine.start()
        results = Consumer(_RESULTS, **_SERVERS)
        async with Producer(**_SERVERS) as self._producer:
            await self._start(folder)
            await results.start()
            await asyncio.sleep(2 * SESSION_S)  # the table gets all keys before its topic is destroyed
            self._ends_s += self._world.loop.time()
            faults = [self._destroy_topics(), *map(self._inject_faults, self._processes)]
            await within(self._ends_s + _FINISH_WITHIN_S, asyncio.gather(self._write_on(), *faults), "no end")
            # The first round may only restart the processes, which the coordinator needs to create topics.
            for _ in range(2 if self._injected["recreate"] else 0):
                await self._choose_missing_offsets()
            await self._write(_LAST_RECORDS)
            await self._read(results)
            await self._check_restart(results)
            await results.close()
            await asyncio.gather(*(process.stop() for process in self._processes))

    async def _start(self, folder: Path) -> None:
        for topic in (_BEATS, _BEDS, _RESULTS):
            await cluster_of(self._producer).call(create_topic(topic.name, _PARTITIONS))
        for bed, patient in enumerate(_PATIENTS, 1):
            await self._producer.send(
                _BEDS, bed, key=patient, timestamp_ms=int(self._world.wall_s() * 1000) - 1
            )
        app = App(
            "ward",
            transaction_timeout_ms=self._random.choice([2_000, 10_000]),
            auto_offset_reset="earliest",  # continue after its input has been deleted
            **_SERVERS,
        )
        beds = app.table(_BEDS, name="beds")
        joined = app.stream(_BEATS).left_join(
            beds, lambda number, bed: (1, number if bed else -number), value=tuple[int, int]
        )
        wards = joined.group_by(lambda joined: str(abs(joined[1]) % _WARDS), key=str)
        wards.reduce("counts", lambda total, joined: (total[0] + 1, joined[1])).to(_RESULTS)
        self._processes = [
            SimProcess(
                self._world, name, app.topology, app.settings, self._world.wall_s, FileDirectory(folder)
            )
            for name in ("process-1", "process-2")
        ]

    async def _choose_missing_offsets(self) -> None:
        """Follow the advice of a task that stopped because its offsets were deleted along with its topic."""
        await asyncio.sleep(2 * SESSION_S)
        for process in self._processes:
            await process.end(ProcessFault.RESTART)
            self._check_failure(process)
            process.failure = self._world.loop.create_future()
        await asyncio.sleep(2 * SESSION_S)

        async with Admin(**_SERVERS) as admin:
            cluster = cluster_of(admin)
            topics = (_BEATS.name, _BEDS.name, _REPARTITION)
            view = await cluster.refresh(topics)
            inputs = {TopicPartition(topic, index) for topic in topics for index in view.partitions_of(topic)}
            committed = await cluster.call(fetch_offsets("ward", None))
            missing = await find_offset_ranges(cluster, sorted(inputs - committed.keys()))
            await admin.alter_group_offsets("ward", {key: found.start for key, found in missing.items()})

        for process in self._processes:
            process.start()

    def _check_failure(self, process: SimProcess) -> None:
        """Raise Violation if a process has failed, unless a recreated topic explains that."""
        if process.failure.done():
            error = process.failure.result()
            if not (self._injected["recreate"] and "has state, but no committed offsets" in str(error)):
                raise Violation(Invariant.NO_UNEXPECTED_ERRORS, f"{process.name}: {error!r}")

    async def _check_restart(self, results: Consumer[str, tuple[int, int]]) -> None:
        """Check that the application has recovered: on new machines, its results are exact again."""
        for _ in range(2):
            await asyncio.gather(*(process.inject(ProcessFault.REPLACE, 0) for process in self._processes))
            await self._write(_LAST_RECORDS)
            await self._read(results)
            self._checker.may_lack_counts_until = 0  # the changelog now has the last count of each key

    # --- records -----------------------------------------------------------------------------------

    async def _write_on(self) -> None:
        while self._world.loop.time() < self._ends_s:
            await self._write(1)
            await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))

    async def _write(self, count: int) -> None:
        for _ in range(count):
            async with self._writing:
                self._checker.written += 1
                await self._producer.send(_BEATS, self._checker.written, key=self._random.choice(_PATIENTS))

    async def _read(self, results: Consumer[str, tuple[int, int]]) -> None:
        """Check results until all that must exist have arrived. Raises Violation."""

        async def read() -> None:
            with suppress(TimeoutError):
                async with asyncio.timeout(_FINISH_WITHIN_S):
                    while not self._checker.is_complete:
                        self._checker.check((record.key, *record.value) for record in await results.poll())
            self._checker.check_complete()

        await await_unless_failed(self._processes, read())

    # --- faults ------------------------------------------------------------------------------------

    async def _is_time_for_fault(self) -> bool:
        await asyncio.sleep(self._random.uniform(0, 2 * _MEAN_TIME_BETWEEN_FAULTS_S))
        return self._world.loop.time() < self._ends_s

    async def _destroy_topics(self) -> None:
        topics = self._random.sample([_BEATS.name, _BEDS.name, _REPARTITION, _COUNTS, _TABLE], 2)
        while await self._is_time_for_fault():
            topic = self._random.choice(topics)
            async with self._writing:
                # Brokers refuse to delete records of compacted topics.
                if topic in (_COUNTS, _TABLE) or self._random.random() < 0.5:
                    await self._recreate(topic)
                else:
                    await self._expire(topic)
                if topic in (_BEATS.name, _REPARTITION):
                    self._checker.may_lack_until = self._checker.written
            self._checker.may_lack_keys |= topic == _TABLE
            if topic == _COUNTS:
                self._checker.may_lack_counts_until = sys.maxsize

    async def _recreate(self, topic: str) -> None:
        """Delete a topic. The coordinator creates internal topics again."""
        cluster = cluster_of(self._producer)
        if (await cluster.refresh([topic])).partitions_of(topic):
            self._injected["recreate"] += 1
            await cluster.call(delete_topics([topic]))
            if topic in (_BEATS.name, _BEDS.name):
                await cluster.call(create_topic(topic, _PARTITIONS))

    async def _expire(self, topic: str) -> None:
        self._injected["expire"] += 1
        partition = TopicPartition(topic, self._random.randrange(_PARTITIONS))
        await delete_before(cluster_of(self._producer), {partition: _NEWEST})

    async def _inject_faults(self, process: SimProcess) -> None:
        faults: dict[str, Callable[[SimProcess, float], Awaitable[None]]] = {
            "process": lambda process, lasts_s: process.inject(
                self._random.choice(list(ProcessFault)), lasts_s
            ),
            "clone": self._clone,
            "damage": self._damage,
            "full": self._fill_disk,
        }
        while await self._is_time_for_fault():
            kind = self._random.choice(_FAULT_KINDS)
            self._injected[kind] += 1
            await faults[kind](process, self._random.expovariate(1 / SESSION_S))
            self._check_failure(process)

    async def _clone(self, process: SimProcess, lasts_s: float) -> None:
        clone = process.clone(f"clone-{self._injected['clone']}")
        await asyncio.sleep(lasts_s)
        self._check_failure(clone)
        await clone.end(self._random.choice([ProcessFault.RESTART, ProcessFault.KILL]))

    async def _damage(self, process: SimProcess, lasts_s: float) -> None:
        assert isinstance(process.directory, FileDirectory), "all processes have one"
        await process.end(ProcessFault.KILL)
        process.directory.damage(self._random)
        await asyncio.sleep(lasts_s)
        process.start()

    async def _fill_disk(self, process: SimProcess, lasts_s: float) -> None:
        """Make writes fail. Like a service manager, restart the process if it exits because of that."""
        assert isinstance(process.directory, FileDirectory), "all processes have one"
        process.directory.is_full = True
        await asyncio.sleep(lasts_s)
        await process.stop()
        process.directory.is_full = False
        if process.failure.done() and isinstance(process.failure.result(), StateFailed):
            process.failure = self._world.loop.create_future()
        await process.inject(ProcessFault.RESTART, 0)
