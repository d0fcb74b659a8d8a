"""Tests for service support: clean startup and shutdown, stored offsets, supervision and health."""

import asyncio
import signal
import sqlite3
import time
from collections.abc import Sequence
from contextlib import closing
from typing import Any

import pytest

from ottla.client import (
    Admin,
    Consumer,
    OffsetOutOfRange,
    Producer,
    ShareConsumer,
    Supervisor,
    TopicPartition,
    blocking,
)
from ottla.client.core.dead_letter import DeadLetter
from ottla.sim.world import SimWorld
from ottla.testing import broker
from tests.client.consuming.processing.test_processing import Record, a_consumer, write
from tests.client.running import run
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import HOST, single_node
from tests.support.waiting import wait_until_async


@pytest.mark.parametrize("topic_exists", [True, False])
def test_a_consumer_without_a_group_receives_all_records_written_after_startup(
    bootstrap: str, topic: str, topic_exists: bool
) -> None:
    async def work() -> None:
        async with Producer(bootstrap_servers=bootstrap) as producer:
            if topic_exists:
                await producer.send(topic, "before")
            async with Consumer(topic, bootstrap_servers=bootstrap, auto_offset_reset="latest") as consumer:
                await producer.send(topic, "after")
                assert [record.value for record in await consumer.poll(timeout_ms=10_000)] == [b"after"]

    run(work)


def test_headers_are_written_and_read_as_strings(ottla_servers: str, topic: str) -> None:
    with blocking.Producer(bootstrap_servers=ottla_servers) as producer:
        producer.enqueue(topic, "72", headers={"ward": "cirugía", "empty": None})
    with blocking.Consumer(topic, bootstrap_servers=ottla_servers, auto_offset_reset="earliest") as consumer:
        record = next(consumer)
    assert [record.header("ward"), record.header("empty"), record.header("bed", "?")] == [
        "cirugía",
        None,
        "?",
    ]


@pytest.mark.parametrize("has_group", [True, False])
def test_a_blocking_service_resumes_from_the_offset_stored_in_its_sqlite_connection(
    ottla_servers: str, topic: str, has_group: bool
) -> None:
    outages = [ConnectionError()]

    def load(partitions: Sequence[TopicPartition]) -> dict[TopicPartition, int]:
        if outages:
            raise outages.pop()
        return {partitions[0]: database.execute("SELECT max(at) + 1 FROM seen").fetchone()[0]}

    def handle(record: Record) -> None:
        database.execute("INSERT INTO seen VALUES (?)", [record.offset])
        consumer.stop()

    asyncio.run(write(ottla_servers, topic, b"0", b"1", b"2"))
    consumer: blocking.Consumer = blocking.Consumer(
        topic, bootstrap_servers=ottla_servers, group_id=topic if has_group else None
    )
    consumer.stored_offsets = load
    with closing(sqlite3.connect(":memory:")) as database, consumer:
        database.execute("CREATE TABLE seen AS SELECT 0 AS at")
        consumer.process(handle, retry_delays_ms=())
        assert database.execute("SELECT at FROM seen").fetchall() == [(0,), (1,)]


def storing_consumer(servers: str, topic: str, stored_offset: int) -> Consumer[Any, Any]:
    consumer: Consumer[Any, Any] = Consumer(topic, bootstrap_servers=servers, auto_offset_reset="earliest")
    consumer.stored_offsets = lambda partitions: dict.fromkeys(partitions, stored_offset)
    return consumer


def test_a_stored_offset_beyond_the_end_of_the_partition_fails_the_consumer(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, b"new")
        async with storing_consumer(ottla_servers, topic, 2) as consumer:
            with pytest.raises(OffsetOutOfRange, match="Delete its stored offsets"):
                await consumer.poll()

    run(work)


def test_a_recreated_topic_fails_a_consumer_with_stored_offsets(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, b"old")
        async with (
            Admin(bootstrap_servers=ottla_servers) as admin,
            storing_consumer(ottla_servers, topic, 0) as consumer,
        ):
            await consumer.poll()
            await admin.delete_topics([topic])
            await write(ottla_servers, topic, b"new")
            with pytest.raises(OffsetOutOfRange, match="Delete its stored offsets"):
                await consumer.poll()

    run(work)


