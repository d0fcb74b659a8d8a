"""Tests that a lagging application makes steady progress and produces the same results as one that is caught
up."""

import asyncio
from datetime import timedelta

import pytest

from ottla.client import Producer
from ottla.client.connecting.cluster import cluster_of
from ottla.client.core.admin.topics import create_topic
from ottla.sim.streams.process import ProcessFault
from ottla.streams import Stream, TimeWindows, Topic
from tests.streams.simulated_ward import RESULTS, Input, SimulatedWard, simulate

pytestmark = pytest.mark.integration
ORDERS, BEDS = Topic("orders", key=str, value=int), Topic("beds", key=str, value=int)
SECOND = timedelta(seconds=1)
INTERLEAVED: list[Input] = [
    each for bed in range(20) for each in ((BEDS, "ana", bed, 1000 * bed), (ORDERS, "ana", 0, 1000 * bed + 1))
]
EACH_BED = [("ana", bed) for bed in range(20)]


async def look_up(number: int) -> int:
    await asyncio.sleep(0.01)
    return number


@pytest.mark.parametrize("beds", ["table", "stream"])
def test_a_join_after_an_async_step_uses_the_value_valid_at_the_record_timestamp(beds: str) -> None:
    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, BEDS)
        await ward.send(INTERLEAVED)
        app = ward.app()
        orders = app.stream(ORDERS).map_values_async(look_up)
        if beds == "table":
            orders.join(app.table(BEDS), lambda _, bed: bed).to(RESULTS)
        else:
            orders.join(
                app.stream(BEDS),
                lambda _, bed: bed,
                within=SECOND / 10,
                name="near",
                grace=timedelta(0),
                late="drop",
            ).to(RESULTS)
        ward.run(app)
        assert await ward.read(20, within_s=10) == EACH_BED

    simulate(test)


@pytest.mark.parametrize("slow", ["step", "call", "step after a call"])
def test_a_slow_step_with_a_backlog_commits_results_steadily(slow: str) -> None:
    async def test(ward: SimulatedWard) -> None:
        def block(number: int) -> int:
            ward.world.loop.block(0.7)
            return number

        async def wait(number: int) -> int:
            return await asyncio.sleep(0.7, number)

        await ward.create(ORDERS)
        await ward.send((ORDERS, "ana", number, 0) for number in range(500))
        app = ward.app()
        orders = app.stream(ORDERS)
        if slow == "call":
            orders.map_values_async(wait).to(RESULTS)
        else:
            (orders if slow == "step" else orders.map_values_async(look_up)).map_values(block).to(RESULTS)
        ward.run(app)
        await ward.read(10, within_s=20)
        assert ward.results[:10] == [("ana", number) for number in range(10)]
        assert ward.world.loop.time() < 30

    simulate(test)


def test_a_partition_with_slow_records_does_not_block_the_others() -> None:
    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, partitions=2)
        for partition, key in enumerate(("ana", "ben")):
            await ward.send([(ORDERS, key, 0, 0)] * 100, partition)
        app = ward.app()
        app.stream(ORDERS).peek(lambda *_: ward.world.loop.block(0.7)).to(RESULTS)
        ward.run(app)
        assert dict(await ward.read(4, within_s=20)).keys() == {"ana", "ben"}

    simulate(test)


def test_a_record_that_takes_longer_than_the_transaction_timeout_is_still_committed() -> None:
    async def wait(seconds: int) -> int:
        return await asyncio.sleep(seconds, seconds)

    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS)
        await ward.send((ORDERS, "ana", seconds, 0) for seconds in (0, 3, 0))
        app = ward.app(transaction_timeout_ms=1_000)
        app.stream(ORDERS).map_values_async(wait).to(RESULTS)
        ward.run(app)
        assert await ward.read(3, within_s=20) == [("ana", 0), ("ana", 3), ("ana", 0)]

    simulate(test)


