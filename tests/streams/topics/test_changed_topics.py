"""Tests that an application detects recreated topics and lost records, and never skips a new record."""

import asyncio
from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any

import pytest

from ottla.client import Admin, Producer, TopicPartition
from ottla.client.connecting.cluster import cluster_of
from ottla.sim.loop import context_of
from ottla.streams import App, Topic, TopologyError
from ottla.streams.group.tasks import TaskId
from ottla.streams.topics.start_offsets import StartOffsets
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

LIST_OFFSETS = 2
BEDS, PULSES, OUT = (Topic(name, key=str, value=int) for name in ("beds", "pulses", "out"))


def create(steps: Callable[[App], object], **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    steps(app)
    return app


def merge(app: App) -> None:
    app.stream(BEDS).merge(app.stream(PULSES)).to(OUT)


def count(app: App) -> None:
    app.stream(PULSES).group_by_key().count("beats").to(OUT)


def join(app: App) -> None:
    app.stream(PULSES).join(app.table(BEDS), max).to(OUT)


def join_global(app: App) -> None:
    beds = app.global_table(BEDS)
    app.stream(PULSES).left_join(beds, lambda _, bed: bed or 0, on=lambda _: "ana").to(OUT)


def warnings(caplog: pytest.LogCaptureFixture) -> str:
    return "\n".join(each.message for each in caplog.records if each.name == "ottla.streams")


@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
def test_a_recreated_input_topic_is_read_from_the_beginning(
    caplog: pytest.LogCaptureFixture, *, is_running: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, PULSES.name)
        await node.send(BEDS, a=1, b=1)
        process = await node.start(create(merge))
        if not is_running:
            await process.stop()
        await node.recreate(BEDS.name)
        await node.send(PULSES, c=2)  # its commit must not bring back the old offset of the other input
        await node.settle()
        await process.stop()
        await node.send(BEDS, d=3, e=3, f=3)
        await node.start(create(merge))
        assert [key for key, _ in await node.read(OUT)] == list("abcdef")
        assert warnings(caplog).count("The topic for beds-0 was deleted and recreated") == 1

    with_a_node(check)


@pytest.mark.parametrize("is_running", [True, False], ids=["disconnected", "stopped"])
def test_input_that_expires_before_it_is_read_stops_the_application(*, is_running: bool) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, a=1)
        process = await node.start(create(count))
        if is_running:
            node.world.network.cut(process.routes_to("node"))
            node.world.network.break_all("process-1.1")
        else:
            await process.stop()
        await node.send(PULSES, b=1, c=1, d=1)
        await node.expire(PULSES.name, before=3)
        node.world.network.restore(process.routes_to("node"))
        with pytest.raises(TopologyError, match=r"may have missed.*1 to 2 of pulses-0.*ward --shift-by 0"):
            await (node.settle() if is_running else node.start(create(count)))

    with_a_node(check)


def test_records_that_a_tasks_next_owner_has_purged_do_not_stop_a_slow_former_owner() -> None:
    partition, app = TopicPartition(PULSES.name, 0), create(merge)
    routes = [("node", "slow"), ("slow", "node")]

    async def find() -> Mapping[TopicPartition, int]:
        async with Admin(bootstrap_servers=SERVERS) as admin:
            offsets = StartOffsets(cluster_of(admin), app.topology, reset=None, committed={})
            return (await offsets.find(TaskId(0, 0), [partition], [])).offsets

    async def check(node: SimulatedNode) -> None:
        def hold_first_lookup(_: object, frame: bytes) -> None:
            if int.from_bytes(frame[4:6]) == LIST_OFFSETS and not is_held.is_set():
                node.world.network.cut(routes)
                is_held.set()

        await node.create(PULSES.name)
        await node.send(PULSES, a=1, b=1)
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.alter_group_offsets("ward", {partition: 1})
            is_held = asyncio.Event()
            node.world.network.on_write = hold_first_lookup
            finding = asyncio.create_task(find(), context=context_of("slow"))
            await is_held.wait()
            await admin.alter_group_offsets("ward", {partition: 2})
        await node.expire(PULSES.name, before=2)
        node.world.network.restore(routes)
        assert await finding == {partition: 2}

    with_a_node(check)


def test_input_that_expires_after_it_was_read_stops_nothing_even_if_it_ends_in_a_marker() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        producer = Producer(bootstrap_servers=SERVERS, transactional_id="monitor")
        async with producer, producer.transaction():
            await producer.send(PULSES, 1, key="a")
        await (await node.start(create(count))).stop()
        await node.expire(PULSES.name, before=2)
        await node.send(PULSES, a=1)
        await node.start(create(count))
        assert await node.read(OUT) == [("a", 1), ("a", 2)]

    with_a_node(check)


