"""Compares a deadline alarm with a model, under backlogs, restarts and a clock that is set back."""

import asyncio
import re
from dataclasses import dataclass, field
from datetime import timedelta
from math import inf
from random import Random
from typing import Any

import pytest

from ottla.client import Producer
from ottla.sim.streams.process import ProcessFault, SimProcess
from ottla.streams import App, Context, StateStore, Topic
from ottla.streams.runtime import idle_checks
from ottla.streams.runtime.upstream import Upstream
from ottla.streams.tasks import clock
from ottla.streams.tasks.task import StreamTask
from ottla.streams.topology.timers import WallTimers
from tests.streams.comparison.timings import block
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

EVENTS, ALARMS = Topic("events", key=str, value=str), Topic("alarms", key=str, value=str)
DEADLINES = StateStore("deadlines", key=str, value=int)
LIMIT_S = 20
INTERVAL_S = 2
RECORD_S = 0.1
"""How long each record takes, so that a backlog outlasts many intervals."""


class Unseen:
    """Reports each patient who has not been seen `LIMIT_S` after arriving."""

    def __init__(self, context: Context[str, str]) -> None:
        self.context = context
        self.deadlines = context.store(DEADLINES)
        context.every(timedelta(seconds=INTERVAL_S), self.report)

    def process(self, patient: str, event: str) -> None:
        if event == "arrived":
            self.deadlines[patient] = self.context.timestamp + 1000 * LIMIT_S
        else:
            self.deadlines.pop(patient, None)

    def report(self) -> None:
        for patient, deadline_ms in list(self.deadlines.items()):
            if deadline_ms < self.context.timestamp:
                self.context.forward(patient, "unseen")
                del self.deadlines[patient]


def slowly(event: str) -> str:
    block(RECORD_S)
    return event


def triage(*, has_repartition: bool, step: Any = slowly, **settings: Any) -> App:
    app = App("triage", bootstrap_servers=SERVERS, **settings)
    events = app.stream(EVENTS).map_values(step, value=str)
    (events.repartition("by-patient") if has_repartition else events).process(Unseen, DEADLINES).to(ALARMS)
    return app


@dataclass
class Ward:
    """Writes the events in real time. As the model, it knows who was never seen."""

    node: SimulatedNode
    random: Random
    unseen: dict[str, float] = field(default_factory=dict)
    """The time of arrival, by patient."""
    count: int = 0

    async def admit_for(self, duration_s: float) -> None:
        async with asyncio.TaskGroup() as visits:
            for _ in range(int(2 * duration_s)):
                self.count += 1
                visits.create_task(self._visit(f"patient-{self.count}"))
                await asyncio.sleep(0.5)

    async def _visit(self, patient: str) -> None:
        arrived_s = self.node.world.wall_s()
        await self.node.producer.send(EVENTS, "arrived", key=patient)
        if self.random.random() < 0.1:
            self.unseen[patient] = arrived_s
        else:
            await asyncio.sleep(self.random.uniform(1, LIMIT_S - 5))
            await self.node.producer.send(EVENTS, "seen", key=patient)


def compare_with_model(seed: int) -> None:
    random = Random(seed)
    app = triage(has_repartition=bool(seed % 2))
    ahead_s = [0.0]
    """How far the application's clock is ahead. It is only wrong while no patient is waiting."""

    async def disturb(process: SimProcess) -> None:
        for _ in range(2):
            await asyncio.sleep(random.uniform(0, 8))
            fault = random.choice([*ProcessFault, None])
            lasts_s = random.choice([0.5, 3, 30, 90])
            if fault is None:
                process.is_paused = True
                await asyncio.sleep(70)  # longer than stall_timeout_ms
                process.is_paused = False
            else:
                await process.inject(fault, lasts_s)

    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name, partitions=random.randint(1, 3))
        ward = Ward(node, random)
        if seed % 4 < 2:  # the first start meets a backlog
            await ward.admit_for(30)
        else:
            ahead_s[0] = 3600

        process = SimProcess(
            node.world, "triage", app.topology, app.settings, lambda: node.world.wall_s() + ahead_s[0]
        )
        node.processes.append(process)
        await asyncio.sleep(random.uniform(5, 10))

        if ahead_s[0]:  # the clock is set back while the process runs, or before a backlog
            is_stopped = random.random() < 0.5
            if is_stopped:
                await process.end(ProcessFault.RESTART)
            ahead_s[0] = 0
            await ward.admit_for(25)
            if is_stopped:
                process.start()

        await asyncio.gather(ward.admit_for(30), disturb(process))
        await asyncio.sleep(60)
        assert sorted(patient for patient, _ in await node.read(ALARMS)) == sorted(ward.unseen)

    with_a_node(check, seed=seed)