def test_a_consumer_resumes_at_the_next_record_if_the_stored_offset_was_deleted(
    ottla_servers: str, topic: str
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, b"0", b"1", b"2")
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.delete_records({TopicPartition(topic, 0): 2})
        async with storing_consumer(ottla_servers, topic, 1) as consumer:
            assert [record.value for record in await consumer.poll()] == [b"2"]

    run(work)


@pytest.mark.parametrize("kind", [Consumer, ShareConsumer])
def test_a_closing_consumer_is_not_reported_as_failed(ottla_servers: str, topic: str, kind: Any) -> None:
    async def work() -> None:
        async with kind(topic, bootstrap_servers=ottla_servers, group_id=topic) as consumer:
            closed = asyncio.create_task(consumer.close())
            while not closed.done():
                assert consumer.health.status != "failed"
                await asyncio.sleep(0)

    run(work)


def test_a_failed_consumer_stops_the_others(ottla_servers: str, topic: str) -> None:
    async def fail(record: Record) -> None:
        raise ZeroDivisionError

    async def work() -> None:
        await write(ottla_servers, topic, b"0")
        failing = a_consumer(ottla_servers, topic)
        other = a_consumer(ottla_servers, f"{topic}.other")
        supervisor.add(failing, lambda: failing.process(fail, retry_delays_ms=()))
        supervisor.add(other, other.poll)
        async with supervisor:
            await wait_until_async(lambda: other.health.status == "stopped")

    supervisor = Supervisor()
    with pytest.raises(ZeroDivisionError):
        run(work)
    assert supervisor.health.status == "failed"


@pytest.mark.parametrize("hangs", [False, True])
def test_a_supervisor_lets_handlers_finish_until_its_timeout(
    ottla_servers: str, topic: str, hangs: bool
) -> None:
    async def handle(record: Record) -> None:
        signal.raise_signal(signal.SIGTERM)
        await asyncio.sleep(600 if hangs else 0.01)

    async def work() -> None:
        await write(ottla_servers, topic, b"0")
        consumer = a_consumer(ottla_servers, topic)
        supervisor = Supervisor(shutdown_timeout_ms=10 if hangs else 20_000)
        supervisor.add(consumer, lambda: consumer.process(handle))
        await supervisor.run()
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            [committed] = (await admin.fetch_group_offsets(topic)).values()
        assert committed.offset == (0 if hangs else 1)

    run(work)


@pytest.mark.parametrize("is_frozen", [False, True])
def test_the_health_of_idle_clients_tracks_broker_availability(is_frozen: bool) -> None:
    async def statuses_after(seconds: int) -> list[str]:
        for _ in range(seconds):
            await asyncio.sleep(1)
            statuses: list[str] = [client.health.status for client in clients]
        return statuses

    async def work() -> None:
        await machine.start()
        async with Consumer("t", group_id="g", **SETTINGS) as consumer, Producer(**SETTINGS) as producer:
            clients.extend([consumer, producer])
            assert await statuses_after(3) == ["running"] * 2
            if is_frozen:
                world.loop.freeze(HOST)
            else:
                machine.kill()
            assert await statuses_after(30) == ["waiting"] * 2
            if is_frozen:
                world.loop.thaw(HOST)
            else:
                await machine.start()
            assert await statuses_after(10) == ["running"] * 2
        assert await statuses_after(1) == ["stopped"] * 2

    clients: list[Consumer | Producer] = []
    world = SimWorld(1)
    machine = single_node(world)
    world.run(work())


