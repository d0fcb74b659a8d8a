"""Tests that state is complete after an application has been down for days, or that the application stops."""

from collections.abc import Callable
from datetime import timedelta
from typing import Any

import pytest

from ottla.client import Admin, Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.configs import alter_configs
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.ids import TopicPartition
from ottla.sim.streams.process import ProcessFault, SimProcess
from ottla.streams import App, Context, StateStore, TimeWindows, Topic, TopologyError
from ottla.streams.topics.offset_ranges import find_offset_ranges
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.quiet_week import EAGER_CLEANING

pytestmark = pytest.mark.integration

DOSES, BEDS, OUT = (Topic(name, key=str, value=int) for name in ("doses", "beds", "out"))
HOUR, DAY = timedelta(hours=1), timedelta(days=1)
CHANGELOG = TopicPartition("ward-doses-changelog", 0)


def create(steps: Callable[[App], object], **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    steps(app)
    return app


def hourly(**options: Any) -> Callable[[App], object]:
    def steps(app: App) -> None:
        windows = TimeWindows(HOUR, grace=timedelta(minutes=1))
        counts = app.stream(DOSES).group_by_key().windowed_by(windows, late="drop", **options).count("doses")
        counts.to_stream().map(lambda window, count: (window.key, count), key=str, value=int).to(OUT)

    return steps


async def give_doses(node: SimulatedNode, count: int) -> None:
    """Write doses at the start of the current hour, so that they share a window."""
    hour_ms = int(node.world.wall_s()) // 3600 * 3_600_000
    for _ in range(count):
        await node.producer.send(DOSES, 1, key="ana", timestamp_ms=hour_ms)
    await node.settle()


async def pass_time(node: SimulatedNode, duration: timedelta) -> None:
    node.world.skipped_s += duration.total_seconds()
    await node.settle()


async def restart(node: SimulatedNode, process: SimProcess) -> None:
    process.start()
    await node.settle()
    await node.settle()


async def has_expired(node: SimulatedNode) -> bool:
    return (await find_offset_ranges(cluster_of(node.producer), [CHANGELOG]))[CHANGELOG].start > 0


async def count_five_doses_and_miss_five(node: SimulatedNode, fault: ProcessFault, days: int) -> SimProcess:
    await give_doses(node, 5)
    process = await node.start(create(hourly()))
    await process.end(fault)
    await give_doses(node, 5)
    await pass_time(node, days * DAY)
    return process


@pytest.mark.parametrize(("fault", "days"), [(ProcessFault.REPLACE, 3), (ProcessFault.RESTART, 9)])
def test_an_open_window_survives_in_its_changelog_for_a_week_and_in_local_state_for_longer(
    fault: ProcessFault, days: int
) -> None:
    async def check(node: SimulatedNode) -> None:
        process = await count_five_doses_and_miss_five(node, fault, days)
        assert await has_expired(node) == (days > 7)
        await restart(node, process)
        assert (await node.read(OUT))[-1] == ("ana", 10)

    with_a_node(check, EAGER_CLEANING)


def test_a_record_for_a_window_whose_changelog_has_expired_stops_the_application_at_every_start() -> None:
    async def check(node: SimulatedNode) -> None:
        process = await count_five_doses_and_miss_five(node, ProcessFault.REPLACE, 9)
        for _ in range(2):
            with pytest.raises(TopologyError, match="The step doses needs windows that have expired"):
                await restart(node, process)
            process.failure = node.world.loop.create_future()
        assert (await node.read(OUT))[-1] == ("ana", 5)

    with_a_node(check, EAGER_CLEANING)


def test_a_changelog_whose_retention_was_shortened_stops_the_application_too() -> None:
    async def check(node: SimulatedNode) -> None:
        process = await count_five_doses_and_miss_five(node, ProcessFault.REPLACE, 3)
        changelog = ConfigResource(ConfigResourceType.TOPIC, CHANGELOG.topic)
        await cluster_of(node.producer).call(alter_configs(changelog, {"retention.ms": "3600000"}, ()))
        await pass_time(node, HOUR)
        with pytest.raises(TopologyError, match="needs windows that have expired"):
            await restart(node, process)

    with_a_node(check, EAGER_CLEANING)


@pytest.mark.parametrize("options", [{}, {"emit": "close", "idle": timedelta(minutes=10)}], ids=str)
def test_a_partition_that_was_quiet_for_longer_than_its_changelog_lasts_continues(options: Any) -> None:
    async def check(node: SimulatedNode) -> None:
        await give_doses(node, 2)
        process = await node.start(create(hourly(**options)))
        for _ in range(9):
            await pass_time(node, DAY)
        await process.end(ProcessFault.REPLACE)
        assert await has_expired(node)
        await restart(node, process)
        await give_doses(node, 1)
        for _ in range(9):
            await pass_time(node, HOUR)
        assert (await node.read(OUT))[-2:] == [("ana", 2), ("ana", 1)]

    with_a_node(check, EAGER_CLEANING)


def test_a_final_result_that_has_expired_before_it_was_emitted_stops_the_application() -> None:
    async def check(node: SimulatedNode) -> None:
        await give_doses(node, 2)
        process = await node.start(create(hourly(emit="close")))
        await process.end(ProcessFault.REPLACE)
        await pass_time(node, 9 * DAY)
        with pytest.raises(TopologyError, match="needs windows that have expired"):
            await restart(node, process)

    with_a_node(check, EAGER_CLEANING)


@pytest.mark.parametrize("emit", ["update", "close"])
def test_a_changelog_that_has_only_lost_closed_windows_is_restored(emit: str) -> None:
    async def check(node: SimulatedNode) -> None:
        await give_doses(node, 1)
        process = await node.start(create(hourly(emit=emit)))
        for _ in range(2):
            await pass_time(node, 4 * DAY)
            await give_doses(node, 1)
        await process.end(ProcessFault.REPLACE)
        assert await has_expired(node)

        await node.producer.send(DOSES, 1, key="ana", timestamp_ms=0)  # late, so it needs no window
        await give_doses(node, 1)
        await pass_time(node, 2 * DAY)
        await give_doses(node, 1)
        await restart(node, process)
        assert ("ana", 2) in await node.read(OUT)

    with_a_node(check, EAGER_CLEANING)


def look_up_beds(app: App) -> None:
    app.stream(DOSES).left_join(app.table(BEDS, name="beds"), lambda _, bed: bed or 0).to(OUT)


def look_up_global_beds(app: App) -> None:
    app.stream(DOSES).left_join(app.global_table(BEDS), lambda _, bed: bed or 0, on=lambda _: "ana").to(OUT)


async def discharge_ana_and_compact(node: SimulatedNode) -> None:
    """Delete a row, and let enough time pass for compaction to remove its tombstone."""
    await node.producer.send(BEDS.name, None, key=b"ana")
    for bed in range(3):
        await node.settle()
        await pass_time(node, 1.1 * DAY)
        await node.send(BEDS, luis=bed)
    await node.settle()


COMPACTING = EAGER_CLEANING | {"log.cleanup.policy": "compact"}


@pytest.mark.parametrize("steps", [look_up_beds, look_up_global_beds])
def test_a_process_that_was_off_for_days_does_not_revive_deleted_rows(steps: Callable[[App], None]) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, BEDS.name)
        await node.send(BEDS, ana=7)
        first = await node.start(create(steps))
        await first.stop()
        second = await node.start(create(steps))
        await discharge_ana_and_compact(node)
        await second.stop()

        await restart(node, first)
        await node.send(DOSES, ana=1)
        assert await node.read(OUT) == [("ana", 0)]

    with_a_node(check, COMPACTING)


