"""Tests that `retention` keeps closed windows available to queries without changing what an aggregation
emits."""

from datetime import timedelta
from random import Random
from typing import Any

import pytest

from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    TimeWindows,
    Topic,
    TopologyTestDriver,
    Windowed,
)
from ottla.streams.group.topology_message import changelog_configs
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

PULSES = Topic("pulses", key=str, value=int)
BREATHS = Topic("breaths", key=str, value=int)
COUNTS = Topic("counts", key=str, value=int)
MILLISECOND = timedelta(milliseconds=1)
MINUTE = timedelta(minutes=1)
HOUR = timedelta(hours=1)
MINUTE_MS = 60_000
EACH_KIND = [
    TimeWindows(MINUTE, grace=timedelta(0)),
    SlidingWindows(MINUTE, grace=timedelta(0)),
    SessionWindows(MINUTE, grace=timedelta(0)),
]


def sums(app: App, windows: Any, kind: str, retention: timedelta | None) -> Any:
    """Add a windowed sum. `kind` is "cogroup", or the value for `emit`."""
    pulses: Any = app.stream(PULSES).group_by_key()
    if kind != "cogroup":
        return pulses.windowed_by(windows, emit=kind, retention=retention, late="drop").sum("sums")

    def add(total: int, value: int) -> int:
        return total + value

    both = pulses.cogroup(add).cogroup(app.stream(BREATHS).group_by_key(), add)
    merge = [add] if isinstance(windows, SessionWindows) else []
    return both.windowed_by(windows, retention=retention, late="drop").aggregate(
        "sums", int, *merge, value=int
    )


@pytest.mark.parametrize(("retention", "count"), [(None, 1), (5 * MINUTE, 1), (HOUR, 12)])
def test_a_query_returns_the_means_within_the_retention_period(
    retention: timedelta | None, count: int
) -> None:
    app = App("ward")
    groups = app.stream(PULSES).group_by_key()
    means = groups.windowed_by(
        TimeWindows(5 * MINUTE, grace=timedelta(0)), retention=retention, late="drop"
    ).mean("means")

    driver = TopologyTestDriver(app)
    for minute in range(180):
        driver.send(PULSES, 72, key="ana", timestamp_ms=minute * MINUTE_MS)
    driver.advance(24 * HOUR)  # the wall clock expires nothing

    assert list(dict(driver.query(means).windows("ana")).values()) == [72.0] * count


@pytest.mark.parametrize("kind", ["update", "close", "cogroup"])
@pytest.mark.parametrize("windows", EACH_KIND)
def test_the_store_and_its_changelog_retain_every_kind_of_window(windows: Any, kind: str) -> None:
    app = App("ward")
    table = sums(app, windows, kind, HOUR)

    driver = TopologyTestDriver(app)
    for minute in range(10, 200, 25):
        driver.send(PULSES, minute, key="ana", timestamp_ms=minute * MINUTE_MS)

    assert sorted(dict(driver.query(table)).values()) == [135, 160, 185]
    assert changelog_configs(app.topology.stores["sums"])["retention.ms"] == str(
        (7 * 24 + 1) * 60 * MINUTE_MS
    )


@pytest.mark.parametrize("kind", ["update", "close", "cogroup"])
@pytest.mark.parametrize(
    ("windows", "minutes"),
    [
        (TimeWindows(5 * MINUTE, grace=MINUTE), 6),
        (SlidingWindows(5 * MINUTE, grace=MINUTE), 11),
        (SessionWindows(5 * MINUTE, grace=MINUTE), 6),
    ],
)
def test_a_retention_below_the_default_is_rejected(windows: Any, minutes: int, kind: str) -> None:
    sums(App("ward"), windows, kind, minutes * MINUTE)
    with pytest.raises(ValueError, match=f"must be at least 0:{minutes:02}:00"):
        sums(App("ward"), windows, kind, minutes * MINUTE - MILLISECOND)


