"""Tests for how a task after a repartition handles records that are late, blocked, or written by another
version."""

import asyncio
import logging
from collections.abc import Callable
from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import CommittedOffset, commit_offsets, fetch_offsets
from ottla.protocol.ids import TopicPartition
from ottla.sim.streams.process import SimProcess
from ottla.streams import App, TimeWindows, Topic, TopologyError, TopologyTestDriver, windowed
from ottla.streams.tasks.lanes import WRITERS_MAX, writer_header
from ottla.streams.topics import start_offsets
from ottla.streams.topology.offset_metadata import OffsetMetadata
from ottla.streams.topology.ordering import ordered_topics
from tests.client.running import run
from tests.overview.letters import operating
from tests.streams.event_time.topologies import BEDS, DOSES, ward_of
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

MINUTE = timedelta(minutes=1)
COUNTS = Topic("counts", key=windowed(str, MINUTE), value=int)
SEEN = Topic("seen", key=str, value=int)
REPARTITION = Topic("ward-wards-repartition", key=str, value=int)
FIRST = TopicPartition(REPARTITION.name, 0)
KEPT = {"log.retention.ms": "-1"}


def counting(call: Callable[[int], int] = int, late: Any = "drop", **settings: Any) -> App:
    """Count all doses per minute. `SEEN` gets them in the order in which the counting task does."""
    app = App("ward", bootstrap_servers=SERVERS, state_store="memory", **settings)
    doses = app.stream(DOSES).map_values(call).select_key(lambda _: "icu", key=str)
    doses = doses.repartition("wards", partitions=1)
    doses.group_by_key().windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late=late).count("counts").to(
        COUNTS
    )
    doses.to(SEEN)
    return app


async def write(node: SimulatedNode, *doses: tuple[int, int]) -> None:
    """Write doses, each given by its partition and its minute, which is also its value."""
    for partition, minute in doses:
        await node.producer.send(DOSES, minute, key="ana", partition=partition, timestamp_ms=60_000 * minute)


async def seen(node: SimulatedNode) -> list[int]:
    return [minute for _, minute in await node.read(SEEN)]


async def counted(node: SimulatedNode) -> int:
    return sum(dict(await node.read(COUNTS)).values())


@pytest.mark.integration
def test_a_record_that_is_written_after_its_window_has_closed_is_late() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=2)
        await write(node, (0, 5))
        late = Topic("late", key=str, value=int)
        await node.start(counting(late=lambda records: records.to(late)))
        await write(node, (1, 1))
        assert (await counted(node), await node.read(late)) == (1, [("icu", 1)])

    with_a_node(check, KEPT)


@pytest.mark.integration
def test_a_future_timestamp_blocks_its_lane_until_the_other_lanes_are_drained() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=2)
        await write(node, (0, 999), (0, 1), (1, 2), (1, 3))
        await node.start(counting())
        assert await seen(node) == [2, 3, 999, 1]

    with_a_node(check, KEPT)


def refuse_minute_2(minute: int) -> int:
    if minute == 2:
        raise ConnectionRefusedError
    return minute


@pytest.mark.integration
def test_a_held_task_names_the_blocking_record_but_only_its_owner_lists_it_as_waiting() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=2)
        app = counting(refuse_minute_2, stall_timeout_ms=5_000)
        processes = [await node.start(app) for _ in range(3)]
        await write(node, (0, 1))
        await node.settle()
        await write(node, (0, 2), (1, 3))
        await asyncio.sleep(10)
        health = {task.id: process.runner.health for process in processes for task in process.runner.tasks}
        assert [record[:2] for record in health["0_0"].waiting_records] == [(("doses", 0), 1)]
        assert (health["1_0"].status, health["1_0"].waiting_records) == ("waiting", ())
        assert "waiting until offset 1 of doses-0 is processed" in health["1_0"].reason

    with_a_node(check, KEPT)


