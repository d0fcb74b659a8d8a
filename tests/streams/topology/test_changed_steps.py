"""Tests that when an application's steps change, the unchanged steps keep their state."""

import asyncio
from datetime import timedelta
from functools import partial
from pathlib import Path

import pytest

from ottla.client import Admin, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.committed_offsets import fetch_offsets
from ottla.client.core.admin.streams_groups import forget_topology
from ottla.streams import App, Table, TimeWindows, Topic, TopologyError
from tests.client.running import run
from tests.streams.runtime.test_running import WordCount
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


def with_lengths(words: WordCount) -> tuple[App, Table[str, int], Table[int, int]]:
    """Return the application with one more step: it also counts words by their length."""
    app, counts = words.app()
    lines = app.stream(words.lines).flat_map_values(str.split, value=str)
    return app, counts, lines.group_by(len, key=int).count("lengths")


def test_adding_a_step_preserves_the_state_of_other_steps(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=2)
        await words.send("hello big world")
        async with words.app()[0]:
            await words.results(3)
        app, counts, lengths = with_lengths(words)
        async with app:
            await words.send("hello")
            assert (await words.results(4))[3:] == [("hello", 2)]
            await wait_until_async(lambda: dict(app.query(lengths)), equals={5: 1})
            assert dict(app.query(counts)) == {"big": 1, "hello": 2, "world": 1}

    run(work)


def test_changed_steps_wait_until_no_process_runs_the_old_ones(
    bootstrap: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        changed, _, _ = with_lengths(words)

        async def run_changed() -> None:
            async with changed:
                await wait_until_async(lambda: str(changed.health), equals="running")
                await words.send("hello")
                assert await words.results(2) == [("hello", 1), ("hello", 2)]

        async with words.app()[0]:
            waiting = asyncio.create_task(run_changed())
            await wait_until_async(lambda: "a different version of the topology" in caplog.text)
            await words.send("hello")
            assert await words.results(1) == [("hello", 1)]
        await waiting

    run(work)


def test_an_interrupted_change_keeps_the_committed_offsets(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        async with Admin(bootstrap_servers=bootstrap) as admin:
            async with words.app()[0]:
                await words.results(1)
                assert not await cluster_of(admin).call(forget_topology(words.id))
            assert await cluster_of(admin).call(forget_topology(words.id))
        async with words.app()[0]:
            await words.send("hello")
            assert await words.results(2) == [("hello", 1), ("hello", 2)]

    run(work)


def test_a_step_incompatible_with_its_state_is_rejected_by_name(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        async with words.app()[0]:
            await words.results(1)
        changed = App(words.id, bootstrap_servers=bootstrap)
        changed.stream(words.lines).group_by(len, key=int).count("word-counts")
        with pytest.raises(TopologyError, match="The step word-counts is incompatible with its stored state"):
            await changed.__aenter__()

    run(work)


def test_a_rejected_partition_count_leaves_the_application_unchanged(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)

        def spread(partitions: int, *new_steps: str) -> App:
            app = App(words.id, bootstrap_servers=bootstrap)
            lines = app.stream(words.lines)
            spread = lines.select_key(str, key=str).repartition("spread", partitions=partitions)
            spread.group_by_key().count("word-counts").to(words.totals)
            for name in new_steps:
                lines.group_by(len, key=int).count(name)
            return app

        await words.send("hello")
        async with spread(1):
            await words.results(1)
        with pytest.raises(TopologyError, match="spread-repartition"):
            await spread(2, "lengths").__aenter__()
        async with Admin(bootstrap_servers=bootstrap) as admin:
            assert f"{words.id}-lengths-changelog" not in {each.name for each in await admin.list_topics()}
        async with spread(1):
            await words.send("hello")
            assert await words.results(2) == [("hello", 1), ("hello", 2)]

    run(work)


def test_an_incompatible_step_is_rejected_even_if_the_old_version_processed_nothing(
    bootstrap: str,
) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        changed = App(words.id, bootstrap_servers=bootstrap)
        for name in ("word-counts", "lengths"):
            changed.stream(words.lines).group_by(len, key=int).count(name)
        async with words.app()[0], Admin(bootstrap_servers=bootstrap) as admin:
            while not await cluster_of(admin).call(fetch_offsets(words.id)):
                await asyncio.sleep(0.01)
            with pytest.raises(
                TopologyError, match="The step word-counts is incompatible with its stored state"
            ):
                await changed.__aenter__()
            await words.send("hello")
            assert await words.results(1) == [("hello", 1)]

    run(work)


def test_a_removed_step_cannot_be_added_back_with_an_incompatible_format(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        with_step, _ = words.app()
        with_step.stream(words.lines).group_by_key().count("lines")
        for number, app in enumerate([with_step, words.app()[0]], 1):
            async with app:
                await words.send("hello")
                await words.results(number)
        changed, _ = words.app()
        changed.stream(words.lines).group_by_key().windowed_by(
            TimeWindows(timedelta(minutes=1), grace=timedelta(0)), late="drop"
        ).count("lines")
        with pytest.raises(TopologyError, match="The step lines is incompatible with its stored state"):
            await changed.__aenter__()

    run(work)


def test_closed_windows_stay_closed_if_their_step_moves_behind_a_repartition(
    caplog: pytest.LogCaptureFixture,
) -> None:
    pulses, totals = Topic("pulses", key=str, value=int), Topic("totals", key=str, value=int)
    windows = TimeWindows(timedelta(seconds=10), grace=timedelta(seconds=5))

    def create(*, repartitions: bool) -> App:
        app = App("ward", bootstrap_servers=SERVERS)
        stream = app.stream(pulses).repartition("spread") if repartitions else app.stream(pulses)
        counts = stream.group_by_key().windowed_by(windows, emit="close", late="drop").count("beats")
        counts.to_stream().map(lambda window, count: (window.key, count), key=str, value=int).to(totals)
        return app

    async def check(node: SimulatedNode) -> None:
        await node.create(pulses.name)
        start_ms = int(node.world.wall_s()) // 10 * 10_000
        for repartitions, records in ((False, {"ana": 1, "ben": 17}), (True, {"ana": 2, "ben": 40})):
            for key, seconds in records.items():
                await node.producer.send(pulses, 72, key=key, timestamp_ms=start_ms + seconds * 1000)
            process = await node.start(create(repartitions=repartitions))
            await node.settle()
            await process.stop()
        assert await node.read(totals) == [("ana", 1), ("ben", 1)]

    with_a_node(check)
    assert "no committed offsets" not in caplog.text


def test_a_table_keeps_its_versions_if_its_history_changes(ottla_servers: str, tmp_path: Path) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        beds = Topic(words.lines.name, key=str, value=int)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for bed in (1, 2):
                await producer.send(beds, bed, key="ana", timestamp_ms=bed * 36_000_000)
        for days in (1, 7):
            app = App(words.id, bootstrap_servers=ottla_servers, state_dir=str(tmp_path))
            table = app.table(beds, name="beds", history=timedelta(days=days), late="drop")
            async with app:
                await wait_until_async(partial(dict, app.query(table)), equals={"ana": 2})
                assert [each.value for each in await app.get_versions(table, "ana")] == [1, 2]

    run(work)
