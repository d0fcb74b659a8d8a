"""Tests that with `emit="close"`, an aggregation emits one result per window."""

from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer, TopicPartition
from ottla.streams import (
    App,
    SessionWindows,
    SlidingWindows,
    Table,
    TimeWindows,
    Topic,
    TopologyError,
    TopologyTestDriver,
    Windowed,
)
from ottla.streams.state.backends.storage import MemoryStorage
from ottla.streams.state.stores.closing import ClosingWindowStore
from ottla.streams.state.stores.key_value import log_nothing
from tests.client.running import run
from tests.streams.comparison.with_faults import results_with_and_without_faults
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.waiting import wait_until_async

PULSES, COUNTS = Topic("pulses", key=str, value=int), Topic("counts", key=str, value=int)
BREATHS = Topic("breaths", key=str, value=int)
SECOND, MINUTE = timedelta(seconds=1), timedelta(minutes=1)
DAY_MS = 24 * 60 * 60 * 1000


def counting(windows: Any, **options: Any) -> tuple[TopologyTestDriver, Table[Windowed[str], int]]:
    app = App("ward")
    counts = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(windows, emit="close", late="drop", **options)
        .count("counts")
    )
    counts.to_stream().map(lambda window, count: (f"{window.key}@{window.start_ms}", count)).to(COUNTS)
    return TopologyTestDriver(app), counts


def send(driver: TopologyTestDriver, *timestamps_ms: int) -> None:
    for timestamp_ms in timestamps_ms:
        driver.send(PULSES, 72, key="ana", timestamp_ms=timestamp_ms)


def wait(driver: TopologyTestDriver, seconds: int) -> None:
    for _ in range(seconds):
        driver.advance(SECOND)


def test_a_window_emits_one_result_when_its_grace_period_ends() -> None:
    driver, _ = counting(TimeWindows(MINUTE, grace=SECOND))
    send(driver, 0, 60_999, 1)
    assert driver.read(COUNTS) == []
    send(driver, 61_000, 2, 61_001)
    assert driver.read(COUNTS) == [("ana@0", 2)]


def test_a_query_sees_a_window_before_it_closes() -> None:
    driver, counts = counting(TimeWindows(MINUTE, grace=timedelta(0)))
    send(driver, 0, 1)
    assert dict(driver.query(counts)) == {Windowed("ana", 0, 60_000): 2}


@pytest.mark.parametrize(
    "windows",
    [
        TimeWindows(SECOND, grace=timedelta(0)),
        SlidingWindows(SECOND, grace=timedelta(0)),
        SessionWindows(SECOND, grace=timedelta(0)),
    ],
)
def test_a_much_later_record_closes_a_window_before_it_expires(windows: Any) -> None:
    driver, _ = counting(windows)
    send(driver, 0, 86_400_000)
    assert driver.read(COUNTS) == [("ana@0", 1)]


def test_a_window_closes_on_wall_clock_time_when_its_stream_is_idle() -> None:
    driver, _ = counting(TimeWindows(MINUTE, grace=MINUTE), idle=SECOND)
    send(driver, 0)
    wait(driver, 120)
    assert driver.read(COUNTS) == []
    wait(driver, 1)
    assert driver.read(COUNTS) == [("ana@0", 1)]


@pytest.mark.parametrize(
    "windows",
    [
        TimeWindows(SECOND, grace=timedelta(0)),
        SlidingWindows(SECOND, grace=timedelta(0)),
        SessionWindows(SECOND, grace=timedelta(0)),
    ],
)
def test_late_records_do_not_keep_an_idle_window_open(windows: Any) -> None:
    driver, _ = counting(windows, idle=SECOND)
    send(driver, DAY_MS)
    for timestamp_ms in range(5):
        send(driver, timestamp_ms)
        wait(driver, 1)
    assert [count for _, count in driver.read(COUNTS)] == [1]


def test_a_window_closed_by_the_clock_accepts_no_more_records() -> None:
    driver, _ = counting(TimeWindows(MINUTE, grace=timedelta(0)), idle=SECOND)
    send(driver, 0)
    wait(driver, 61)
    send(driver, 1, 120_000)
    assert driver.read(COUNTS) == [("ana@0", 1)]


def test_a_session_closed_by_the_clock_is_not_merged_into_a_later_one() -> None:
    driver, _ = counting(SessionWindows(10 * SECOND, grace=timedelta(0)), idle=SECOND)
    send(driver, 0)
    wait(driver, 12)
    send(driver, 5_000, 120_000)
    assert driver.read(COUNTS) == [("ana@0", 1), ("ana@5000", 1)]