@pytest.mark.parametrize("is_running", [True, False], ids=["disconnected", "stopped"])
def test_an_explicit_reset_skips_input_that_has_expired(
    caplog: pytest.LogCaptureFixture, *, is_running: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, a=1)
        process = await node.start(create(count, auto_offset_reset="earliest"))
        if is_running:
            node.world.network.cut(process.routes_to("node"))
            node.world.network.break_all("process-1.1")
        else:
            await process.stop()
        await node.send(PULSES, b=1, c=1, d=1)
        await node.expire(PULSES.name, before=3)
        if is_running:
            node.world.network.restore(process.routes_to("node"))
        else:
            await node.start(create(count, auto_offset_reset="earliest"))
        assert await node.read(OUT) == [("a", 1), ("d", 1)]
        assert "Offsets 1 to 2 of pulses-0 were deleted before task 0_0 could read them" in warnings(caplog)

    with_a_node(check)


def test_a_deleted_changelog_is_logged_by_a_process_without_state(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, a=1)
        await (await node.start(create(count))).stop()
        await node.delete("ward-beats-changelog")
        await node.start(create(count))
        assert "lost the state in ward-beats-changelog-0" in warnings(caplog)

    with_a_node(check)


@pytest.mark.parametrize("steps", [join, join_global])
def test_restoring_a_table_from_a_topic_with_expired_records_is_logged(
    caplog: pytest.LogCaptureFixture, steps: Callable[[App], None]
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = create(steps, topology_optimization="reuse.ktable.source.topics")
        await node.create(BEDS.name, PULSES.name)
        await node.send(BEDS, ana=1, luis=2)
        await (await node.start(app)).stop()
        await node.expire(BEDS.name, before=1)
        await node.start(app)
        assert "Offsets 0 to 0 of beds-0 were deleted, so state restored" in warnings(caplog)

    with_a_node(check)


def test_a_global_table_drops_keys_from_a_deleted_topic(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(BEDS.name, PULSES.name)
        await node.send(BEDS, ana=12)
        process = await node.start(create(join_global))
        await node.recreate(BEDS.name)
        await node.send(BEDS, luis=14)
        await node.settle()
        (store,) = process.runner.global_tables.stores.values()
        assert [key for key, _ in store.items()] == ["luis"]
        assert "Reloading the global table for beds" in warnings(caplog)

    with_a_node(check)


@pytest.mark.parametrize("reset", ["latest", timedelta(seconds=1)])
def test_auto_offset_reset_skips_old_stream_records_only_on_the_first_start(reset: object) -> None:
    async def check(node: SimulatedNode) -> None:
        app = create(join, auto_offset_reset=reset)
        await node.create(BEDS.name, PULSES.name)
        await node.send(BEDS, old=12, new=14)
        await node.send(PULSES, old=1)
        await node.settle()
        await (await node.start(app)).stop()
        await node.send(PULSES, new=1)
        await node.settle()
        await node.start(app)
        assert await node.read(OUT) == [("new", 14)]

    with_a_node(check)


def test_a_changelog_deleted_under_load_is_recreated_with_the_right_partition_count() -> None:
    """The producer must not create it first, with the defaults of the cluster."""

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        await node.start(create(count))
        await node.producer.send(PULSES, 1, key="a")
        await node.delete("ward-beats-changelog")
        await node.settle()
        view = await cluster_of(node.producer).refresh(["ward-beats-changelog"])
        assert view.partitions_of("ward-beats-changelog") == [0, 1]

    with_a_node(check)


@pytest.mark.parametrize("is_running", [True, False], ids=["running", "stopped"])
def test_a_sum_fails_if_its_table_has_lost_the_values_to_subtract(*, is_running: bool) -> None:
    def total(app: App) -> None:
        app.table(BEDS).group_by(lambda _: "all", key=str).sum("total").to(OUT)

    async def check(node: SimulatedNode) -> None:
        app = create(total, topology_optimization="reuse.ktable.source.topics")
        await node.create(BEDS.name)
        await node.send(BEDS, ana=4)
        process = await node.start(app)
        assert await node.read(OUT) == [("all", 4)]
        if not is_running:
            await process.stop()
        await node.recreate(BEDS.name)
        await node.send(BEDS, ana=5)
        with pytest.raises(TopologyError, match="The topic beds was deleted and recreated"):
            await (node.settle() if is_running else node.start(app))

    with_a_node(check)
