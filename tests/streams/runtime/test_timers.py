"""Tests that a wall-clock timer fires once per interval, however often its task restarts."""

import asyncio
from collections.abc import Callable
from datetime import timedelta
from functools import partial
from itertools import product
from random import Random
from typing import Any

import pytest

from ottla.client import Producer
from ottla.sim.streams.process import ProcessFault, SimProcess
from ottla.streams import App, Context, TimeWindows, Topic
from tests.streams.comparison.timings import block
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

PULSES, CALLS = Topic("pulses", key=str, value=int), Topic("calls", key=str, value=int)
INTERRUPTIONS = ("retry", "deploy", "RESTART", "KILL", "REPLACE", "failed call")
LIST_OFFSETS, OFFSET_FETCH = 2, 9
DELAY_MAX_S = 5
"""For how long one interruption can delay a call."""


class Ticker:
    """Forwards the time of each call, with the partition and the interval as its key."""

    def __init__(self, intervals_s: list[int], context: Context[str, int]) -> None:
        self.context = context
        for interval_s in intervals_s:
            context.every(timedelta(seconds=interval_s), partial(self.tick, interval_s))

    def process(self, key: str, pulse: int) -> None:
        pass

    def tick(self, interval_s: int) -> None:
        self.context.forward(f"{self.context.partition}/{interval_s}", self.context.timestamp)


def raise_next(errors: list[type[Exception]], number: int) -> int:
    if errors:
        raise errors.pop()
    return number


def ticking(
    intervals_s: list[int],
    *steps: Callable[[int], int],
    last_step: Callable[[int], int] = abs,
    **settings: Any,
) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    pulses = app.stream(PULSES)
    for step in steps:
        pulses = pulses.map_values(step)
    pulses.process(partial(Ticker, intervals_s), key=str, value=int).map_values(last_step).to(CALLS)
    return app


@pytest.mark.parametrize(
    "seed", [*range(4), *(pytest.param(seed, marks=pytest.mark.slow) for seed in range(4, 24))]
)
def test_a_timer_fires_once_per_interval_despite_retries_restarts_and_deploys(seed: int) -> None:
    random = Random(seed)
    interruptions = INTERRUPTIONS[seed : seed + 1] or random.sample(INTERRUPTIONS, 3)
    intervals_s = random.sample(range(7, 12), random.randint(1, 2))
    partitions = random.randint(1, 2)
    record_errors: list[type[Exception]] = []
    call_errors: list[type[Exception]] = []

    def next_version() -> App:
        """Further steps change the generated name of the processor."""
        steps = [partial(raise_next, record_errors)] * random.randint(1, 3)
        return ticking(
            random.sample(intervals_s, len(intervals_s)),
            *steps,
            last_step=partial(raise_next, call_errors),
            transaction_timeout_ms=2_000,
        )

    async def interrupt(node: SimulatedNode, interruption: str) -> None:
        if interruption == "deploy":
            await node.processes[-1].stop()
            await node.start(next_version())
            return
        error = random.choice([TimeoutError, ConnectionRefusedError])
        if interruption == "failed call":
            call_errors[:] = [error]
        elif interruption == "retry":
            record_errors.append(error)
            await node.producer.send(PULSES, 70, key="ana", partition=random.randrange(partitions))
        else:
            await node.processes[-1].inject(ProcessFault[interruption], random.random())
        await asyncio.sleep(random.uniform(3, 4))

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, CALLS.name, partitions=partitions)
        began_s = node.world.wall_s()
        await node.start(next_version())
        while (elapsed_s := node.world.wall_s() - began_s) < 27:
            await interrupt(node, random.choice(interruptions))
        await node.processes[-1].stop()
        calls = await node.read(CALLS)
        for partition, interval_s in product(range(partitions), intervals_s):
            times_s = [ms / 1000 - began_s for key, ms in calls if key == f"{partition}/{interval_s}"]
            assert len(times_s) >= (elapsed_s - DELAY_MAX_S) // interval_s
            for number, time_s in enumerate(times_s, 1):
                assert 0 <= time_s - number * interval_s <= DELAY_MAX_S

    with_a_node(check, seed=seed)


def test_a_restart_does_not_repeat_a_timer_call_that_produced_no_results() -> None:
    calls: list[int] = []
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).process(partial(Ticker, [8])).foreach(lambda _, ms: calls.append(ms))

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        process = await node.start(app)
        await asyncio.sleep(7)
        await process.inject(ProcessFault.RESTART, 0)
        await node.settle()
        assert len(calls) == 1

    with_a_node(check)


