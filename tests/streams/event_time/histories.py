"""Runs an application with a random backlog and random faults, and compares it with the test driver.

The driver receives all records in timestamp order.
"""

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from random import Random
from typing import NamedTuple

import pytest

from ottla.client import Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.consumer.record import RawRecord
from ottla.protocol.ids import TopicPartition
from ottla.sim.streams.process import ProcessFault, SimProcess, await_unless_failed
from ottla.streams import App, Topic, TopologyTestDriver
from ottla.streams.tasks import lanes
from ottla.streams.tasks.lanes import Lanes
from ottla.streams.topics.offset_ranges import find_offset_ranges
from tests.streams.event_time.topologies import (
    BEDS,
    DOSES,
    IDLE,
    IDLE_TOPOLOGIES,
    ORDERS,
    TOPOLOGIES,
    WARDS,
    Build,
    ward_of,
)
from tests.streams.simulated_ward import RESULTS, SimulatedWard, simulate
from tests.support.seeded import must

SAME_RESULTS = "The results are those of the records in the order of their timestamps"
NO_HEADER = "No result has the header of a repartition topic"
CATCHES_UP = "The committed offsets reach the ends of all inputs"
BOUNDED = "No lane exceeds its limit by more than one poll"
_RECORDS = 300
_TIMEOUT_S = 600


class Input(NamedTuple):
    topic: Topic[str, int]
    partition: int | None
    number: int
    timestamp_ms: int