def test_a_cooperative_member_commits_when_it_closes_during_a_pending_rebalance() -> None:
    def member(**settings: Any) -> Consumer:
        strategy = ["cooperative-sticky"]
        return Consumer("t", group_id="g", partition_assignment_strategy=strategy, **SETTINGS, **settings)

    async def work() -> None:
        await machine.start()
        await write(SETTINGS["bootstrap_servers"], "t", b"0", b"1")
        async with member(auto_offset_reset="earliest", auto_commit_interval_ms=600_000) as closing_member:
            await closing_member.poll(max_records=1)
            async with member(heartbeat_interval_ms=40_000) as slow:
                await asyncio.sleep(5)
                async with member():
                    await asyncio.sleep(5)
                    await closing_member.poll(max_records=1)
                    await closing_member.close()
                    assert await slow.committed([TopicPartition("t", 0)]) == {TopicPartition("t", 0): 1}

    world = SimWorld(1)
    machine = single_node(world)
    world.run(work())


@pytest.mark.integration
def test_a_loop_that_blocks_on_every_backlog_record_stays_in_its_group() -> None:
    async def work() -> None:
        await write(node.bootstrap, "t", *[b""] * 40)
        async with Consumer(
            "t",
            bootstrap_servers=node.bootstrap,
            group_id="g",
            auto_offset_reset="earliest",
            session_timeout_ms=2_000,
            heartbeat_interval_ms=200,
        ) as consumer:
            async for record in consumer:
                time.sleep(0.1)  # the application's work
                if record.offset == 39:
                    break
            await consumer.commit()  # the group refuses this from a member that it has removed

    with broker(group_min_session_timeout_ms=1_000) as node:
        run(work)


def test_processing_with_dead_letters_can_start_during_an_outage() -> None:
    async def work() -> None:
        await machine.start()
        async with a_consumer(SETTINGS["bootstrap_servers"], "t") as consumer:
            machine.kill()
            world.loop.call_later(100, consumer.stop)
            await consumer.process(print, dead_letter_topic="failed")

    world = SimWorld(1)
    machine = single_node(world)
    world.run(work())


async def committed_records(servers: str, topic: str) -> list[Record]:
    """Read a topic until nothing has arrived for five seconds, which cost nothing in virtual time."""
    records: list[Record] = []
    async with Consumer(
        topic, bootstrap_servers=servers, auto_offset_reset="earliest", isolation_level="read_committed"
    ) as consumer:
        while polled := await consumer.poll(timeout_ms=5_000):
            records += polled
    return records


def test_a_record_that_always_exceeds_the_transaction_timeout_is_dead_lettered() -> None:
    async def work() -> None:
        async def handle(record: Record) -> None:
            await producer.send("out", record.value)
            if record.value == b"slow":
                await asyncio.sleep(3)
            else:
                consumer.stop()

        await machine.start()
        await write(servers, "t", b"slow", b"quick")
        producer = Producer(bootstrap_servers=servers, transactional_id="a", transaction_timeout_ms=1_000)
        async with (
            producer,
            Consumer(
                "t",
                bootstrap_servers=servers,
                group_id="g",
                auto_offset_reset="earliest",
                enable_auto_commit=False,
                isolation_level="read_committed",
            ) as consumer,
            asyncio.timeout(60),
        ):
            await consumer.process_in_transactions(
                handle, producer, retry_delays_ms=[10], dead_letter_topic="failed"
            )
        letters = map(DeadLetter, await committed_records(servers, "failed"))
        assert [(letter.stored.value, letter.error_class, letter.attempts) for letter in letters] == [
            (b"slow", "HandlerTimedOut", 2)
        ]
        assert [record.value for record in await committed_records(servers, "out")] == [b"quick"]

    servers = SETTINGS["bootstrap_servers"]
    world = SimWorld(1)
    machine = single_node(
        world,
        {
            "transaction.abort.timed.out.transaction.cleanup.interval.ms": "500",
            "transaction.state.log.num.partitions": "1",
        },
    )
    world.run(work())


def test_a_consumer_without_a_coordinator_is_not_ready() -> None:
    async def work() -> None:
        await machine.start()
        async with a_consumer(SETTINGS["bootstrap_servers"], "t") as consumer:
            await consumer.poll(timeout_ms=5_000)
            assert "coordinator" in consumer.health.reason

    world = SimWorld(1)
    machine = single_node(world, {"offsets.topic.replication.factor": "3"})
    world.run(work())
