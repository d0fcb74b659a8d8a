"""Tests that an application reads all partitions, even if its topics have different partition counts or gain
partitions."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest

from ottla.client import Producer
from ottla.streams import App, Topic, TopologyError
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

BEDS, PULSES, ALARMS, OUT = (Topic(name, key=str, value=int) for name in ("beds", "pulses", "alarms", "out"))
NOTICE_S = 6
"""After this time, an application has noticed new partitions."""


async def fill(topic: Topic[str, int], *partitions: int) -> None:
    """Write one record to each partition. Its key is the name of the partition."""
    async with Producer(bootstrap_servers=SERVERS) as producer:
        for partition in partitions:
            await producer.send(topic, 1, key=f"{topic.name[0]}{partition}", partition=partition)


async def keys(node: SimulatedNode) -> list[str]:
    await asyncio.sleep(NOTICE_S)
    return sorted(key for key, _ in await node.read(OUT))


@pytest.mark.parametrize("optimization", ["none", "all"])
def test_merged_topics_can_have_different_partition_counts(optimization: Any) -> None:
    app = App("ward", bootstrap_servers=SERVERS, topology_optimization=optimization)
    app.table(ALARMS, name="alarms").to_stream().merge(app.stream(BEDS)).merge(app.stream(PULSES)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(ALARMS.name, BEDS.name)
        await fill(ALARMS, 0)
        await node.create(PULSES.name, partitions=3)
        await fill(BEDS, 0)
        await fill(PULSES, 0, 1, 2)
        await node.start(app)
        assert await keys(node) == ["a0", "b0", "p0", "p1", "p2"]
        await node.grow(BEDS.name, partitions=2)
        await fill(BEDS, 1)
        assert await keys(node) == ["a0", "b0", "b1", "p0", "p1", "p2"]

    with_a_node(check)


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize(("optimization", "pulse_partitions"), [("all", 1), ("all", 3), ("none", 3)])
def test_adding_partitions_to_a_table_topic_stops_the_application(
    optimization: Any, pulse_partitions: int, is_running: bool
) -> None:
    app = App("ward", bootstrap_servers=SERVERS, topology_optimization=optimization)
    app.table(BEDS, name="beds").to_stream().merge(app.stream(PULSES)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name)
        await node.create(PULSES.name, partitions=pulse_partitions)
        await fill(BEDS, 0)
        process = await node.start(app)
        if not is_running:
            await process.stop()
        await node.grow(BEDS.name, partitions=2)
        with pytest.raises(
            TopologyError, match="beds has 2 partitions, but had 1 when the table beds was created"
        ):
            await (keys(node) if is_running else node.start(app))

    with_a_node(check)


def test_a_join_can_be_merged_with_a_topic_that_has_more_partitions() -> None:
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).left_join(app.table(BEDS), lambda pulse, _: pulse).merge(app.stream(ALARMS)).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, PULSES.name)
        await node.create(ALARMS.name, partitions=2)
        await fill(PULSES, 0)
        await fill(ALARMS, 0, 1)
        await node.start(app)
        assert await keys(node) == ["a0", "a1", "p0"]

    with_a_node(check)


def test_a_global_table_reads_newly_added_partitions() -> None:
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).join(app.global_table(BEDS), max, on=lambda _: "b1").to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, PULSES.name)
        await node.start(app)
        await node.grow(BEDS.name, partitions=2)
        await fill(BEDS, 1)
        await asyncio.sleep(NOTICE_S + 1)
        await fill(PULSES, 0)
        assert await keys(node) == ["p0"]

    with_a_node(check)


@pytest.mark.parametrize("reset", ["latest", timedelta(seconds=1)])
def test_auto_offset_reset_does_not_skip_records_in_newly_added_partitions(reset: Any) -> None:
    app = App("ward", bootstrap_servers=SERVERS, auto_offset_reset=reset)
    app.stream(PULSES).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        await fill(PULSES, 0, 1)
        await node.settle()
        await (await node.start(app)).stop()
        await node.grow(PULSES.name, partitions=4)
        await fill(PULSES, 2, 3)
        await node.settle()
        await node.start(app)
        assert await keys(node) == ["p2", "p3"]

    with_a_node(check)