@pytest.mark.integration
@pytest.mark.parametrize("idle", [None, MINUTE / 60])
def test_a_long_blocked_task_polls_as_rarely_as_an_idle_one(idle: timedelta | None) -> None:
    app = App("ward", bootstrap_servers=SERVERS, state_store="memory")
    doses = app.stream(DOSES).map_values(refuse_minute_2).group_by(ward_of)
    doses.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), emit="close", idle=idle, late="drop").count(
        "counts"
    )

    async def check(node: SimulatedNode) -> None:
        def polls() -> float:
            return sum(n for key, n in process.runner.metrics.values().items() if key.name == "poll-total")

        await node.create(DOSES.name, partitions=2)
        await write(node, (0, 2), (1, 3))
        process = await node.start(app)
        before = polls()
        await asyncio.sleep(10)
        assert polls() - before < 250

    with_a_node(check, KEPT)


@pytest.mark.integration
def test_disabling_idling_prevents_waits_and_logs_a_startup_warning(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=2)
        await write(node, (0, 2), (1, 3))
        await node.start(counting(refuse_minute_2, properties={"max.task.idle.ms": "-1"}))
        assert await seen(node) == [3]

    with caplog.at_level(logging.WARNING, "ottla.streams"):
        with_a_node(check, KEPT)
    assert "max_task_idle_ms=-1" in caplog.text
    assert "ignores" not in caplog.text


def totalling(idle: timedelta | None, output: Any = COUNTS) -> App:
    """Add up the final counts of the partitions. `SEEN` gets the doses through another ordered topic."""
    app = App("ward", bootstrap_servers=SERVERS, state_store="memory", stall_timeout_ms=2_000)
    doses = app.stream(DOSES)
    counts = (
        doses.group_by_key()
        .windowed_by(TimeWindows(MINUTE / 6, grace=timedelta(0)), emit="close", idle=idle, late="drop")
        .count("own")
    )
    everywhere = counts.to_stream().group_by(lambda _: "all", key=str)
    everywhere.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop").sum("totals").to_stream().to(
        output
    )
    merged = doses.repartition("wards", partitions=1)
    merged.group_by_key().windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop").count("counts")
    merged.to(SEEN)
    return app


async def start_with_a_quiet_task(node: SimulatedNode, app: App) -> SimProcess:
    await node.create(DOSES.name, COUNTS.name, partitions=2)
    await write(node, (0, 1), (1, 2), (1, 3))
    return await node.start(app)


@pytest.mark.integration
def test_only_steps_downstream_of_a_held_back_result_wait_and_report_the_blocking_task() -> None:
    async def check(node: SimulatedNode) -> None:
        process = await start_with_a_quiet_task(node, totalling(idle=MINUTE))
        assert (await seen(node), await counted(node)) == ([1, 2, 3], 0)
        assert "The task for doses-0 is holding it back" in process.runner.health.reason

    with_a_node(check, KEPT)


@pytest.mark.integration
def test_a_quiet_task_goes_idle_even_if_a_waiting_task_could_write_to_its_input() -> None:
    async def check(node: SimulatedNode) -> None:
        await start_with_a_quiet_task(
            node, totalling(idle=MINUTE / 30, output=lambda _window, _total: COUNTS)
        )
        await asyncio.sleep(12)
        assert await counted(node) == 3

    with_a_node(check, KEPT)


@pytest.mark.integration
def test_no_task_waits_for_a_result_once_a_new_version_removes_the_idle_setting() -> None:
    async def check(node: SimulatedNode) -> None:
        await (await start_with_a_quiet_task(node, totalling(idle=MINUTE))).stop()
        await node.start(totalling(idle=None))
        assert await counted(node) == 1

    with_a_node(check, KEPT)


