"""Runs the compared topologies both in the simulator and without faults."""

from collections.abc import Sequence

from ottla.streams import App, Topic, TopologyTestDriver
from ottla.streams.testing.topology_test_driver import Driver
from ottla.streams.topology.graph import Sink, Topology
from ottla.testing.streams import SimulatedTestDriver
from tests.streams.comparison.inputs import Input, as_one_backlog, inputs
from tests.streams.comparison.timings import add_async_steps
from tests.streams.comparison.topologies import LEFT, RIGHT, TOPOLOGIES

Results = list[tuple[str, bytes | None, bytes | None, int]]
"""Topic, key, value and timestamp of records."""


def results_with_and_without_faults(
    name: str, seed: int, *, is_async: bool = False
) -> tuple[Results, Results]:
    """Run a topology twice with the same input. With an even seed, its state is on disk.

    With `is_async`, the simulated one has asynchronous steps, and gets both topics in long backlogs.
    """
    app = App("app", state_store="memory" if seed % 2 else "lmdb")
    TOPOLOGIES[name](app)
    records, plain = list(inputs(seed, count=40)), TopologyTestDriver(app)
    records = as_one_backlog(records) if is_async else records
    _send(plain, app.topology, records)
    sinks = [app.topology.topic(node.topic) for node in app.topology.nodes.values() if isinstance(node, Sink)]
    topics = sorted(topic for topic in {*sinks, *plain.written} if not topic.startswith("app-"))
    if is_async:
        add_async_steps(app.topology, "source")
    with SimulatedTestDriver(app, seed=seed) as simulated:
        _send(simulated, app.topology, records)
        return _results(simulated, topics), _results(plain, topics)


def _send(driver: Driver, topology: Topology, records: Sequence[Input]) -> None:
    read = {topic for each in topology.subtopologies() for topic in each.topics}
    for topic, key, value, timestamp in records:
        driver.send(
            RIGHT if topic == "right" and topic in read else LEFT, value, key=key, timestamp_ms=timestamp
        )


def _results(driver: Driver, topics: Sequence[str]) -> Results:
    return [
        (topic, record.key, record.value, record.timestamp)
        for topic in topics
        for record in driver.read_records(Topic(topic))
    ]
