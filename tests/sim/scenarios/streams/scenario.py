"""Simulates an application that counts records, under all cluster faults and application process faults."""

import asyncio
from collections import Counter
from collections.abc import Callable
from typing import Any, Final

from ottla.client import Producer, Topic
from ottla.client.consumer import Consumer
from ottla.client.core.admin.topics import create_topic
from ottla.protocol.ids import TopicPartition
from ottla.sim.cluster.group_checker import GROUP
from ottla.sim.cluster.members import Members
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
from tests.sim.scenarios.cluster.continuous_producer import ContinuousProducer
from tests.sim.scenarios.cluster.scenario import Client, ClusterRun

_BEATS: Final = Topic("beats", value=str)
_COUNTS: Final = Topic("counts", key=str, value=int)
_KEYS: Final = "abcde"
_STUCK_AFTER_MS: Final = 5_000
_CACHE_BYTES: Final = (10_000_000, 4_000, 0, 0, 0)
"""Sizes of the record cache, of which the seed selects one. The small cache evicts keys before a commit."""
_PROCESSES: Final = 3
_MEAN_TIME_BETWEEN_FAULTS_S = 5.0
_MEAN_PAUSE_S = 0.02


class StreamsRun(ClusterRun):
    """Counts records with an application. The counts must be exact.

    Faults that destroy records on purpose (DELETE, EXPIRE and ROT) only affect a separate topic.
    """

    def _create_members(self, settings: dict[str, str]) -> Members:
        own = {
            # This scenario has more partitions, so the metadata batch of a leader change is larger.
            "internal.metadata.log.segment.bytes": "20000",
            "group.streams.num.standby.replicas": self._world.random.choice(["0", "1"]),
        }
        return super()._create_members(settings | BROKER_SETTINGS | own)

    async def _create(self) -> list[TopicPartition]:
        partitions = await super()._create()
        admin = self._members.connect("admin")
        for topic in (_BEATS, _COUNTS):
            await admin.call(create_topic(topic.name, 4, 3))
        await admin.close()
        return partitions

    def _writers(self, partitions: list[TopicPartition]) -> list[Client]:
        settings = self._members.settings
        world = self._world
        self._application = CountingApplication(settings, world)
        producer = ContinuousProducer("p0", settings("p0"), partitions, self._delivery, world)
        return [self._topic_churn, producer, self._application]

    def _readers(self, partitions: list[TopicPartition]) -> list[Client]:
        return [self._reader("c0", partitions)]

    def _group(self, partitions: list[TopicPartition]) -> list[Client]:
        del partitions
        return []

    def _operations(self) -> int:
        return self._application.written.total()


class CountingApplication:
    """Writes records, and counts them by key in several processes, each with its own random faults."""

    def __init__(self, settings: Callable[[str], dict[str, Any]], world: SimWorld) -> None:
        self._settings = settings
        self._world = world
        self._random = world.random
        self.written: Counter[str] = Counter()
        """Number of records by key."""
        self.stopping = False
        self._cache_bytes = _CACHE_BYTES[world.seed % len(_CACHE_BYTES)]

    async def run(self) -> None:
        app = App(
            GROUP,
            state_store="memory" if self._random.random() < 0.3 else "lmdb",
            group_instance_id=self._random.choice([None, None, "static"]),
            transaction_timeout_ms=self._random.choice([2_000, 10_000]),
            statestore_cache_max_bytes=self._cache_bytes,
            max_poll_interval_ms=_STUCK_AFTER_MS,
            **self._settings("application"),
        )
        app.stream(_BEATS).group_by(str, key=str).count("beats").to(_COUNTS)
        processes = [
            SimProcess(self._world, f"process-{number}", app.topology, app.settings, self._world.wall_s)
            for number in range(1, _PROCESSES + 1)
        ]
        await asyncio.gather(self._write(), *map(self._inject_faults, processes))
        await await_unless_failed(processes, self._check())
        await asyncio.gather(*(process.stop() for process in processes))

    async def _write(self) -> None:
        async with Producer(**self._settings("beats")) as producer:
            while not self.stopping:
                key = self._random.choice(_KEYS)
                await producer.enqueue(_BEATS, key)
                self.written[key] += 1
                await asyncio.sleep(self._random.expovariate(1 / _MEAN_PAUSE_S))

    async def _inject_faults(self, process: SimProcess) -> None:
        random = self._random
        while not self.stopping:
            await asyncio.sleep(random.uniform(0, 2 * _MEAN_TIME_BETWEEN_FAULTS_S))
            await process.inject(random.choice(list(ProcessFault)), random.expovariate(1 / SESSION_S))

    async def _check(self) -> None:
        """Read the results. Each count must appear once, and in order. Raises Violation.

        With a record cache, counts may be left out, except for the last one of each key.
        """
        found: Counter[str] = Counter()
        async with Consumer(
            _COUNTS,
            **self._settings("checker"),
        ) as consumer:
            while found.total() < self.written.total():
                for record in await consumer.poll():
                    before = found[record.key]
                    found[record.key] = record.value
                    if record.value <= before or (record.value > before + 1 and not self._cache_bytes):
                        text = f"the count of {record.key} has changed from {before} to {record.value}"
                        raise Violation(Invariant.EXACTLY_ONCE, text)
        if found != self.written:
            raise Violation(Invariant.EXACTLY_ONCE, f"{self.written} were counted as {found}")