class History:
    """The choices of one seed."""

    def __init__(self, seed: int, topologies: Sequence[Build] = TOPOLOGIES) -> None:
        self.seed = seed
        self.random = random = Random(seed)
        self.topology = topologies[seed % len(topologies)]
        self.partitions = random.randint(2, 6)
        self.lane_records = random.choice([1, 5, 100_000])
        self.poll_records = random.choice([3, 20, 1_000])
        self.is_transactional = random.random() < 0.3
        self.processes = random.randint(1, 3)
        self.fault_probability = random.choice([0, 0.05, 0.4])
        self.inputs = list(self._choose_inputs())
        self.backlog = random.choice([0, _RECORDS // 2, len(self.inputs)])
        self.failing = random.choice([None, random.choice(self.inputs).number])
        """The record whose step meets an outage, from its first attempt on."""
        self._outage_ends_s: float | None = None

    def _choose_inputs(self) -> Iterator[Input]:
        random = self.random
        app = App("ward")
        self.topology(app, app.stream(DOSES))
        read = {topic for part in app.topology.subtopologies() for topic in part.topics}
        topics = [topic for topic in (DOSES, ORDERS, BEDS) if topic.name in read]
        rates = [1, *(random.choice([0, 1, 10, 300]) for _ in range(self.partitions - 1))]
        random.shuffle(rates)
        has_hot_key = random.random() < 0.3
        timestamp_ms = 0
        for index in range(_RECORDS):
            timestamp_ms += random.choice([1, 7, 40, 300])
            topic = random.choice(topics)
            [partition] = random.choices(range(self.partitions), rates)
            ward = 0 if has_hot_key and random.random() < 0.9 else random.randrange(WARDS)
            yield Input(topic, None if topic is BEDS else partition, WARDS * index + ward, timestamp_ms)
        # These records close the windows of all tasks. They share one window, which stays open.
        for index in range(WARDS):
            yield Input(DOSES, 0, WARDS * _RECORDS + index, round(timestamp_ms, -3) + 60_000 + index)

    def expected(self) -> dict[str, int]:
        app = App("ward")
        self.topology(app, app.stream(DOSES))
        driver = TopologyTestDriver(app)
        for topic, _, number, timestamp_ms in self.inputs:
            driver.send(topic, number, key=ward_of(number), timestamp_ms=timestamp_ms)
        for _ in range(6):
            driver.advance(IDLE)
        return dict(driver.read(RESULTS))

    async def check(self, ward: SimulatedWard) -> None:
        await ward.create(DOSES, ORDERS, BEDS, partitions=self.partitions)
        app = ward.app(max_poll_records=self.poll_records, transaction_timeout_ms=2_000)
        self.topology(app, app.stream(DOSES).map_values(self._call_service))
        transactional_id = "inputs" if self.is_transactional else None
        async with Producer(transactional_id=transactional_id, **ward.members.settings("inputs")) as producer:
            await self._write(producer, self.inputs[: self.backlog])
            processes = [ward.run(app, f"process-{number}") for number in range(self.processes)]
            writing = asyncio.create_task(self._write_live(producer, self.inputs[self.backlog :]))
            await asyncio.gather(writing, *(self._inject_faults(process, writing) for process in processes))
        with suppress(TimeoutError):
            await asyncio.wait_for(
                await_unless_failed(processes, _wait_until_committed(ward, app)), _TIMEOUT_S
            )
        if self.topology in IDLE_TOPOLOGIES:
            await asyncio.sleep(4 * IDLE.total_seconds())
        must(await _is_committed(ward, app), CATCHES_UP)
        found = await _read_results(ward)
        must(found == self.expected(), SAME_RESULTS, self.topology.__name__)

    def _call_service(self, number: int) -> int:
        if number == self.failing:
            now_s = asyncio.get_running_loop().time()
            self._outage_ends_s = self._outage_ends_s or now_s + 15
            if now_s < self._outage_ends_s:
                raise ConnectionRefusedError
        return number

    async def _write_live(self, producer: Producer, inputs: Sequence[Input]) -> None:
        await asyncio.sleep(1)
        for start in range(0, len(inputs), 10):
            await self._write(producer, inputs[start : start + 10], mean_pause_s=0.01)
            await asyncio.sleep(self.random.choice([0, 0, 0.3]))

    async def _write(self, producer: Producer, inputs: Sequence[Input], mean_pause_s: float = 0) -> None:
        """Write each record after the one before it, so that no partition gets an older record later."""

        async def send_all() -> None:
            for topic, partition, number, timestamp_ms in inputs:
                key = ward_of(number)
                await producer.send(topic, number, key=key, partition=partition, timestamp_ms=timestamp_ms)
                await asyncio.sleep(self.random.uniform(0, 2 * mean_pause_s))

        if not self.is_transactional:
            return await send_all()
        async with producer.transaction():
            await send_all()
        with suppress(InterruptedError):
            async with producer.transaction():
                await producer.send(DOSES, 0, key="aborted", timestamp_ms=10**9)
                raise InterruptedError
        return None

    async def _inject_faults(self, process: SimProcess, writing: asyncio.Task[None]) -> None:
        for _ in range(20):
            await asyncio.sleep(self.random.uniform(0, 0.2 if writing.done() else 0.8))
            if self.random.random() < self.fault_probability:
                await process.inject(self.random.choice(list(ProcessFault)), self.random.expovariate(1 / 3))


async def _is_committed(ward: SimulatedWard, app: App) -> bool:
    """Return whether the application has committed the ends of its topics, which no longer move."""
    cluster = cluster_of(ward.producer)
    topics = [app.topology.topic(topic) for part in app.topology.subtopologies() for topic in part.topics]
    view = await cluster.refresh(topics)
    partitions = [TopicPartition(topic, index) for topic in topics for index in view.partitions_of(topic)]
    commits = await cluster.call(fetch_offsets("ward"))
    ranges = await find_offset_ranges(cluster, partitions)
    return all(map(view.partitions_of, topics)) and all(
        (commits[partition].offset if partition in commits else 0) >= end
        for partition, (_, _, end) in ranges.items()
    )


async def _wait_until_committed(ward: SimulatedWard, app: App) -> None:
    while not await _is_committed(ward, app):
        await asyncio.sleep(1)


async def _read_results(ward: SimulatedWard) -> dict[str, int]:
    found: dict[str, int] = {}
    settings = ward.members.settings("judge")
    async with Consumer(RESULTS, **settings) as consumer:
        while records := await consumer.poll(timeout_ms=3_000):
            must(not any(record.headers for record in records), NO_HEADER)
            found |= {record.key: record.value for record in records}
    return found


def _within_limit(add: Callable[..., None], records_max: int) -> Callable[..., None]:
    def checked_add(self: Lanes, records: Sequence[RawRecord], position: int) -> None:
        add(self, records, position)
        must(not self.is_ordered or max(len(lane.records) for lane in self._lanes) <= records_max, BOUNDED)

    return checked_add


def run(history: History) -> None:
    """Raises Violation."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(lanes, "_ORDERED_RECORDS_MAX", history.lane_records * history.partitions)
        patch.setattr(Lanes, "add", _within_limit(Lanes.add, history.lane_records + history.poll_records))
        simulate(history.check, seed=history.seed)
