"""Tests that a table join never loses a record silently."""

import asyncio

import pytest

from ottla.client import Producer
from ottla.streams import App, Topic
from ottla.streams.topology.ordering import tables_first
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.streams.simulated_ward import RESULTS, SimulatedWard, simulate

ORDERS, BEDS, WARDS = (Topic(name, key=str, value=int) for name in ("orders", "beds", "wards"))


def test_each_table_wins_a_timestamp_tie_with_its_stream_in_chained_joins() -> None:
    app = App("ward")
    app.stream(ORDERS).join(app.stream(BEDS).join(app.table(WARDS), max, value=int).to_table("places"), max)
    assert tables_first(app.topology, ["orders", "beds", "wards"]) == ["wards", "beds", "orders"]


def test_two_inputs_that_are_each_joined_as_the_table_of_the_other_keep_their_order() -> None:
    app = App("ward")
    app.stream(ORDERS).join(app.stream(BEDS).to_table("last-beds"), max)
    app.stream(BEDS).join(app.stream(ORDERS).to_table("last-orders"), max)
    assert tables_first(app.topology, ["orders", "beds"]) == ["orders", "beds"]


@pytest.mark.integration
@pytest.mark.parametrize("is_global", [False, True])
def test_a_record_is_dropped_with_only_a_warning_if_its_row_is_deleted_at_the_same_time(
    caplog: pytest.LogCaptureFixture, *, is_global: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS)
        if is_global:
            app.stream(ORDERS).join(app.global_table(BEDS), max, on=lambda _: "ana")
        else:
            app.stream(ORDERS).join(app.table(BEDS), max)
        await node.producer.send(BEDS, 7, key="ana", timestamp_ms=1)
        await node.producer.send(ORDERS, 1, key="ana", timestamp_ms=2)
        await node.producer.send(BEDS.name, None, key=b"ana", timestamp_ms=2)
        metrics = {
            name.name: value for name, value in (await node.start(app)).runner.metrics.values().items()
        }
        assert metrics["dropped-records-total"] == 1

    with_a_node(check)
    assert "no matching table row" in caplog.text


@pytest.mark.integration
def test_a_record_waits_for_an_earlier_row_that_is_fetched_more_slowly() -> None:
    async def check(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, BEDS, partitions=6)
        app = ward.app()
        app.stream(ORDERS).join(app.table(BEDS), max, value=int).to(RESULTS)
        process = ward.run(app)
        await asyncio.sleep(3)
        for round_, host in enumerate(ward.world.machines):
            ward.world.network.cut(process.routes_to(host))
            for topic in (BEDS, ORDERS):
                await ward.send((topic, f"{round_}-{number}", number, round_) for number in range(20))
            await asyncio.sleep(0.2)
            ward.world.network.restore(process.routes_to(host))
            expected = 20 * (round_ + 1)
            assert len(await ward.read(expected, within_s=5)) == expected

    simulate(check, brokers=3)


@pytest.mark.integration
def test_a_table_that_keeps_growing_does_not_starve_its_stream() -> None:
    async def check(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, BEDS)
        app = ward.app()
        joined: list[str] = []
        beds = app.table(BEDS, timestamp=lambda _: 0)
        app.stream(ORDERS).join(beds, max).foreach(lambda key, _: joined.append(key))
        process = ward.run(app)
        await asyncio.sleep(3)
        for host in ward.world.machines:
            ward.world.network.slow_routes |= dict.fromkeys(process.routes_to(host), 0.02)
        for number in range(400):
            await ward.producer.enqueue(BEDS, number, key=str(number))
            await ward.producer.enqueue(ORDERS, number, key=str(number))
            await asyncio.sleep(0.005)
        assert len(joined) > 200
        await asyncio.sleep(2)
        assert len(joined) == 400

    simulate(check, seed=2)


@pytest.mark.integration
@pytest.mark.parametrize("open_s", [0.5, 5])
def test_a_record_waits_for_the_commit_marker_of_a_row(open_s: float) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name, BEDS.name)
        await node.send(BEDS, ana=7)
        app = App("ward", bootstrap_servers=SERVERS)
        app.stream(ORDERS).join(app.table(BEDS), max, value=int).to(RESULTS)
        await node.start(app)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="beds") as beds, beds.transaction():
            await beds.send(BEDS, 8, key="ana")
            await node.send(ORDERS, ana=1)
            await asyncio.sleep(open_s)
        assert await node.read(RESULTS) == [("ana", 8)]

    with_a_node(check)


