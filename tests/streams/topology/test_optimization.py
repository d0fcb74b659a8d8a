"""Tests that optimized topologies use fewer topics and produce the same results."""

from datetime import timedelta

import pytest

from ottla.streams import App, JoinWindows, TopologyTestDriver
from ottla.streams.settings import Optimization
from ottla.testing.streams import SimulatedTestDriver
from tests.streams.comparison.inputs import RECORDED_INPUTS
from tests.streams.comparison.outputs import output_of, recorded_outputs
from tests.streams.comparison.topologies import LEFT, OUT, RIGHT, both, text

pytestmark = pytest.mark.integration


def test_a_single_store_self_join_matches_kafka_streams_with_two_stores() -> None:
    name, left_out = "stream_join_with_itself", ("|", "app-near-other-join-store-changelog")
    lines = output_of(name, RECORDED_INPUTS, topology_optimization="all")
    expected = [line for line in recorded_outputs()[name] if not line.startswith(left_out)]
    assert [line for line in lines if not line.startswith("|")] == expected


def by_value(optimization: Optimization) -> App:
    app = App("app", topology_optimization=optimization)
    stream = app.stream(LEFT).select_key(text)
    stream.group_by_key().count("counts").map_values(text).to(RIGHT)
    stream.join(
        stream,
        both,
        within=JoinWindows(before=timedelta(hours=1)),
        name="near",
        grace=timedelta(0),
        late="drop",
    ).to(OUT)
    return app


def test_steps_on_one_stream_share_the_first_repartition_topic() -> None:
    optimized, plain = by_value("all"), TopologyTestDriver(by_value("none"))
    assert list(optimized.topology.repartition_topics) == ["counts-repartition"]
    with SimulatedTestDriver(optimized) as simulated:
        for driver in (simulated, plain):
            for time, value in enumerate("abaa"):
                driver.send(LEFT, value, timestamp_ms=time)
        assert simulated.read(RIGHT) == plain.read(RIGHT) != []
        assert simulated.read(OUT) == plain.read(OUT) != []