def test_a_standby_that_was_cut_off_for_days_does_not_revive_deleted_rows() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, BEDS.name)
        await node.send(BEDS, ana=7)
        active, standby = [await node.start(create(look_up_beds)) for _ in range(2)]
        node.world.network.cut(standby.routes_to("node"))
        node.world.network.break_all(f"{standby.name}.1")
        await discharge_ana_and_compact(node)
        node.world.network.restore(standby.routes_to("node"))
        await node.settle()

        await active.stop()
        await node.send(DOSES, ana=1)
        assert await node.read(OUT) == [("ana", 0)]

    with_a_node(check, COMPACTING | {"group.streams.num.standby.replicas": "1"})


def test_a_standby_of_a_quiet_table_is_not_rebuilt(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, BEDS.name)
        await node.send(BEDS, ana=7)
        for _ in range(2):
            await node.start(create(look_up_beds))
        for _ in range(3):
            await pass_time(node, 12 * HOUR)
        await node.send(BEDS, luis=8)
        await node.settle()
        assert "will be restored again" not in caplog.text

    with_a_node(check, COMPACTING | {"group.streams.num.standby.replicas": "1"})


def test_old_state_is_kept_if_it_holds_rows_that_have_expired_from_their_topic() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(DOSES.name, BEDS.name)
        await node.send(BEDS, ana=7)
        process = await node.start(create(look_up_global_beds))
        await process.stop()
        await node.send(BEDS, luis=8, eva=9)
        await node.expire(BEDS.name, before=1)
        await pass_time(node, 3 * DAY)
        await restart(node, process)
        await node.send(DOSES, ana=1)
        assert await node.read(OUT) == [("ana", 7)]

    with_a_node(check, EAGER_CLEANING)


