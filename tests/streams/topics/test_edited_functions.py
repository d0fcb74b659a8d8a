"""Tests that a table aggregation subtracts exactly what it added, even after its functions were edited."""

import asyncio
from collections import Counter
from collections.abc import Callable
from datetime import timedelta
from random import Random
from typing import Any

import pytest

from ottla.client import Admin
from ottla.protocol.ids import TopicPartition
from ottla.sim.streams.process import ProcessFault
from ottla.streams import App, Table, TimeWindows, Topic, TopologyTestDriver
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.seeded import blocks

PULSES, BEDS, OUT = (Topic(name, key=str, value=int) for name in ("pulses", "beds", "out"))
PAIRS = "ward-alarms-pairs-changelog"
MINUTE = timedelta(minutes=1)


def count_above(threshold: int, **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    high = app.table(PULSES, name="latest").filter(lambda pulse: pulse > threshold)
    high.group_by(lambda _: "high", key=str).count("alarms").to(OUT)
    return app


async def deploy(node: SimulatedNode, app: App, **pulses: int) -> dict[str, int]:
    """Run a version, write these rows, and return the latest result for each group."""
    process = await node.start(app)
    await node.send(PULSES, **pulses)
    results = dict(await node.read(OUT))
    await process.stop()
    return results


@pytest.mark.integration
@pytest.mark.parametrize("optimization", ["none", "all"])
@pytest.mark.parametrize(("old", "new"), [(120, 100), (100, 120)], ids=["looser", "stricter"])
def test_a_count_returns_to_zero_after_its_filter_was_edited(old: int, new: int, optimization: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await deploy(node, count_above(old, topology_optimization=optimization), ana=110, ben=110, eva=130)
        edited = count_above(new, topology_optimization=optimization)
        assert await deploy(node, edited, ana=70, ben=70, eva=70) == {"high": 0}

    with_a_node(check)


@pytest.mark.integration
@pytest.mark.parametrize("optimization", ["none", "all"])
def test_rewinding_the_table_applies_an_edit_to_all_rows(optimization: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await deploy(node, count_above(120, topology_optimization=optimization), ana=110, ben=110, eva=130)
        edited = count_above(100, topology_optimization=optimization)
        assert await deploy(node, edited) == {"high": 1}
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.alter_group_offsets("ward", {TopicPartition(PULSES.name, 0): 0})
        assert await deploy(node, edited) == {"high": 3}

    with_a_node(check)


@pytest.mark.integration
def test_missing_pairs_are_filled_from_the_table_even_if_that_is_interrupted() -> None:
    rows = {f"patient-{number}": 130 for number in range(40)}

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await deploy(node, count_above(120), **rows, ana=110)
        await node.delete(PAIRS)

        process = await node.start(count_above(120, commit_interval_ms=0), is_paused=True)
        await node.send(PULSES, **{"patient-9": 70})
        process.is_paused = False
        while not process.runner.health.reason.startswith("A task is restoring"):
            await asyncio.sleep(0.0005)
        await asyncio.sleep(0.03)
        await process.end(ProcessFault.REPLACE)
        await asyncio.sleep(15)  # its last transaction times out
        assert 0 < len(await node.read(Topic(PAIRS))) < len(rows)

        assert await deploy(node, count_above(120)) == {"high": 39}
        assert len(await node.read(Topic(PAIRS))) <= len(rows) + 2  # no row was written twice
        assert await deploy(node, count_above(100), **dict.fromkeys([*rows, "ana"], 70)) == {"high": 0}

    with_a_node(check)


Threshold = Callable[[int], bool]
SHAPES: dict[str, Callable[[Any, Any, Threshold], Table[str, int]]] = {
    "filter": lambda pulses, _, is_high: pulses.filter(is_high),
    "stored filter": lambda pulses, _, is_high: pulses.filter(is_high, name="high"),
    "filter and mapping": lambda pulses, _, is_high: pulses.filter(is_high).map_values(abs, value=int),
    "mapping": lambda pulses, _, is_high: pulses.map_values(lambda n: n if is_high(n) else None, value=int),
    "join": lambda pulses, beds, is_high: beds.join(pulses.filter(is_high), lambda _, n: n, value=int),
    "left join": lambda pulses, beds, is_high: beds.left_join(
        pulses.filter(is_high), lambda _, n: n, value=int
    ),
}


@pytest.mark.parametrize("seed", blocks(20, quick=2))
@pytest.mark.parametrize("shape", SHAPES)
def test_each_row_counts_as_the_functions_decided_when_it_last_changed(shape: str, seed: int) -> None:
    random, version = Random(seed), {"threshold": 5, "groups": 2}
    app = App("ward")
    high = SHAPES[shape](app.table(PULSES), app.table(BEDS), lambda pulse: pulse > version["threshold"])
    groups = high.group_by(lambda pulse: pulse % version["groups"], key=int)
    counts, sums = groups.count("counts"), groups.sum("sums")
    driver = TopologyTestDriver(app)
    for patient in "abcd":
        driver.send(BEDS, 1, key=patient)

    added: dict[str, tuple[int, int]] = {}
    for _ in range(60):
        if random.random() < 0.2:
            version.update(threshold=random.randrange(10), groups=random.randint(1, 3))
        patient, pulse = random.choice("abcd"), random.randrange(10)
        driver.send(PULSES, pulse, key=patient)
        added.pop(patient, None)
        if pulse > version["threshold"]:
            added[patient] = pulse % version["groups"], pulse

        expected = Counter(group for group, _ in added.values())
        assert {group: count for group, count in driver.query(counts).items() if count} == expected
        assert sum(driver.query(sums).values()) == sum(pulse for _, pulse in added.values())


def test_a_row_that_a_filter_keeps_rejecting_causes_no_output() -> None:
    app = App("ward")
    high = app.table(PULSES, name="latest").filter(lambda pulse: pulse > 120)
    high.to(BEDS)
    high.group_by(lambda _: "high", key=str).count("alarms").to(OUT)
    driver = TopologyTestDriver(app)
    for pulse in (70, 71):
        driver.send(PULSES, pulse, key="ana")
    assert not any(map(driver.read_records, [Topic(BEDS.name), Topic(OUT.name), Topic(PAIRS)]))


def test_a_new_key_of_an_aggregation_subtracts_nothing() -> None:
    app = App("ward")
    patients = (
        app.stream(PULSES).group_by_key().count("beats").group_by(lambda _: "all", key=str).count("all")
    )
    driver = TopologyTestDriver(app)
    for patient in ("ana", "luis", "ana", "eva"):
        driver.send(PULSES, 70, key=patient)
    assert driver.query(patients)["all"] == 3


def test_the_pairs_of_windows_survive_an_edit_and_are_deleted_after_their_windows() -> None:
    app, version = App("ward"), {"threshold": 1}
    minutes = app.stream(PULSES).group_by_key().windowed_by(TimeWindows(MINUTE, grace=MINUTE), late="drop")
    busy = minutes.count("beats").filter(lambda count: count > version["threshold"])
    alarms = busy.group_by(lambda _: "busy", key=str).count("alarms")
    driver = TopologyTestDriver(app)
    for minute in range(50):
        driver.send(PULSES, 1, key="ana", timestamp_ms=minute * 60_000)
        version["threshold"] = 0
        driver.send(PULSES, 1, key="ana", timestamp_ms=minute * 60_000)
        version["threshold"] = 1

    assert driver.query(alarms)["busy"] == 50
    assert sum(value is not None for value in dict(driver.read(Topic(PAIRS))).values()) <= 3