def test_timer_calls_do_not_hide_a_stalled_record() -> None:
    def look_up(_: int) -> int:
        raise ConnectionRefusedError

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        await node.producer.send(PULSES, 70, key="ana", partition=0)
        process = await node.start(ticking([1], look_up, stall_timeout_ms=5_000))
        await node.settle()
        for _ in range(4):
            await node.settle()
            assert process.runner.health.status == "stalled"
        keys = [key for key, _ in await node.read(CALLS)]
        assert keys.count("0/1") <= 1, "an alarm that counts calls would report every monitor"

    with_a_node(check)


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
def test_a_crash_loop_does_not_commit_timer_calls_ahead_of_waiting_records(guarantee: str) -> None:
    """Otherwise the calls add up, and an alarm that counts them reports every monitor."""
    app = ticking(
        [1],
        lambda pulse: 60 // pulse,
        retry_delays_ms=[100],
        commit_interval_ms=1,
        processing_guarantee=guarantee,
    )

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, CALLS.name, partitions=2)
        await (await node.start(app)).stop()
        stopped_ms = 1000 * node.world.wall_s()
        await node.producer.send(PULSES, 0, key="ana", partition=0)
        for _ in range(3):
            with pytest.raises(ZeroDivisionError):
                await node.start(app)
            node.processes.clear()
        assert max(ms for key, ms in await node.read(CALLS) if key == "0/1") <= stopped_ms

    with_a_node(check)


def test_an_open_input_transaction_does_not_block_the_timer_of_a_new_task() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        async with (
            Producer(bootstrap_servers=SERVERS, transactional_id="ana") as writer,
            writer.transaction(),
        ):
            await writer.send(PULSES, 70, key="ana")
            await (await node.start(ticking([1]))).stop()
            assert await node.read(CALLS)

    with_a_node(check)


def slowly(number: int) -> int:
    block(0.05)
    return number


def test_calls_continue_in_a_backlog_while_their_time_stands_still() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, CALLS.name)
        await (await node.start(ticking([1], slowly))).stop()
        earlier = await node.read(CALLS)
        await node.send(PULSES, **{str(number): 70 for number in range(400)})

        process = await node.start(ticking([1], slowly))
        await asyncio.sleep(12)
        await process.stop()
        times = [ms for _, ms in await node.read(CALLS)][len(earlier) :]
        assert len(times) >= 12
        assert set(times) == {earlier[-1][1]}

    with_a_node(check)


def test_a_timers_results_in_a_backlog_are_neither_late_nor_in_the_future() -> None:
    app = App("ward", bootstrap_servers=SERVERS, dead_letter_topic="late", retry_delays_ms=[])
    pulses = app.stream(PULSES).map_values(slowly)
    both = pulses.process(partial(Ticker, [1]), key=str, value=int).merge(pulses)
    windows = TimeWindows(timedelta(milliseconds=100), grace=timedelta(0))
    both.group_by_key().windowed_by(windows).count("counts")

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        for _ in range(200):
            await node.producer.send(PULSES, 70, key="0/1")
            await asyncio.sleep(0.2)
        await node.start(app)
        await asyncio.sleep(10)
        assert await node.read(Topic("late")) == []

    with_a_node(check)


def test_a_timer_keeps_its_pace_when_the_clock_is_set_back() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, CALLS.name)
        app = ticking([2])
        offset_s = 0
        process = SimProcess(
            node.world, "p", app.topology, app.settings, lambda: node.world.wall_s() + offset_s
        )
        await asyncio.sleep(5)
        offset_s = -3600
        await asyncio.sleep(10)
        await process.stop()
        assert len(await node.read(CALLS)) == 7

    with_a_node(check)


def test_tasks_share_their_checks() -> None:
    lookups: list[bytes] = []

    def count(_: object, frame: bytes) -> None:
        if int.from_bytes(frame[4:6]) in (LIST_OFFSETS, OFFSET_FETCH):
            lookups.append(frame)

    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).repartition("shuffled").process(partial(Ticker, [1]), key=str, value=int).to(CALLS)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, CALLS.name, partitions=20)
        await node.start(app)
        await node.settle()
        node.world.network.on_write = count
        await asyncio.sleep(5)
        assert 5 <= len(lookups) <= 5 * 12, "20 separate checks would send over 100 requests per second"

    with_a_node(check)