@pytest.mark.integration
@pytest.mark.parametrize("suppresses", [False, True])
def test_the_idle_timeout_does_not_close_a_window_while_an_earlier_step_holds_back_a_result(
    suppresses: bool,
) -> None:
    app = App("ward", bootstrap_servers=SERVERS, state_store="memory")
    windows, idle = TimeWindows(MINUTE / 3, grace=timedelta(0)), MINUTE / 30
    counts = (
        app.stream(DOSES)
        .group_by_key()
        .windowed_by(windows, emit="close", idle=idle, late="drop")
        .count("own")
    )
    everywhere = counts.to_stream().group_by(lambda _: "all", key=str)
    if suppresses:
        everywhere.windowed_by(windows, late="drop").sum("totals").suppress(
            "final", idle=idle, late="drop"
        ).to(COUNTS)
    else:
        everywhere.windowed_by(windows, emit="close", idle=idle, late="drop").sum("totals").to(COUNTS)

    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, COUNTS.name, partitions=2)
        for partition, timestamp_ms in (0, 1_000), (1, 19_000):
            await node.producer.send(DOSES, 1, key="ana", partition=partition, timestamp_ms=timestamp_ms)
        await node.start(app)
        await asyncio.sleep(30)
        assert await counted(node) == 2

    with_a_node(check, KEPT)


def test_the_idle_timeout_also_waits_for_a_held_back_result_in_the_test_driver() -> None:
    app = App("ward")
    halves = (
        app.stream(DOSES)
        .group_by_key()
        .windowed_by(TimeWindows(MINUTE / 2, grace=timedelta(0)), emit="close", idle=MINUTE, late="drop")
    )
    everywhere = halves.count("halves").to_stream().group_by(lambda _: "all", key=str)
    everywhere.windowed_by(
        TimeWindows(MINUTE, grace=timedelta(0)), emit="close", idle=MINUTE / 6, late="drop"
    ).sum("totals").to(COUNTS)
    driver = TopologyTestDriver(app)
    for timestamp_ms in 29_000, 31_000:
        driver.send(DOSES, 1, key="ana", timestamp_ms=timestamp_ms)
    for _ in range(20):
        driver.advance(MINUTE / 6)
    assert [total for _, total in driver.read(COUNTS)] == [2]


def test_a_positive_idle_time_is_rejected() -> None:
    with pytest.raises(ValueError, match="must be 0 or -1"):
        App("ward", max_task_idle_ms=100)


async def prepare_repartition(
    node: SimulatedNode, *records: tuple[int | None, int], partitions: int = 2
) -> None:
    """Write to the repartition topic as an earlier version has, each record by its writer and its minute."""
    await node.create(DOSES.name, partitions=partitions)
    await node.create(REPARTITION.name)
    for writer, minute in records:
        headers = [] if writer is None else [writer_header(writer)]
        await node.producer.send(
            REPARTITION, minute, key="icu", timestamp_ms=60_000 * minute, headers=headers
        )


async def commit(node: SimulatedNode, offset: int, lanes: list[int]) -> None:
    text, _ = OffsetMetadata(lanes={REPARTITION.name: lanes}).encode()
    await cluster_of(node.producer).call(
        commit_offsets("ward", {FIRST: CommittedOffset(offset, metadata=text)})
    )


@pytest.mark.integration
def test_records_without_a_writer_are_processed_first_in_offset_order() -> None:
    async def check(node: SimulatedNode) -> None:
        await prepare_repartition(node, (None, 9), (None, 8), (0, 7), (1, 6))
        await node.start(counting())
        assert await seen(node) == [9, 8, 6, 7]

    with_a_node(check, KEPT)


@pytest.mark.integration
@pytest.mark.parametrize("settings", [{}, {"max_task_idle_ms": -1}], ids=["fewer writers", "not ordered"])
def test_a_new_version_does_not_reprocess_records_from_a_lane_that_was_ahead(settings: Any) -> None:
    async def check(node: SimulatedNode) -> None:
        await prepare_repartition(node, (2, 3), (0, 1), (2, 4), (0, 2), (0, 5), partitions=1)
        await commit(node, 0, [5, 4, 5, 0])
        await node.start(counting(**settings))
        await write(node, (0, 6))
        assert await seen(node) == [3, 4, 5, 6]
        assert (await cluster_of(node.producer).call(fetch_offsets("ward")))[FIRST].offset == 7

    with_a_node(check, KEPT)