def joining(held_back_by: str, windows: Any, *, is_stored: bool = False, **settings: Any) -> App:
    """Return an application that joins final counts. The result has 100 for a pulse, and 1 for a breath."""
    app = App("ward", **settings)

    def final_counts(topic: Topic[str, int]) -> Any:
        groups = app.stream(topic).group_by_key()
        if held_back_by == "emit":
            return groups.windowed_by(windows, emit="close", late="drop").count(topic.name)
        return groups.windowed_by(windows, late="drop").count(topic.name).suppress(f"final-{topic.name}")

    pulses, breaths = final_counts(PULSES), final_counts(BREATHS)
    if is_stored:
        breaths = breaths.filter(bool, name="stored")
    joined = pulses.outer_join(breaths, lambda one, other: 100 * (one or 0) + (other or 0))
    joined.to_stream().map(lambda window, counts: (str(window.start_ms), counts)).to(COUNTS)
    return app


@pytest.mark.parametrize("held_back_by", ["emit", "suppress"])
def test_joined_tables_end_with_both_final_values_if_one_input_is_behind(held_back_by: str) -> None:
    app = joining(held_back_by, TimeWindows(10 * SECOND, grace=timedelta(0)))
    driver = TopologyTestDriver(app)
    driver.send(BREATHS, 12, key="ana", timestamp_ms=0)
    for second in range(1, 61):
        driver.send(PULSES, 72, key="ana", timestamp_ms=1000 * (second - 1))
        if second > 20:
            driver.send(BREATHS, 12, key="ana", timestamp_ms=1000 * (second - 20))
    assert dict(driver.read(COUNTS)) == {
        "0": 1010,
        "10000": 1010,
        "20000": 1010,
        "30000": 1010,
        "40000": 1000,
    }


@pytest.mark.parametrize("is_stored", [False, True])
@pytest.mark.parametrize(
    "windows", [TimeWindows(10 * SECOND, grace=timedelta(0)), SessionWindows(SECOND, grace=timedelta(0))]
)
@pytest.mark.parametrize("held_back_by", ["emit", "suppress"])
def test_joined_tables_end_with_both_final_values_if_one_input_is_days_behind(
    held_back_by: str, windows: Any, is_stored: bool
) -> None:
    driver = TopologyTestDriver(joining(held_back_by, windows, is_stored=is_stored))
    for topic in (PULSES, BREATHS):
        for day in (0, 3, 6, 9):
            driver.send(topic, 72, key="ana", timestamp_ms=day * DAY_MS)
    assert dict(driver.read(COUNTS)) == {str(day * DAY_MS): 101 for day in (0, 3, 6)}


@pytest.mark.parametrize(
    "windows", [TimeWindows(10 * SECOND, grace=timedelta(0)), SessionWindows(SECOND, grace=timedelta(0))]
)
def test_a_window_is_removed_from_the_changelog_once_all_joined_tables_have_passed_it(windows: Any) -> None:
    driver = TopologyTestDriver(joining("emit", windows))
    for day in range(20):
        for topic in (PULSES, BREATHS):
            driver.send(topic, 72, key="ana", timestamp_ms=day * DAY_MS)
    for topic in (PULSES, BREATHS):
        latest = {each.key: each.value for each in driver.written[f"ward-{topic.name}-changelog"]}
        assert 2 <= sum(value is not None for value in latest.values()) <= 4


def test_querying_a_joined_table_is_fast_even_if_its_windows_are_far_apart() -> None:
    app = App("ward")
    counts = (
        app.stream(PULSES)
        .group_by_key()
        .windowed_by(TimeWindows(SECOND, grace=timedelta(0)), late="drop")
        .count("counts")
    )
    counts.join(
        app.stream(BREATHS)
        .group_by_key()
        .windowed_by(TimeWindows(SECOND, grace=timedelta(0)), late="drop")
        .count("other"),
        max,
    )
    driver = TopologyTestDriver(app)
    send(driver, 0, 10**18)
    assert len(driver.query(counts)) == 2


def test_a_restored_table_keeps_windows_that_a_joined_table_has_not_reached() -> None:
    app = joining(
        "emit", TimeWindows(10 * SECOND, grace=timedelta(0)), bootstrap_servers=SERVERS, state_store="memory"
    )

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, BREATHS.name, COUNTS.name)
        start_ms = int(node.world.wall_s()) // 10 * 10_000 - 6 * DAY_MS
        for topic in (PULSES, BREATHS):
            for day in (0, 3):
                await node.producer.send(topic, 72, key="ana", timestamp_ms=start_ms + day * DAY_MS)
            await (await node.start(app)).stop()
        assert dict(await node.read(COUNTS)) == {str(start_ms): 101}

    with_a_node(check)


