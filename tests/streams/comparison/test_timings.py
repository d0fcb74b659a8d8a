"""Tests that topology results don't depend on batching, backlogs, or slow or asynchronous steps."""

from collections.abc import Callable
from functools import cache
from typing import Any

import pytest

from ottla.streams import App
from ottla.streams.tasks import pipeline
from ottla.streams.tasks.pipeline import Pipeline
from ottla.streams.tasks.waiting_records import WaitingRecords
from ottla.streams.topology.graph import Subtopology, Topology
from tests.sim.planted.planting import Plant, instead
from tests.streams.comparison.inputs import RECORDED_INPUTS, as_one_backlog, inputs
from tests.streams.comparison.kafka_streams import run_kafka_streams
from tests.streams.comparison.outputs import by_topology, output_of, recorded_outputs
from tests.streams.comparison.timings import ALL_TIMINGS, TIMINGS, Timing
from tests.streams.comparison.topologies import TOPOLOGIES
from tests.streams.comparison.with_faults import results_with_and_without_faults
from tests.support.seeded import EFFORT

pytestmark = pytest.mark.integration

_NAMES = [name for name in TOPOLOGIES if name != "process_with_wall_clock"]
_BACKLOG = as_one_backlog(RECORDED_INPUTS)
_recorded_outputs = cache(recorded_outputs)


def changing_timings(name: str) -> list[Timing]:
    """Return the timings with which a topology has other results than in Kafka Streams.

    The recorded inputs of two topics are not in the order of their timestamps, so only few can wait at once.
    Such topologies get one long backlog instead, and must have the results of `TopologyTestDriver`.
    """
    app = App("app")
    TOPOLOGIES[name](app)
    if any({"left", "right"} <= each.sources.keys() for each in app.topology.subtopologies()):
        records, expected = _BACKLOG, output_of(name, _BACKLOG)
    else:
        records, expected = RECORDED_INPUTS, _recorded_outputs()[name]
    return [timing for timing in TIMINGS if output_of(name, records, timing) != expected]


@pytest.mark.parametrize("name", _NAMES)
def test_topology_results_do_not_depend_on_timing(name: str) -> None:
    assert changing_timings(name) == []


@pytest.mark.integration
@pytest.mark.needs("kafka", "kafka-streams-test-utils")
@pytest.mark.slow
def test_results_match_kafka_streams_under_every_timing() -> None:
    records = as_one_backlog(inputs(seed=27, count=100))
    expected = by_topology(run_kafka_streams(records).splitlines())
    assert [
        (name, timing)
        for number, name in enumerate(_NAMES)
        for timing in ALL_TIMINGS[number % 5 :: 5]
        if output_of(name, records, timing) != expected[name]
    ] == []


@pytest.mark.integration
@pytest.mark.parametrize(
    ("name", "seed"),
    [
        ("stream_table_join", 1),
        *(
            pytest.param(name, seed, marks=pytest.mark.slow)
            for seed, name in enumerate(TOPOLOGIES, 500)
            if seed % 3 < EFFORT
        ),
    ],
)
def test_backlogs_and_asynchronous_steps_with_faults_do_not_change_the_results(name: str, seed: int) -> None:
    with_faults, without_faults = results_with_and_without_faults(name, seed, is_async=True)
    assert with_faults == without_faults


def _only_the_results_of_calls_wait() -> Plant:
    def one_stage(_: Topology, subtopology: Subtopology) -> dict[str, int]:
        return {node.name: 0 for node in subtopology.nodes}

    return instead(pipeline, "_assign_stages", one_stage)


def _steps_that_share_a_store_are_in_different_stages() -> Plant:
    return instead(pipeline, "_sharing", lambda *_: ())


def _timers_do_not_wait_for_their_stage() -> Plant:
    create = Pipeline.__init__

    def create_with_early_timers(self: Pipeline, *arguments: Any) -> None:
        create(self, *arguments)
        self.timer_stage = 0

    return instead(Pipeline, "__init__", create_with_early_timers)


def _records_do_not_wait_for_a_late_input() -> Plant:
    """Skip the table waits too, because they would hide the bug in a stream-table join."""
    return instead(WaitingRecords, "ready", lambda self, _, count_max: self._merge(lambda _: True, count_max))


@pytest.mark.parametrize(
    ("name", "plant"),
    [
        ("stream_table_join", _only_the_results_of_calls_wait),
        ("stream_join", _only_the_results_of_calls_wait),
        ("table_join", _steps_that_share_a_store_are_in_different_stages),
        ("process_with_stream_time", _timers_do_not_wait_for_their_stage),
        ("stream_table_join", _records_do_not_wait_for_a_late_input),
    ],
)
def test_varying_the_timing_catches_a_planted_bug(name: str, plant: Callable[[], Plant]) -> None:
    with plant():
        assert changing_timings(name)


@pytest.mark.integration
@pytest.mark.slow
@pytest.mark.parametrize("plant", [_only_the_results_of_calls_wait, _records_do_not_wait_for_a_late_input])
def test_the_simulator_catches_a_planted_bug(plant: Callable[[], Plant]) -> None:
    with plant():
        results = (
            results_with_and_without_faults("stream_table_join", seed, is_async=True) for seed in (1, 2, 3)
        )
        assert any(with_faults != without_faults for with_faults, without_faults in results)