def test_a_plain_number_is_rejected_as_a_retention_period() -> None:
    retention: Any = 3600
    with pytest.raises(TypeError, match="Pass a timedelta"):
        sums(App("ward"), TimeWindows(MINUTE, grace=timedelta(0)), "update", retention)


def emitted(windows: Any, kind: str, retention: timedelta | None, seed: int) -> list[Any]:
    """Return the results for out-of-order records, many of which hit a window's closing millisecond."""
    app = App("ward")
    results: list[Any] = []
    table = sums(app, windows, kind, retention)
    table.to_stream(deletions=True).foreach(lambda *result: results.append(result))
    # A table aggregation subtracts each window's old value, so it shows changes in those too.
    totals = table.group_by(lambda _: "all", key=str).sum("totals")
    totals.to_stream().foreach(lambda *result: results.append(result))

    random = Random(seed)
    driver = TopologyTestDriver(app)
    for number in range(100):
        topic = random.choice([PULSES, BREATHS]) if kind == "cogroup" else PULSES
        timestamp_ms = max(0, number // 2 - random.randrange(10))
        driver.send(topic, random.randrange(1, 1000), key=random.choice("abc"), timestamp_ms=timestamp_ms)
    return results


@pytest.mark.parametrize("seeds", [range(1), pytest.param(range(1, 20), marks=pytest.mark.slow)])
@pytest.mark.parametrize("kind", ["update", "close", "cogroup"])
@pytest.mark.parametrize(
    "windows",
    [
        TimeWindows(2 * MILLISECOND, grace=timedelta(0)),
        TimeWindows(4 * MILLISECOND, advance=MILLISECOND, grace=MILLISECOND),
        SlidingWindows(2 * MILLISECOND, grace=MILLISECOND),
        SessionWindows(2 * MILLISECOND, grace=MILLISECOND),
    ],
)
def test_retention_does_not_change_the_emitted_results(windows: Any, kind: str, seeds: range) -> None:
    for seed in seeds:
        assert emitted(windows, kind, HOUR, seed) == emitted(windows, kind, None, seed), seed


def test_a_lagging_cogroup_stream_does_not_overwrite_a_retained_window() -> None:
    app = App("ward")
    table = sums(app, TimeWindows(MINUTE, grace=timedelta(0)), "cogroup", HOUR)

    driver = TopologyTestDriver(app)
    driver.send(PULSES, 72, key="ana", timestamp_ms=0)
    driver.send(PULSES, 80, key="ana", timestamp_ms=10 * MINUTE_MS)
    driver.send(BREATHS, 12, key="ana", timestamp_ms=0)

    assert driver.query(table)[Windowed("ana", 0, MINUTE_MS)] == 72


@pytest.mark.parametrize(
    ("windows", "first_retention"),
    [*((windows, HOUR) for windows in EACH_KIND), (TimeWindows(MINUTE, grace=timedelta(0)), None)],
)
def test_a_restart_restores_closed_windows_without_emitting_them_again(
    windows: Any, first_retention: timedelta | None
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, COUNTS.name)
        start_ms = (int(node.world.wall_s()) // 60 - 60) * MINUTE_MS

        for retention, minutes in [(first_retention, (5, 10, 15)), (HOUR, (20, 25))]:
            app = App("ward", bootstrap_servers=SERVERS, state_store="memory")
            table = sums(app, windows, "close", retention)
            table.to_stream().map(lambda window, total: (window.key, total)).to(COUNTS)
            for minute in minutes:
                await node.producer.send(
                    PULSES, minute, key="ana", timestamp_ms=start_ms + minute * MINUTE_MS
                )
            running = await node.start(app)
            retained = sorted(total for _, total in running.runner.replicas("sums")[0].store.items())
            await running.stop()

        assert retained == [5, 10, 15, 20, 25]
        assert [total for _, total in await node.read(COUNTS)] == [5, 10, 15, 20]

    with_a_node(check)
