"""Tests that a new repartition stops an application only if it may move keys away from their state."""

import asyncio
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import (
    App,
    Context,
    SessionWindows,
    StateStore,
    Stream,
    TimeWindows,
    Topic,
    TopologyError,
)
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.streams.topics.test_partitioners import BEDS, PULSES, write

pytestmark = pytest.mark.integration

OUT = Topic("out", key=str, value=int)
NULLABLE_PULSES: Topic[str, Any] = Topic(PULSES.name, key=str, value=int | None)
TOTALS = StateStore("beats", key=str, value=int)
PATIENTS = [f"patient-{number}" for number in range(12)]
HOUR = timedelta(hours=1)
MOVED = r"ward-by-key-repartition may send keys away from their state in beats.*run `reset`, or undo"
Steps = Callable[[App, Stream[str, int]], object]


class Total:
    """Keeps one total for each task, under a key that no record has."""

    def __init__(self, context: Context[str, int]) -> None:
        self.totals = context.store(TOTALS)

    def process(self, _: str, pulse: int) -> None:
        self.totals["all"] = self.totals.get("all", 0) + pulse


def count(_: App, pulses: Stream[str, int]) -> None:
    pulses.group_by_key().count("beats").to(OUT)


def windows(chosen: TimeWindows | SessionWindows) -> Steps:
    return lambda _, pulses: pulses.group_by_key().windowed_by(chosen, late="drop").count("beats")


def table(_: App, pulses: Stream[str, int]) -> None:
    pulses.to_table("beats").group_by(str, key=str).count("wards")


def join(app: App, pulses: Stream[str, int]) -> None:
    pulses.join(app.table(BEDS, name="beats"), max)


def total(_: App, pulses: Stream[str, int]) -> None:
    pulses.process(Total, TOTALS)


def version(steps: Steps, repartition: str | None = None, **options: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS)
    pulses = app.stream(NULLABLE_PULSES)
    steps(app, pulses.repartition(repartition, **options) if repartition else pulses)
    return app


async def build_state(node: SimulatedNode, app: App, client: str) -> None:
    await node.create(PULSES.name, BEDS.name, OUT.name, partitions=3)
    for topic in BEDS, PULSES:
        await write(node, topic, client, PATIENTS)
    await (await node.start(app)).stop()


every_store = pytest.mark.parametrize(
    "steps",
    [count, windows(TimeWindows(HOUR, grace=HOUR)), windows(SessionWindows(HOUR, grace=HOUR)), table, join],
    ids=["count", "windows", "sessions", "table", "join"],
)


@every_store
def test_a_new_repartition_that_moves_keys_is_rejected_and_can_be_undone(steps: Steps) -> None:
    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(steps), "librdkafka")
        for _ in range(2):
            with pytest.raises(TopologyError, match=MOVED) as raised:
                await node.start(version(steps, "by-key"))
            assert "patient-" not in str(raised.value)
            node.processes.clear()
        assert (await node.start(version(steps))).runner.health.status == "running"

    with_a_node(check)


@every_store
def test_a_new_repartition_that_leaves_keys_in_place_is_accepted(steps: Steps) -> None:
    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(steps), "java")
        await write(node, PULSES, "librdkafka", PATIENTS)
        assert (await node.start(version(steps, "by-key"))).runner.health.status == "running"
        if steps is count:
            assert dict(await node.read(OUT)) == dict.fromkeys(PATIENTS, 2)

    with_a_node(check)


def test_moving_state_behind_an_existing_repartition_is_checked_too() -> None:
    def count_and_copy(app: App, pulses: Stream[str, int]) -> None:
        count(app, pulses)
        pulses.repartition("by-key").to(BEDS)

    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(count_and_copy), "librdkafka")
        with pytest.raises(TopologyError, match=MOVED):
            await node.start(version(count, "by-key"))

    with_a_node(check)


def test_misplaced_rows_that_have_been_deleted_do_not_prevent_a_repartition() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=3)
        process = await node.start(version(table))
        for value in 1, None:
            await write(node, NULLABLE_PULSES, "librdkafka", PATIENTS, value)
            await node.settle()
        await process.stop()
        assert (await node.start(version(table, "by-key"))).runner.health.status == "running"

    with_a_node(check)


def test_state_that_the_old_version_adds_during_a_rolling_upgrade_is_checked_too() -> None:
    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(count), "java")
        old = await node.start(version(count))
        await node.start(version(count, "by-key"))
        await write(node, PULSES, "librdkafka", range(12))
        await node.settle()
        await old.stop()
        await asyncio.sleep(10)
        with pytest.raises(TopologyError, match=MOVED):
            await node.settle()

    with_a_node(check)


@pytest.mark.parametrize(
    ("steps", "options"),
    [(count, {"partitioner": lambda _, pulse: pulse}), (total, {})],
    ids=["own partitioner", "own keys"],
)
def test_a_new_repartition_is_rejected_if_its_effect_on_state_is_unknown(
    steps: Steps, options: dict[str, Any]
) -> None:
    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(steps), "java")
        with pytest.raises(TopologyError, match=MOVED):
            await node.start(version(steps, "by-key", **options))

    with_a_node(check)


def test_a_repartition_before_a_processor_with_its_own_keys_can_be_renamed() -> None:
    async def check(node: SimulatedNode) -> None:
        await build_state(node, version(total, "spread"), "librdkafka")
        assert (await node.start(version(total, "by-key"))).runner.health.status == "running"

    with_a_node(check)


def test_state_that_was_built_behind_the_new_repartition_does_not_stop_a_restart() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=3)
        await node.producer.send(PULSES, 1, key="ana", partition=0)
        await (
            await node.start(version(lambda app, pulses: total(app, pulses.filter(lambda _: False))))
        ).stop()
        await node.producer.send(PULSES, 1, key="ana", partition=1)
        await node.producer.send(PULSES, 1, key="luis", partition=2)
        for _ in range(2):
            await (await node.start(version(total, "by-key"))).stop()

    with_a_node(check)
