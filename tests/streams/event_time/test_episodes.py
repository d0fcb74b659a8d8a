"""Tests that with default settings, pulses from healthy monitors are counted once and promptly, whatever else
happens."""

import asyncio
from collections import Counter
from datetime import timedelta
from random import Random

import pytest

from ottla.sim.streams.process import SimProcess
from ottla.streams import App, TimeWindows, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.quiet_week import DEPLOY_S, SHORT_EXPIRY, WEEK_S
from tests.support.seeded import blocks, must

pytestmark = pytest.mark.integration

COUNTED = "Each pulse of a healthy monitor is counted once, within seconds"
KEEPS_RUNNING = "A version that has reported ready does not exit"
PULSES, WARDS, OTHER = (Topic(name, key=str, value=str) for name in ("pulses", "wards", "other"))
COUNTS = Topic("counts", key=str, value=int)
_FAULT_S = 16
"""Longer than the default retries of one record."""


async def parse(pulse: str) -> int:
    return int(pulse)


class Episodes:
    """The seed chooses the form of the application, and the order and details of the episodes."""

    def __init__(self, seed: int, node: SimulatedNode) -> None:
        self._node = node
        self._random = Random(seed)
        self._partitions = self._random.randint(1, 3)
        self._table_form = ("table", "to_table", "new key")[seed % 3]
        self._is_async = seed % 2 == 1
        self._patients: list[str] = []
        self._expected = Counter[str]()
        episodes = [
            self._fail_one_key,
            self._admit_with_pulses,
            self._stay_quiet,
            self._upgrade_and_roll_back,
        ]
        self._episodes = [episodes.pop(seed % 4), *self._random.sample(episodes, 3)]

    async def run(self) -> None:
        await self._node.create(PULSES.name, WARDS.name, COUNTS.name, partitions=self._partitions)
        self._process = await self._node.start(self._version())
        await self._admit(pulse_delay_ms=1)
        for episode in self._episodes:
            await self._check_counts("before the episode")
            await episode()
            await self._send_pulses()
            await self._check_counts(episode.__name__)

    def _version(self, repartition: str = "by-ward") -> App:
        app = App("ward", bootstrap_servers=SERVERS, dead_letter_topic="failed", retry_delays_ms=[])
        texts = app.stream(PULSES)
        pulses = texts.map_values_async(parse) if self._is_async else texts.map_values(int, value=int)
        if self._table_form == "table":
            wards = app.table(WARDS, name="wards")
        elif self._table_form == "to_table":
            wards = app.stream(WARDS).to_table("wards")
        else:
            wards = app.stream(WARDS).map(lambda *row: row, key=str, value=str).to_table("wards")
        by_ward = pulses.join(wards, lambda _, ward: ward, value=str).select_key(str, key=str)
        days = (
            by_ward.repartition(repartition)
            .group_by_key()
            .windowed_by(TimeWindows(timedelta(days=1), grace=timedelta(0)))
        )
        days.count("counts").to_stream().map(lambda day, n: (day.key, n), key=str, value=int).to(COUNTS)
        return app

    async def _check_counts(self, episode: str) -> None:
        found = dict(await self._node.read(COUNTS))
        must(found == self._expected, COUNTED, f"{episode}: {found}, not {self._expected}")

    async def _admit(self, pulse_delay_ms: int) -> None:
        producer = self._node.producer
        now_ms = int(self._node.world.wall_s() * 1000)
        for ward in "abc":
            patient = f"{ward}{len(self._patients)}"
            self._patients.append(patient)
            await producer.send(WARDS, ward, key=patient, timestamp_ms=now_ms)
            await producer.send(PULSES, "70", key=patient, timestamp_ms=now_ms + pulse_delay_ms)
            self._expected[ward] += 1

    async def _send_pulses(self) -> None:
        for patient in self._patients:
            await self._node.producer.send(PULSES, "70", key=patient)
            self._expected[patient[0]] += 1

    async def _fail_one_key(self) -> None:
        monitor = f"faulty-{self._random.randrange(100)}"
        for _ in range(_FAULT_S):
            await self._node.producer.send(PULSES, "---", key=monitor)
            await self._send_pulses()
            await asyncio.sleep(1)

    async def _admit_with_pulses(self) -> None:
        await self._admit(pulse_delay_ms=0)
        await self._process.stop()
        await self._admit(pulse_delay_ms=0)
        self._process = await self._node.start(self._version())

    async def _stay_quiet(self) -> None:
        self._process.is_paused = self._random.random() < 0.5
        await asyncio.sleep(WEEK_S)
        await self._process.stop()
        await asyncio.sleep(DEPLOY_S)
        self._process = await self._node.start(self._version())

    async def _upgrade_and_roll_back(self) -> None:
        unfit = self._version()
        unfit.stream(OTHER).join(
            unfit.stream(PULSES),
            max,
            within=timedelta(seconds=1),
            name="pairs",
            grace=timedelta(0),
            late="drop",
        )
        if self._random.random() < 0.5:
            await self._node.create(OTHER.name, partitions=self._partitions + 1)
        await self._deploy(unfit)
        await self._deploy(self._version("spread"))
        await self._send_pulses()
        await self._check_counts("the upgrade")
        self._process.is_paused = True
        await self._node.settle()
        await self._node.send(Topic("ward-spread-repartition", key=str, value=str), left="behind")
        must(not await self._deploy(self._version()), COUNTED, "a record is left in the repartition topic")
        self._process.is_paused = False
        self._expected["left"] += 1
        await self._check_counts("the refused rollback")
        must(await self._deploy(self._version()), KEEPS_RUNNING, "the rollback is refused")

    async def _deploy(self, app: App) -> bool:
        """Stop the old version as soon as the new one is ready. Returns False if the new one exits first."""
        world = self._node.world
        new = SimProcess(world, f"version-{world.loop.time()}", app.topology, app.settings, world.wall_s)
        async with asyncio.timeout(60):
            while not new.runner.health:
                if new.failure.done():
                    return False
                await asyncio.sleep(0.01)
        await self._process.stop()
        await asyncio.sleep(DEPLOY_S)
        must(not new.failure.done(), KEEPS_RUNNING)
        self._process = new
        return True


@pytest.mark.slow
@pytest.mark.parametrize("seed", blocks(12, quick=4))
def test_healthy_keys_are_counted_once_and_promptly(seed: int) -> None:
    with_a_node(lambda node: Episodes(seed, node).run(), SHORT_EXPIRY, seed)