def test_a_standby_replica_drops_expired_windows_from_its_index() -> None:
    store = ClosingWindowStore[str, int](PULSES.key, PULSES.value, MemoryStorage(), log_nothing, 10, 10)
    for start_ms in range(0, 1000, 10):
        store.put("ana", 1, start_ms, start_ms)
    assert list(store.index.ending_before(2000)) == [(b"ana", 990, 1000)]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"emit": "final"}, "must be one of"),
        ({"idle": MINUTE}, "idle requires emit='close'"),
        ({"emit": "close", "idle": timedelta(0)}, "at least a millisecond"),
    ],
)
def test_invalid_arguments_are_rejected(options: dict[str, Any], message: str) -> None:
    with pytest.raises(ValueError, match=message):
        App("ward").stream(PULSES).group_by_key().windowed_by(
            TimeWindows(MINUTE, grace=timedelta(0)), late="drop", **options
        )


@pytest.mark.integration
@pytest.mark.parametrize(("name", "seed"), [("hopping_on_close", 1), ("session_on_close", 2)])
@pytest.mark.slow
def test_faults_neither_duplicate_nor_lose_a_final_result(name: str, seed: int) -> None:
    with_faults, without_faults = results_with_and_without_faults(name, seed)
    assert with_faults == without_faults


class Monitor:
    """An application with a broker. It collects its final counts in a list, and writes no results."""

    def __init__(self, bootstrap: str) -> None:
        self._bootstrap, self._topic = bootstrap, Topic(f"pulses-{uuid4().hex}", key=str, value=int)
        self.closed: list[str] = []

    def app(self, grace: timedelta, idle: timedelta | None = None) -> App:
        app, windows = (
            App(f"{self._topic.name}-app", bootstrap_servers=self._bootstrap),
            TimeWindows(SECOND / 10, grace=grace),
        )
        counts = (
            app.stream(self._topic)
            .group_by_key()
            .windowed_by(windows, emit="close", idle=idle, late="drop")
            .count("counts")
        )
        counts.to_stream().foreach(lambda window, _: self.closed.append(window.key))
        return app

    async def send(self, key: str, timestamp_ms: int) -> None:
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            await producer.send(self._topic, 72, key=key, timestamp_ms=timestamp_ms)

    async def run_until_closed(self, app: App, key: str) -> None:
        async with app:
            await wait_until_async(lambda: key in self.closed)


@pytest.mark.integration
def test_a_window_closed_by_the_clock_stays_closed_after_a_restart(
    ottla_servers: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send("ana", 0)
        await monitor.run_until_closed(monitor.app(0 * SECOND, idle=SECOND / 2), "ana")
        await monitor.send("late", 1)
        await monitor.send("luis", 60_000)
        await monitor.run_until_closed(monitor.app(0 * SECOND, idle=SECOND / 10), "luis")
        assert monitor.closed == ["ana", "luis"]

    run(work)
    assert "Task 0_0 has dropped 1 record(s)" in caplog.text


def test_the_clock_closes_windows_even_if_all_records_in_a_partition_have_expired(
    ottla_servers: str,
) -> None:
    async def work() -> None:
        pulses, closed = Topic(f"pulses-{uuid4().hex}", key=str, value=int), list[int]()
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            Producer(bootstrap_servers=ottla_servers) as producer,
        ):
            await admin.create_topic(pulses, 2)
            for partition in (0, 1):
                await producer.send(pulses, 72, key="ana", partition=partition)
            await admin.delete_records({TopicPartition(pulses.name, 1): 1})
        app = App(pulses.name, bootstrap_servers=ottla_servers)
        groups = app.stream(pulses).group_by(str, key=str)
        counts = groups.windowed_by(
            TimeWindows(SECOND / 10, grace=timedelta(0)), emit="close", idle=SECOND / 10, late="drop"
        ).count("counts")
        counts.to_stream().foreach(lambda _, count: closed.append(count))
        async with app:
            await wait_until_async(lambda: closed, equals=[1], timeout_s=20)

    run(work)


def test_the_grace_period_cannot_be_shortened(ottla_servers: str) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send("ana", 0)
        await monitor.send("luis", 600_000)
        await monitor.run_until_closed(monitor.app(MINUTE), "ana")
        with pytest.raises(TopologyError, match="previously closed 60000 ms after their end"):
            await monitor.run_until_closed(monitor.app(SECOND), "luis")

    run(work)
