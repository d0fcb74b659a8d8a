"""Tests that applications produce the same results with and without process and broker faults."""

from datetime import timedelta

import pytest

from ottla.streams import App, Topic
from ottla.streams.tasks.clock import TaskClock
from ottla.streams.topology.graph import SavedTime
from ottla.testing.streams import SimulatedTestDriver
from tests.sim.planted.planting import instead
from tests.streams.comparison.topologies import TOPOLOGIES
from tests.streams.comparison.with_faults import results_with_and_without_faults
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration
_FAILED_BEFORE = {
    "cogroup_hopping": 19,
    "stream_table_join": 35,
    "sliding": 62,
    "session": 63,
    "suppress": 67,
    "process_with_stream_time": 73,
    "foreign_key_left_join": 79,
    "repartition": 201,
}
"""Seeds with which closed windows accepted records again, timers were called twice, or tasks stood still."""
_SHORT_FORM = ("session", "suppress", "process_with_stream_time", "repartition")
_CASES = [
    *(
        pytest.param(name, seed, marks=() if name in _SHORT_FORM else pytest.mark.slow)
        for name, seed in _FAILED_BEFORE.items()
    ),
    *(
        pytest.param(name, seed, marks=pytest.mark.slow)
        for seed, name in enumerate([*TOPOLOGIES] * EFFORT, 100)
        if seed % 3 < EFFORT  # by default, a third of the topologies
    ),
]


@pytest.mark.parametrize(("name", "seed"), _CASES)
def test_faults_do_not_change_the_results(name: str, seed: int) -> None:
    with_faults, without_faults = results_with_and_without_faults(name, seed)
    assert with_faults == without_faults


@pytest.mark.slow
def test_the_comparison_catches_tasks_that_lose_their_stream_time() -> None:
    with instead(TaskClock, "saved_time", lambda self, name: SavedTime(-1)):
        results = (results_with_and_without_faults("suppress", seed) for seed in range(67, 80))
        assert any(with_faults != without_faults for with_faults, without_faults in results)


def test_a_restored_table_keeps_all_versions_written_in_one_transaction() -> None:
    app, beds = App("ward", state_store="memory"), Topic("beds", key=str, value=int)
    table = app.stream(beds).to_table("history", history=timedelta(days=1), late="drop")
    with SimulatedTestDriver(app) as driver:
        for time_ms in range(50):
            driver.send(beds, time_ms, key="ana", timestamp_ms=time_ms)
        assert [driver.query(table, as_of_ms=time_ms).get("ana") for time_ms in range(50)] == [*range(50)]
