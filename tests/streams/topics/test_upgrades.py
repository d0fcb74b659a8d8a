"""Tests that a new application version loses no records or state, and is rejected if it can't continue."""

import asyncio
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.configs import describe_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.streams import App, TimeWindows, Topic, TopologyError
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.quiet_week import DEPLOY_S, SHORT_EXPIRY, WEEK_S

pytestmark = pytest.mark.integration

PULSES, OUT = Topic("pulses", key=str, value=int), Topic("out", key=str, value=int)
MINUTE, DAY = timedelta(minutes=1), timedelta(days=1)
Steps = Callable[[App], object]


def create(steps: Steps) -> App:
    app = App("ward", bootstrap_servers=SERVERS)
    steps(app)
    return app


def joined_windows(app: App) -> None:
    groups = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(TimeWindows(2 * MINUTE, grace=timedelta(0)), late="drop")
    )
    groups.count("beats").join(groups.count("other"), max)


def windows(emit: Any = "update", **options: timedelta) -> Steps:
    chosen = TimeWindows(2 * MINUTE, **{"grace": timedelta(0), **options})
    return lambda app: (
        app.stream(PULSES).group_by_key().windowed_by(chosen, emit=emit, late="drop").count("beats")
    )


def table(history: timedelta | None = None) -> Steps:
    return lambda app: app.table(PULSES, name="beats", history=history, late="drop")


def grouped(name: str) -> Steps:
    return lambda app: app.table(PULSES, name="beats").group_by(str, key=str).count(name)


def count(app: App) -> None:
    app.stream(PULSES).group_by_key().count("beats").to(OUT)


def spread_and_count(app: App) -> None:
    app.stream(PULSES).repartition("spread").group_by_key().count("beats").to(OUT)


async def run_version(node: SimulatedNode, steps: Steps) -> None:
    await node.send(PULSES, ana=72)
    await (await node.start(create(steps))).stop()


@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        (table(DAY), table(MINUTE), "beats previously had a history of 86400000 ms"),
        (windows(), windows(advance=MINUTE), "beats is incompatible with its stored state"),
        (windows("close"), windows("update"), "beats is holding back the results"),
        (table(), grouped("wards"), "wards would subtract values of beats"),
        (
            count,
            lambda app: app.table(PULSES, name="latest"),
            "latest would be missing the records from pulses",
        ),
        (grouped("rooms"), grouped("wards"), "wards would subtract values of beats"),
    ],
    ids=[
        "shorter history",
        "other advance",
        "no final results",
        "new group",
        "stream to table",
        "renamed group",
    ],
)
def test_a_change_that_would_produce_wrong_results_is_rejected(old: Steps, new: Steps, reason: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, old)
        with pytest.raises(TopologyError, match=reason):
            await run_version(node, new)
        node.processes.clear()
        await run_version(node, old)

    with_a_node(check)


@pytest.mark.parametrize(
    ("unreadable", "advice"),
    [("latest", "run `reset`"), ("sums", "run `reset`"), ("highest", "Rename the step")],
)
def test_unreadable_table_or_aggregation_state_needs_a_reset(unreadable: str, advice: str) -> None:
    def version(changed: str | None) -> Steps:
        def type_of(store: str) -> Any:
            return dict[str, int] if store == changed else list[int]

        def steps(app: App) -> None:
            pulses = app.stream(PULSES)
            latest = pulses.map_values(lambda pulse: [pulse], value=type_of("latest")).to_table("latest")
            groups = latest.group_by(lambda _: "all", key=str)
            groups.aggregate("sums", list, lambda *_: [1], lambda *_: [0], value=type_of("sums"))
            pulses.group_by_key().aggregate("highest", list, lambda *_: [1], value=type_of("highest"))

        return steps

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, version(None))
        with pytest.raises(TopologyError, match=f"{unreadable} can't read its stored state.*{advice}"):
            await run_version(node, version(unreadable))

    with_a_node(check)


@pytest.mark.parametrize(
    ("old", "new", "config", "expected"),
    [
        (windows(), windows(grace=9 * DAY - 2 * MINUTE), "retention.ms", "1382400000"),
        (table(DAY), table(9 * DAY), "min.compaction.lag.ms", "864000000"),
        (windows(), joined_windows, "retention.ms", "-1"),
    ],
)
def test_changelog_retention_grows_with_the_step_retention(
    old: Steps, new: Steps, config: str, expected: str
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, old)
        await run_version(node, new)
        changelog = ConfigResource(ConfigResourceType.TOPIC, "ward-beats-changelog")
        entries = (await cluster_of(node.producer).call(describe_configs([changelog])))[changelog]
        assert {each.name: each.value for each in entries}[config] == expected

    with_a_node(check)


def test_records_left_in_a_removed_repartition_stop_the_new_version_and_survive_for_a_rollback() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, spread_and_count)
        await node.send(Topic("ward-spread-repartition", key=str, value=int), ana=72)
        with pytest.raises(TopologyError, match="ward-spread-repartition has unprocessed records"):
            await node.start(create(count))
        node.processes.clear()
        await run_version(node, spread_and_count)
        await run_version(node, count)
        assert (await node.read(OUT))[-1] == ("ana", 4)

    with_a_node(check)


def test_deleting_a_removed_repartition_lets_the_new_version_start() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, spread_and_count)
        await node.send(Topic("ward-spread-repartition", key=str, value=int), ana=72)
        await node.delete("ward-spread-repartition")
        await run_version(node, count)
        assert (await node.read(OUT))[-1] == ("ana", 2)

    with_a_node(check)


def test_moving_a_step_behind_a_repartition_does_not_suggest_a_reset(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, count)
        await run_version(node, spread_and_count)
        assert await node.read(OUT) == [("ana", 1), ("ana", 2)]

    with_a_node(check)
    assert "reset" not in caplog.text


def test_a_table_aggregation_cannot_be_added_back_after_missing_changes() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await run_version(node, grouped("wards"))
        await run_version(node, table())
        with pytest.raises(TopologyError, match="wards would subtract values of beats"):
            await run_version(node, grouped("wards"))

    with_a_node(check)


@pytest.mark.parametrize(("after_s", "warnings"), [(0, 0), (WEEK_S, 1)])
def test_a_rollback_warns_if_the_offsets_of_a_dropped_input_have_expired(
    caplog: pytest.LogCaptureFixture, after_s: int, warnings: int
) -> None:
    orders = Topic("orders", key=str, value=int)

    def with_orders(app: App) -> None:
        count(app)
        app.stream(orders).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.send(PULSES, ana=72)
        await node.send(orders, luis=1)
        for steps, runs_s in (with_orders, 0), (count, after_s), (with_orders, 0):
            process = await node.start(create(steps))
            await asyncio.sleep(runs_s)
            await process.stop()
            await asyncio.sleep(DEPLOY_S)

    with_a_node(check, SHORT_EXPIRY)
    assert caplog.text.count("has no committed offset for") == warnings