def test_records_that_arrive_while_a_step_blocks_are_joined_in_timestamp_order() -> None:
    async def test(ward: SimulatedWard) -> None:
        for topic, leader in zip((ORDERS, BEDS), ward.members.brokers, strict=False):
            await cluster_of(ward.producer).call(
                create_topic(topic.name, assignment={0: [leader.config.node_id]})
            )
        app = ward.app()
        app.stream(ORDERS).join(app.table(BEDS), lambda _, bed: bed).to(RESULTS)
        process = ward.run(app)
        await process.runner.running.wait()
        await asyncio.sleep(1)
        blocked = asyncio.create_task(process.inject(ProcessFault.BLOCK, 2))
        for record in INTERLEAVED:
            await ward.send([record])
        await blocked
        assert await ward.read(20, within_s=10) == EACH_BED

    simulate(test, brokers=3)


def count_windows(orders: Stream[str, int], held_back_by: str = "emit") -> None:
    """Count all orders in windows of one second, which also close after 0.2 seconds without records."""
    groups, windows, idle = orders.group_by_key(), TimeWindows(SECOND, grace=timedelta(0)), SECOND / 5
    if held_back_by == "emit":
        counts = groups.windowed_by(windows, emit="close", idle=idle, late="drop").count("counts")
    else:
        counts = (
            groups.windowed_by(windows, late="drop").count("counts").suppress("final", idle=idle, late="drop")
        )
    counts.to_stream().map(lambda window, count: (window.key, count)).to(RESULTS)


def test_a_window_stays_open_until_its_records_are_fetched() -> None:
    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, BEDS)
        await ward.send([(ORDERS, "ana", 0, 0)])
        app = ward.app()
        count_windows(app.stream(ORDERS))
        app.stream(BEDS).foreach(lambda *_: ward.world.loop.block(0.001))
        process = ward.run(app)
        await process.runner.running.wait()
        await asyncio.sleep(0.2)
        await ward.send([(BEDS, "ben", 0, 0)] * 5000)
        await ward.send([(ORDERS, "ana", 0, 1)])
        assert await ward.read(1, within_s=20) == [("ana", 2)]

    simulate(test)


@pytest.mark.parametrize(
    ("fault", "lasts_s", "held_back_by"),
    [(ProcessFault.KILL, 60, "emit"), (ProcessFault.BLOCK, 4, "suppress")],
)
def test_a_window_stays_open_while_an_upstream_task_is_dead_or_lagging(
    fault: ProcessFault, lasts_s: int, held_back_by: str
) -> None:
    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS)
        app = ward.app()
        count_windows(app.stream(ORDERS).repartition("orders"), held_back_by)
        processes = [ward.run(app, name) for name in ("one", "other")]
        await asyncio.sleep(5)
        (earlier,) = (each for each in processes if [task.id for task in each.runner.tasks] == ["0_0"])
        await ward.send([(ORDERS, "ana", 0, 0)])
        await asyncio.sleep(0.5)
        failing = asyncio.create_task(earlier.inject(fault, lasts_s))
        await ward.send([(ORDERS, "ana", 0, 1)])
        assert await ward.read(1, within_s=20) == [("ana", 2)]
        failing.cancel()

    simulate(test)


def test_a_window_stays_open_while_its_input_has_an_open_transaction() -> None:
    async def test(ward: SimulatedWard) -> None:
        await ward.create(ORDERS)
        await ward.send([(ORDERS, "ana", 0, 0)])
        app = ward.app()
        count_windows(app.stream(ORDERS))
        async with (
            Producer(transactional_id="late", **ward.members.settings("late")) as producer,
            producer.transaction(),
        ):
            await producer.send(ORDERS, 0, key="ana", timestamp_ms=1)
            ward.run(app)
            await asyncio.sleep(5)
        assert await ward.read(1, within_s=20) == [("ana", 2)]

    simulate(test)