@pytest.mark.integration
def test_lanes_are_ignored_after_a_tool_resets_the_offset() -> None:
    async def check(node: SimulatedNode) -> None:
        await prepare_repartition(node, (0, 1), (1, 2), (0, 3))
        await commit(node, 0, [3, 3, 1])
        await node.start(counting())
        assert await seen(node) == [1, 2, 3]

    with_a_node(check, KEPT)


def test_lanes_for_the_maximum_number_of_writers_fit_in_the_commit_metadata() -> None:
    offsets = [10**12 + 7**number % 10**9 for number in range(1 + WRITERS_MAX)]
    text, is_complete = OffsetMetadata({"counts": "x" * 100}, lanes={"a" * 249: offsets}).encode()
    assert (len(text) <= 4096, is_complete) == (True, True)


@pytest.mark.integration
def test_too_many_writers_are_rejected_at_startup(monkeypatch: pytest.MonkeyPatch) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=3)
        with pytest.raises(TopologyError, match=r"written by 3 tasks.* at most 2"):
            await node.start(counting())

    monkeypatch.setattr(start_offsets, "WRITERS_MAX", 2)
    with_a_node(check, KEPT)


@pytest.mark.integration
def test_a_dead_letter_replayed_after_its_window_closes_is_treated_as_late() -> None:
    errors = [LookupError()]

    def fail_once(minute: int) -> int:
        if errors:
            raise errors.pop()
        return minute

    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, partitions=2)
        await write(node, (0, 1), (0, 5))
        await node.start(counting(fail_once, late=None, dead_letter_topic="failed", retry_delays_ms=[]))
        async with operating(SERVERS, "failed") as operator:
            await operator.until_open(1)
            await operator.replay_all()
            [letter] = await operator.until(
                lambda letters: [each.error_class for each in letters] == ["LateRecord"]
            )
        assert not letter.can_replay

    with_a_node(check, KEPT)


def _plain_count(app: App) -> None:
    app.stream(DOSES).group_by(ward_of).count("wards")


def _foreign_key_join(app: App) -> None:
    app.table(DOSES).join(app.table(BEDS), max, on=ward_of, name="wards", value=int)


def _join_with_its_own_repartition(app: App) -> None:
    doses = app.stream(DOSES)
    doses.join(doses.select_key(ward_of), max, within=MINUTE, name="wards", grace=timedelta(0), late="drop")


@pytest.mark.parametrize("add_steps", [_plain_count, _foreign_key_join, _join_with_its_own_repartition])
def test_loops_and_unwindowed_aggregations_are_not_ordered(add_steps: Callable[[App], None]) -> None:
    app = App("ward")
    add_steps(app)
    assert (bool(app.topology.repartition_topics), ordered_topics(app.topology)) == (True, {})


def test_the_test_driver_does_not_expose_internal_headers() -> None:
    driver = TopologyTestDriver(counting())
    driver.send(DOSES, 1, key="ana")
    assert [record.headers for topic in (REPARTITION, SEEN) for record in driver.read_records(topic)] == [
        (),
        (),
    ]


@pytest.mark.integration
def test_every_record_in_a_backlog_is_counted(bootstrap: str) -> None:
    name = f"ward-{uuid4().hex}"
    doses = Topic(name, key=str, value=int)
    app = App(name, bootstrap_servers=bootstrap)
    counts = (
        app.stream(doses)
        .group_by(ward_of)
        .windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop")
        .count("counts")
    )
    counts.to(results := Topic(f"{name}-out", key=windowed(str, MINUTE), value=int))

    async def work() -> None:
        async with (
            Admin(bootstrap_servers=bootstrap) as admin,
            Producer(bootstrap_servers=bootstrap) as producer,
        ):
            await admin.create_topic(name, 4)
            await admin.create_topic(results.name, 1)
            for number in range(2_400):
                partition, second = divmod(number, 600)
                await producer.enqueue(
                    doses, number, key="ana", partition=partition, timestamp_ms=1000 * second
                )
        found = {}
        async with app, Consumer(results, bootstrap_servers=bootstrap) as consumer:
            async for record in consumer:
                found[record.key] = record.value
                if sum(found.values()) == 2_400:
                    break

    run(work)