@pytest.mark.integration
def test_health_names_the_transaction_that_holds_a_join_while_other_partitions_continue() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name, BEDS.name, partitions=2)
        app = App("ward", bootstrap_servers=SERVERS, stall_timeout_ms=2_000)
        app.stream(ORDERS).join(app.table(BEDS), max, value=int).to(RESULTS)
        process = await node.start(app)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="admissions") as other:
            other.begin_transaction()
            await other.send(BEDS, 9, key="eva", partition=0)
            for partition, patient in enumerate(["ana", "luis"]):
                await node.producer.send(BEDS, 7, key=patient, partition=partition)
                await node.producer.send(ORDERS, 1, key=patient, partition=partition)
            assert await node.read(RESULTS) == [("luis", 7)]
            assert process.runner.health.status == "waiting"
            assert "the open transaction of 'admissions'" in process.runner.health.reason
            await other.abort_transaction()

        assert await node.read(RESULTS) == [("luis", 7), ("ana", 7)]
        assert process.runner.health.is_ready

    with_a_node(check)


@pytest.mark.integration
def test_a_row_does_not_overtake_an_earlier_record_that_cannot_be_fetched_yet() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name, BEDS.name)
        await node.send(BEDS, ana=7)
        app = App("ward", bootstrap_servers=SERVERS)
        app.stream(ORDERS).join(app.table(BEDS), max, value=int).to(RESULTS)
        await node.start(app)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="a") as orders, orders.transaction():
            await orders.send(ORDERS, 1, key="ana")
            await asyncio.sleep(0.01)
            await node.send(BEDS, ana=8)
            await node.settle()
        assert await node.read(RESULTS) == [("ana", 7)]

    with_a_node(check)


@pytest.mark.integration
def test_a_busy_transactional_stream_does_not_starve_its_table() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name, BEDS.name)
        app = App("ward", bootstrap_servers=SERVERS)
        beds, rows = app.table(BEDS), list[int]()
        app.stream(ORDERS).join(beds, max)
        beds.to_stream().foreach(lambda _, bed: rows.append(bed))
        await node.start(app)
        async with Producer(bootstrap_servers=SERVERS, transactional_id="a") as orders:
            for number in range(20):
                async with orders.transaction():
                    await orders.send(ORDERS, 1, key="ana")
                    await node.producer.send(BEDS, number, key="ana")
                    await asyncio.sleep(0.2)
                assert len(rows) >= number - 1

    with_a_node(check)


@pytest.mark.integration
def test_a_join_does_not_wait_forever_for_rows_that_its_own_application_writes() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(ORDERS.name, BEDS.name)
        app = App("ward", bootstrap_servers=SERVERS)
        joined = app.stream(ORDERS).left_join(app.table(BEDS), lambda order, _: order, value=int)
        joined.to(BEDS)
        joined.to(RESULTS)
        await node.start(app)
        for number in range(50):
            await node.producer.send(ORDERS, number, key="ana")
            await asyncio.sleep(0.02)
        assert len(await node.read(RESULTS)) == 50

    with_a_node(check)


@pytest.mark.integration
def test_a_backlog_does_not_wait_for_a_lookup_on_every_poll() -> None:
    async def check(ward: SimulatedWard) -> None:
        await ward.create(ORDERS, BEDS)
        await ward.send([(BEDS, "ana", 7, 0)])
        await ward.send((ORDERS, "ana", number, 1) for number in range(2_000))
        app = ward.app(max_poll_records=10)
        joined_s: list[float] = []
        joined = app.stream(ORDERS).join(app.table(BEDS), max)
        joined.foreach(lambda *_: joined_s.append(ward.world.loop.time()))
        process = ward.run(app)
        for host in ward.world.machines:
            ward.world.network.slow_routes |= dict.fromkeys(process.routes_to(host), 0.01)
        await asyncio.sleep(15)
        assert len(joined_s) == 2_000
        assert joined_s[-1] - joined_s[0] < 0.5

    simulate(check)
