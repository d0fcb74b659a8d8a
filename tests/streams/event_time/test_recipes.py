"""Tests that the event-time limitations in docs/streams/ exist, and that their recipes work."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import App, TimeWindows, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

RAW, PULSES, BEDS, OUT = (Topic(name, key=str, value=int) for name in ("raw", "pulses", "beds", "out"))
SECOND = timedelta(seconds=1)


async def service(pulse: int) -> int:
    return pulse


@pytest.mark.parametrize(("recipe", "counted"), [(None, 11), ("stop", 20), ("step", 20)])
def test_an_upstream_service_backlog_is_counted_only_if_a_recipe_is_applied(
    recipe: str | None, counted: int
) -> None:
    async def catch_up(node: SimulatedNode, topic: Topic[str, int]) -> None:
        for partition in range(2):
            for second in range(10):
                await node.producer.send(
                    topic, 70, key="ana", partition=partition, timestamp_ms=1_000 * second
                )
            await node.settle()

    async def check(node: SimulatedNode) -> None:
        await node.create(RAW.name, PULSES.name, partitions=2)
        app = App("ward", bootstrap_servers=SERVERS)
        pulses = app.stream(RAW).map_values_async(service) if recipe == "step" else app.stream(PULSES)
        counts = (
            pulses.group_by(lambda _: "all", key=str)
            .windowed_by(TimeWindows(SECOND, grace=timedelta(0)), late="drop")
            .count("counts")
        )
        counts.to_stream().map(lambda window, n: (repr(window), n), key=str, value=int).to(OUT)
        if recipe is None:
            await node.start(app)
        await catch_up(node, RAW if recipe == "step" else PULSES)
        if recipe is not None:
            await node.start(app)
        assert sum(dict(await node.read(OUT)).values()) == counted

    with_a_node(check)


@pytest.mark.parametrize(
    ("recipe", "joined"),
    [
        ({}, ["live"]),
        ({"timestamp": lambda record: record.value}, ["backlog", "live"]),
        ({"timestamp": lambda _: 0}, ["backlog", "live"]),
        ({"history": timedelta(days=1)}, []),
    ],
)
def test_each_recipe_joins_a_record_older_than_its_row_the_same_way_live_and_in_a_backlog(
    recipe: dict[str, Any], joined: list[str]
) -> None:
    async def admit(node: SimulatedNode, key: str) -> None:
        await node.producer.send(BEDS, 1_000, key=key, timestamp_ms=3_000)
        await node.settle()
        await node.producer.send(PULSES, 70, key=key, timestamp_ms=2_000)

    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        app.stream(PULSES).join(
            app.table(BEDS, name="beds", late="drop", **recipe), max, value=int, late="drop"
        ).to(OUT)
        await admit(node, "backlog")
        await node.start(app)
        await admit(node, "live")
        assert [key for key, _ in await node.read(OUT)] == joined

    with_a_node(check)


@pytest.mark.parametrize("has_repartition", [False, True])
def test_a_repartition_decouples_a_branch_from_a_blocked_join(*, has_repartition: bool) -> None:
    def look_up(_: int) -> str:
        raise ConnectionRefusedError

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        app = App("ward", bootstrap_servers=SERVERS)
        beds = app.stream(BEDS).select_key(look_up).to_table("beds")
        pulses = app.stream(PULSES)
        pulses.to(OUT)
        (pulses.repartition("for-join") if has_repartition else pulses).join(beds, max)
        await node.send(BEDS, ana=7)
        await node.start(app)
        await node.send(PULSES, ana=0)
        assert bool(await node.read(OUT)) == has_repartition

    with_a_node(check)


def test_an_alarm_fires_within_two_idle_periods_after_the_grace_period_if_no_records_arrive() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        app = App("ward", bootstrap_servers=SERVERS)
        alarm = asyncio.Event()
        windows = TimeWindows(3 * SECOND, grace=2 * SECOND)
        grouped = (
            app.stream(PULSES).group_by_key().windowed_by(windows, emit="close", idle=2 * SECOND, late="drop")
        )
        grouped.count("counts").to_stream().foreach(lambda _key, _count: alarm.set())
        await node.start(app)
        await node.producer.send(PULSES, 0, key="ana", timestamp_ms=0)
        sent_s = node.world.loop.time()
        await asyncio.wait_for(alarm.wait(), 60)
        assert 5 <= node.world.loop.time() - sent_s <= 5 + 2 * 2

    with_a_node(check)
