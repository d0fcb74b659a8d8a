"""Tests that topologies have the same steps, results and changelogs as in Kafka Streams."""

import pytest

from tests.streams.comparison.inputs import RECORDED_INPUTS, inputs
from tests.streams.comparison.kafka_streams import run_kafka_streams
from tests.streams.comparison.outputs import COMPARED, by_topology, output_of, recorded_outputs
from tests.streams.comparison.planted import BUGS, PlantedBug

pytestmark = pytest.mark.integration


@pytest.mark.parametrize("name", COMPARED)
def test_topology_output_matches_kafka_streams(name: str) -> None:
    assert output_of(name, RECORDED_INPUTS) == recorded_outputs()[name]


@pytest.mark.parametrize("bug", BUGS, ids=str)
def test_the_comparison_catches_a_planted_bug(bug: PlantedBug) -> None:
    with bug.plant():
        assert output_of(bug.topology, RECORDED_INPUTS) != recorded_outputs()[bug.topology]


@pytest.mark.integration
@pytest.mark.needs("kafka", "kafka-streams-test-utils")
@pytest.mark.slow
def test_results_match_kafka_streams_for_other_inputs() -> None:
    records = list(inputs(seed=26, count=500))
    outputs = by_topology(run_kafka_streams(records).splitlines())
    assert {name: output_of(name, records) for name in COMPARED} == outputs