@pytest.mark.parametrize(
    "seed", [*range(4), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 60))]
)
def test_exactly_the_unseen_patients_are_reported_once(seed: int) -> None:
    compare_with_model(seed)


async def wait_for_nothing(self: Upstream, subtopologies: object) -> None:
    pass


@pytest.mark.parametrize(
    ("owner", "name", "bug"),
    [
        pytest.param(Upstream, "wait_for", wait_for_nothing, id="earlier tasks are ignored"),
        pytest.param(StreamTask, "note_batch", lambda *_: None, id="the first backlog has today's time"),
        pytest.param(clock, "_first_timer_ms", lambda now_ms, _: now_ms, id="the time isn't restored"),
        pytest.param(WallTimers, "shift", lambda *_: None, id="timers ignore a clock that is set back"),
        pytest.param(idle_checks, "_UPDATE_GAP_S_MAX", inf, id="a pause counts as a stall"),
    ],
)
@pytest.mark.slow
def test_the_model_finds_a_planted_bug(
    monkeypatch: pytest.MonkeyPatch, owner: object, name: str, bug: object
) -> None:
    def compare_many() -> None:
        for seed in range(60):
            compare_with_model(seed)

    monkeypatch.setattr(owner, name, bug)
    with pytest.raises(AssertionError, match="patient-"):
        compare_many()


async def seconds_until_alarm(node: SimulatedNode, patient: str, limit_s: float) -> float:
    loop = asyncio.get_running_loop()
    began_s = loop.time()
    while patient not in dict(await node.read(ALARMS)):
        assert loop.time() - began_s < limit_s, "the alarm is missing"
    return loop.time() - began_s


@pytest.mark.parametrize("has_repartition", [False, True])
def test_a_true_alarm_comes_within_one_interval_of_its_deadline(*, has_repartition: bool) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name)
        await node.start(triage(has_repartition=has_repartition))
        await node.send(EVENTS, ana="arrived")
        await asyncio.sleep(LIMIT_S - 4)
        assert await node.read(ALARMS) == []  # reading takes 3.5 s
        assert await node.read(ALARMS) == [("ana", "unseen")]

    with_a_node(check)


def test_behind_a_blocked_record_a_true_alarm_waits_only_for_the_stall_timeout() -> None:
    def look_up(event: str) -> str:
        if event == "blocked":
            raise ConnectionRefusedError
        return event

    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name)
        await node.start(triage(has_repartition=True, step=look_up))
        await node.send(EVENTS, ana="arrived")
        await node.settle()
        await node.send(EVENTS, luis="blocked")
        assert await seconds_until_alarm(node, "ana", limit_s=75) > 55

    with_a_node(check)


def test_behind_an_open_transaction_health_names_the_task_and_alarms_continue() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name)
        process = await node.start(triage(has_repartition=False))
        await node.send(EVENTS, ana="arrived")
        writer = Producer(bootstrap_servers=SERVERS, transactional_id="desk", transaction_timeout_ms=600_000)
        async with writer, writer.transaction():
            await writer.send(EVENTS, "arrived", key="luis")
            await asyncio.sleep(30)
            assert process.runner.health.status == "running"
            await seconds_until_alarm(node, "ana", limit_s=45)
            assert "The timers of task 0_0 " in process.runner.health.reason
        await node.settle()
        assert process.runner.health.status == "running"

    with_a_node(check)


def test_each_stall_logs_once_that_timers_use_the_wall_clock(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name)
        await node.start(triage(has_repartition=False, stall_timeout_ms=5_000))
        async with Producer(bootstrap_servers=SERVERS, transactional_id="desk") as writer:
            for duration_s, stalls in (3, 0), (20, 1), (20, 2):
                async with writer.transaction():
                    await writer.send(EVENTS, "seen", key="luis")
                    await asyncio.sleep(duration_s)
                await node.settle()
                assert len(re.findall(r"task 0_0 .* events-0 .* use the wall clock", caplog.text)) == stalls

    with_a_node(check)


def test_a_backlog_that_outlasts_the_stall_timeout_raises_no_alarm(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(EVENTS.name, ALARMS.name)
        await (await node.start(app)).stop()
        await node.send(EVENTS, **{f"patient-{number}": "arrived" for number in range(200)})
        await node.send(EVENTS, **{f"patient-{number}": "seen" for number in range(200)})
        await asyncio.sleep(2 * LIMIT_S)
        await node.start(app)
        await asyncio.sleep(400 * RECORD_S + 10)
        assert await node.read(ALARMS) == []

    for has_repartition in (False, True):
        app = triage(has_repartition=has_repartition, stall_timeout_ms=5_000)
        with_a_node(check)
    assert "wall clock" not in caplog.text
