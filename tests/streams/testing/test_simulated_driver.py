"""Tests for running application tests in the simulator, where brokers and processes fail."""

import asyncio
import gc
from contextlib import closing
from datetime import timedelta
from pathlib import Path

import pytest

from ottla.sim.streams.timing import Timing
from ottla.sim.world import SimWorld
from ottla.streams import App, Context, TimeWindows, Topic
from ottla.testing.streams import SimulatedTestDriver

pytestmark = pytest.mark.integration

PULSES = Topic("pulses", key=str, value=int)
RESULTS = Topic("results", key=str, value=int)


class CountInMemory:
    """Has a mistake: the count is not in a store."""

    def __init__(self, context: Context[str, int]) -> None:
        self._context, self._count = context, 0

    def process(self, key: str, value: int) -> None:
        self._count += 1
        self._context.forward(key, self._count)


class Clock:
    def __init__(self, context: Context[str, int]) -> None:
        context.every(timedelta(hours=1), lambda: context.forward("now", context.timestamp))

    def process(self, key: str, value: int) -> None: ...


def results(app: App, pulses: int, seed: int = 1) -> list[int]:
    with SimulatedTestDriver(app, seed=seed) as driver:
        for pulse in range(pulses):
            driver.send(PULSES, pulse, key="ana")
        return [value for _, value in driver.read(RESULTS)]


def test_counts_are_exact_and_no_file_is_written(tmp_path: Path) -> None:
    app = App("ward", state_dir=str(tmp_path))
    app.stream(PULSES).group_by_key().count("beats").to(RESULTS)
    assert results(app, 1_000) == list(range(1, 1_001))
    assert list(tmp_path.iterdir()) == []


def test_state_kept_outside_stores_is_lost() -> None:
    app = App("ward")
    app.stream(PULSES).process(CountInMemory).to(RESULTS)
    assert results(app, 8) != list(range(1, 9))


def test_at_least_once_can_duplicate_results() -> None:
    app = App("ward", processing_guarantee="at_least_once")
    app.stream(PULSES).to(RESULTS)
    assert any(len(results(app, 8, seed)) > 8 for seed in range(1, 10))


def test_the_same_seed_always_produces_the_same_faults(caplog: pytest.LogCaptureFixture) -> None:
    def log(seed: int) -> list[str]:
        caplog.clear()
        results(app, 2, seed)
        return caplog.messages

    app = App("ward")
    app.stream(PULSES).to(RESULTS)
    assert log(1) == log(1) != log(2)


def test_a_query_view_reflects_records_sent_later() -> None:
    app = App("ward")
    counts = app.stream(PULSES).group_by_key().count("beats")
    with SimulatedTestDriver(app) as driver:
        state = driver.query(counts)
        for _ in range(3):
            driver.send(PULSES, 70, key="ana")
        assert state == {"ana": 3}


@pytest.mark.slow
def test_records_can_be_sent_while_iterating_over_a_table() -> None:
    app = App("ward")
    counts = app.stream(PULSES).group_by_key().count("beats")
    with SimulatedTestDriver(app) as driver:
        for patient in ("ana", "ben"):
            driver.send(PULSES, 70, key=patient)
        state = driver.query(counts)
        for patient in state:
            driver.send(PULSES, 70, key=patient)
        for patient, _ in state.range():
            driver.send(PULSES, 70, key=patient)
        assert state == {"ana": 3, "ben": 3}


def test_timers_follow_the_test_clock() -> None:
    app = App("ward")
    app.stream(PULSES).process(Clock).to(RESULTS)
    with SimulatedTestDriver(app) as driver:
        driver.send(PULSES, 70, key="ana")
        for _ in range(4):
            driver.advance(timedelta(minutes=30))
        assert driver.read(RESULTS) == [("now", 3_600_000), ("now", 7_200_000)]


def test_an_idle_window_after_a_repartition_closes_on_the_test_clock() -> None:
    app, minute = App("ward"), timedelta(minutes=1)
    groups = app.stream(PULSES).group_by(str, key=str)
    counts = groups.windowed_by(
        TimeWindows(minute, grace=timedelta(0)), emit="close", idle=minute, late="drop"
    ).count("beats")
    counts.to_stream().map(lambda window, count: (window.key, count)).to(RESULTS)
    with SimulatedTestDriver(app) as driver:
        driver.send(PULSES, 70, key="ana")
        driver.advance(minute)
        assert driver.read(RESULTS) == []
        driver.advance(minute)
        assert driver.read(RESULTS) == [("70", 1)]


def test_a_step_error_is_raised_even_if_no_result_is_read() -> None:
    app = App("ward")
    app.stream(PULSES).map_values(lambda pulse: 60 // pulse).to(RESULTS)
    driver = SimulatedTestDriver(app)
    driver.send(PULSES, 0, key="ana")
    with pytest.raises(ZeroDivisionError):
        driver.close()


def test_a_step_that_never_finishes_times_out() -> None:
    async def wait(pulse: int) -> int:
        gc.collect()  # must not close the coroutines of a killed process
        await asyncio.Event().wait()
        return pulse

    app = App("ward")
    app.stream(PULSES).map_values_async(wait).to(RESULTS)
    with pytest.raises(TimeoutError, match="ward did not"):
        results(app, 1)


def test_the_driver_cannot_be_used_in_a_coroutine() -> None:
    async def create() -> None:
        SimulatedTestDriver(App("ward"))

    with pytest.raises(RuntimeError, match="without `async`"):
        asyncio.run(create())


def test_some_seeds_add_an_asynchronous_step() -> None:
    app = App("ward")
    app.stream(PULSES).to(RESULTS)
    added = []
    for seed in (1, 2):
        with closing(SimWorld(seed)) as world:
            added.append(len(Timing(world, print).with_async_step(app.topology).async_steps))
    assert (added, app.topology.async_steps) == ([1, 0], {})