def count(app: App) -> None:
    app.stream(DOSES).group_by_key().count("doses").to(OUT)


async def run_and_delete_offsets(node: SimulatedNode, app: App) -> None:
    await (await node.start(app)).stop()
    async with Admin(bootstrap_servers=SERVERS) as admin:
        await admin.delete_group("ward")


def test_state_without_offsets_stops_the_application_until_offsets_are_chosen() -> None:
    async def check(node: SimulatedNode) -> None:
        await give_doses(node, 2)
        await run_and_delete_offsets(node, create(count))
        with pytest.raises(TopologyError, match="has state, but no committed offsets") as raised:
            await node.start(create(count))
        assert "--topic doses --to end" in str(raised.value)

        node.processes.clear()
        async with Admin(bootstrap_servers=SERVERS) as admin:
            await admin.alter_group_offsets("ward", {TopicPartition(DOSES.name, 0): 2})
        await node.start(create(count))
        await give_doses(node, 1)
        assert await node.read(OUT) == [("ana", 1), ("ana", 2), ("ana", 3)]

    with_a_node(check)


def test_state_without_offsets_only_causes_a_warning_with_at_least_once(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = create(count, processing_guarantee="at_least_once")
        await give_doses(node, 1)
        await run_and_delete_offsets(node, app)
        await node.start(app)
        assert (await node.read(OUT))[-1] == ("ana", 2)
        assert "has state, but no committed offsets" in caplog.text

    with_a_node(check)


TICKS = StateStore("ticks", key=str, value=int)


class Ticking:
    def __init__(self, context: Context[str, int]) -> None:
        ticks = context.store(TICKS)
        context.every(timedelta(seconds=1), lambda: ticks.update(all=ticks.get("all", 0) + 1))

    def process(self, key: str, value: int) -> None:
        pass


@pytest.mark.parametrize("has_offsets", [True, False])
def test_state_that_only_a_timer_wrote_restarts(*, has_offsets: bool) -> None:
    async def check(node: SimulatedNode) -> None:
        app = create(lambda app: app.stream(DOSES).process(Ticking, TICKS))
        await node.create(DOSES.name)
        if has_offsets:
            await (await node.start(app)).stop()
            await give_doses(node, 1)
        else:
            await run_and_delete_offsets(node, app)
        (task,) = (await node.start(app)).runner.tasks
        assert dict(task.stores["ticks"].items())["all"] > 3

    with_a_node(check)


def test_a_changelog_with_only_aborted_records_does_not_count_as_state() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(CHANGELOG.topic)
        await give_doses(node, 1)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="killed") as killed:
            killed.begin_transaction()
            await killed.send(CHANGELOG.topic, (1).to_bytes(8), key=b"ana")
            await killed.abort_transaction()
        await node.start(create(count))
        assert await node.read(OUT) == [("ana", 1)]

    with_a_node(check)
