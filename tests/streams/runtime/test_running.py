"""Tests that run applications against a broker."""

import asyncio
from contextlib import ExitStack
from datetime import timedelta
from typing import Any
from uuid import uuid4

import pytest

from ottla.client import Admin, Consumer, ConsumerRecord, Producer
from ottla.client.connecting.cluster import Cluster, cluster_of
from ottla.client.core.admin.streams_groups import describe_streams_group
from ottla.net.channel import Disconnected
from ottla.protocol.config_resource import ConfigResource, ConfigResourceType
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.streams import App, Context, Table, TimeWindows, Topic, TopologyError, Windowed, windowed
from ottla.testing import broker
from tests.client.running import run
from tests.support.waiting import wait_until_async

pytestmark = pytest.mark.integration


class WordCount:
    """An application with topics of its own."""

    def __init__(self, bootstrap: str) -> None:
        self.id, self._bootstrap = f"count-{uuid4().hex}", bootstrap
        self.lines = Topic(f"{self.id}-lines", value=str)
        self.totals = Topic(f"{self.id}-totals", key=str, value=int)

    def app(self, **settings: Any) -> tuple[App, Table[str, int]]:
        app = App(self.id, bootstrap_servers=self._bootstrap, **settings)
        words = app.stream(self.lines).flat_map_values(str.split, value=str)
        counts = words.group_by(str.lower, key=str).count("word-counts")
        counts.to(self.totals)
        return app, counts

    async def send(self, *lines: str) -> None:
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            for line in lines:
                await producer.send(self.lines, line)

    async def create_input(self, partitions: int) -> None:
        async with Admin(bootstrap_servers=self._bootstrap) as admin:
            await admin.create_topic(self.lines.name, partitions)

    async def results(self, count: int) -> list[tuple[str, int]]:
        async with Consumer(
            self.totals,
            bootstrap_servers=self._bootstrap,
            auto_offset_reset="earliest",
            isolation_level="read_committed",
        ) as consumer:
            found: list[tuple[str, int]] = []
            while len(found) < count:
                found += [(record.key, record.value) for record in await consumer.poll()]
            return found


def test_tasks_start_even_if_the_assignment_response_is_lost(
    bootstrap: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    request = Cluster.request
    lost: list[object] = []

    async def lose_first_assignment(*arguments: Any, **options: Any) -> Any:
        response = await request(*arguments, **options)
        if getattr(response, "active_tasks", None) and not lost:
            lost.append(response)
            raise Disconnected("The connection has broken.")
        return response

    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        async with words.app()[0]:
            assert await words.results(1) == [("hello", 1)]

    monkeypatch.setattr(Cluster, "request", lose_first_assignment)
    run(work)
    assert lost


def test_a_restarted_application_keeps_its_state(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=3)
        await words.send("Hello big world", "hello")
        app, _ = words.app()
        async with app:
            assert sorted(await words.results(4)) == [("big", 1), ("hello", 1), ("hello", 2), ("world", 1)]
        app, counts = words.app()
        async with app:
            await wait_until_async(lambda: dict(app.query(counts)), equals={"big": 1, "hello": 2, "world": 1})
            await words.send("hello again")
            assert sorted((await words.results(6))[4:]) == [("again", 1), ("hello", 3)]
            assert app.query(counts)["hello"] == 3

    run(work)


def test_an_application_without_its_offsets_stops_and_names_commands_that_work(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        for _ in range(2):
            async with words.app()[0]:
                await words.results(1)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.delete_group(words.id)
        with pytest.raises(TopologyError, match="has state, but no committed offsets") as raised:
            async with words.app()[0]:
                pass

        for command in str(raised.value).splitlines()[-2:]:
            tool = await asyncio.create_subprocess_shell(f"{command} --yes")
            assert await tool.wait() == 0
        app, counts = words.app()
        async with app:
            await words.send("hello")
            await wait_until_async(lambda: dict(app.query(counts)), equals={"hello": 2})

    run(work)


def test_a_deleted_source_topic_stops_the_application_and_is_not_recreated(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=2)
        app, counts = words.app()

        async def query_until_it_fails() -> None:
            async with app:
                await admin.delete_topics([words.lines.name])
                while True:
                    app.query(counts)
                    await asyncio.sleep(0.01)

        async with Admin(bootstrap_servers=bootstrap) as admin:
            with pytest.raises(TopologyError, match="are missing"):
                await query_until_it_fails()
            assert words.lines.name not in {topic.name for topic in await admin.list_topics()}

    run(work)


def test_an_application_logs_that_it_is_waiting_for_its_coordinator(caplog: pytest.LogCaptureFixture) -> None:
    async def work() -> None:
        with ExitStack() as stack:
            node = stack.enter_context(broker(group_streams_initial_rebalance_delay_ms="0"))
            words = WordCount(node.bootstrap)
            await words.create_input(partitions=1)
            async with words.app()[0] as app:
                # A new task commits its offsets. Without a broker, that transaction would delay the shutdown.
                await wait_until_async(lambda: app._runner and app._runner.tasks and app._runner.is_idle)
                await asyncio.to_thread(stack.close)
                await wait_until_async(lambda: "is not available. Retrying." in caplog.text)

    run(work)


def test_two_members_share_the_tasks(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=4)
        (first, of_first), (second, of_second) = words.app(), words.app()
        async with first:
            async with second:
                await words.send(*"abcdefgh")
                assert sorted(await words.results(8)) == [(word, 1) for word in "abcdefgh"]
                await wait_until_async(lambda: len(first.query(of_first)) + len(second.query(of_second)) >= 8)
                assert set(first.query(of_first)).isdisjoint(second.query(of_second))
                assert len(first.query(of_first)) < 8
            await words.send(*"abcdefgh")
            assert sorted((await words.results(16))[8:]) == [(word, 2) for word in "abcdefgh"]

    run(work)


def test_a_missing_input_topic_is_reported_by_name(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        with pytest.raises(TopologyError, match=f"Source topics {words.lines.name} are missing"):
            await words.app()[0].__aenter__()

    run(work)


def test_windowed_results_stay_in_the_same_partition_as_their_key(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"beats-{uuid4().hex}"
        beats = Topic(f"{id_}-in", key=str, value=int)
        counts = Topic(f"{id_}-out", key=windowed(str, timedelta(minutes=1)), value=int)
        app = App(id_, bootstrap_servers=bootstrap)
        minutes = TimeWindows(timedelta(minutes=1), grace=timedelta(0))
        app.stream(beats).group_by_key().windowed_by(minutes, late="drop").count("beats").to(counts)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(beats.name, 3)
            await admin.create_topic(counts.name, 3)
        sent = {}
        async with app, Producer(bootstrap_servers=bootstrap) as producer:
            for minute in range(2):
                for patient in ("ana", "luis", "eva", "juan"):
                    written = await producer.send(beats, 1, key=patient, timestamp_ms=minute * 60_000)
                    sent[patient] = written.partition
            async with Consumer(
                counts, bootstrap_servers=bootstrap, auto_offset_reset="earliest"
            ) as consumer:
                found: list[ConsumerRecord[Windowed[str], int]] = []
                while len(found) < 8:
                    found += await consumer.poll()
        assert {(record.key.key, record.partition) for record in found} == set(sent.items())
        assert {record.key.start_ms for record in found} == {0, 60_000}

    run(work)


def test_a_windowed_output_topic_is_created_with_the_first_result(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"beats-{uuid4().hex}"
        beats = Topic(f"{id_}-in", key=str, value=int)
        counts = Topic(f"{id_}-out", key=windowed(str, timedelta(minutes=1)), value=int)
        app = App(id_, bootstrap_servers=bootstrap)
        minutes = TimeWindows(timedelta(minutes=1), grace=timedelta(0))
        app.stream(beats).group_by_key().windowed_by(minutes, late="drop").count("beats").to(counts)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(beats.name)
        async with app, Producer(bootstrap_servers=bootstrap) as producer:
            await producer.send(beats, 1, key="ana", timestamp_ms=0)
            async with Consumer(
                counts, bootstrap_servers=bootstrap, auto_offset_reset="earliest"
            ) as consumer:
                assert (await anext(aiter(consumer))).key.key == "ana"

    run(work)


def test_timers_work_without_records(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"clock-{uuid4().hex}"
        unused, ticks = Topic(f"{id_}-in"), Topic(f"{id_}-out", value=str)

        class Clock:
            def __init__(self, context: Context[bytes | None, str]) -> None:
                context.every(timedelta(milliseconds=50), lambda: context.forward(None, "tick"))

            def process(self, key: bytes | None, value: bytes | None) -> None:
                raise AssertionError("no record was sent")

        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(unused.name, 1)
        app = App(id_, bootstrap_servers=bootstrap)
        app.stream(unused).process(Clock).to(ticks)
        async with (
            app,
            Consumer(ticks, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
        ):
            assert (await anext(aiter(consumer))).value == "tick"

    run(work)


def test_a_global_table_is_fully_loaded_before_the_first_record(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"orders-{uuid4().hex}"
        tests, orders = Topic(f"{id_}-tests", key=str, value=str), Topic(f"{id_}-in", key=str, value=str)
        named = Topic(f"{id_}-out", key=str, value=str)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(tests.name, 3)
            await admin.create_topic(orders.name, 1)
        app = App(id_, bootstrap_servers=bootstrap)
        known = app.global_table(tests)
        app.stream(orders).join(known, lambda _, test: test, on=str.lower, value=str).to(named)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for key, test in (("hb", "haemoglobin"), ("na", "sodium"), ("k", "potassium")):
                await producer.send(tests, test, key=key)
            for order in ("HB", "NA", "K"):
                await producer.send(orders, order, key="ana")
            async with (
                app,
                Consumer(named, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
            ):
                found: list[str] = []
                while len(found) < 3:
                    found += [record.value for record in await consumer.poll()]
                assert found == ["haemoglobin", "sodium", "potassium"]
                await producer.send(tests, "calcium", key="ca")
                await wait_until_async(lambda: "ca" in app.query(known))

    run(work)


def test_a_foreign_key_join_works_across_partitions(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"stays-{uuid4().hex}"
        patients, wards = Topic(f"{id_}-in", key=str, value=str), Topic(f"{id_}-wards", key=str, value=str)
        places = Topic(f"{id_}-out", key=str, value=str)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(patients.name, 3)
            await admin.create_topic(wards.name, 2)
        app = App(id_, bootstrap_servers=bootstrap)
        joined = app.table(patients).join(
            app.table(wards), "{} on floor {}".format, on=str.lower, name="places", value=str
        )
        joined.to(places)
        stays = {"ana": "ICU", "luis": "ICU", "eva": "Surgery", "juan": "Surgery", "rosa": "ICU"}
        async with app, Producer(bootstrap_servers=bootstrap) as producer:
            for patient, ward in stays.items():
                await producer.send(patients, ward, key=patient)
            for ward, floor in (("icu", "3"), ("surgery", "1")):
                await producer.send(wards, floor, key=ward)
            await wait_until_async(lambda: len(app.query(joined)) >= len(stays))
            assert app.query(joined)["ana"] == "ICU on floor 3"
            await producer.send(wards, "4", key="icu")
            await wait_until_async(lambda: app.query(joined)["rosa"], equals="ICU on floor 4")

    run(work)


def test_a_restarted_table_remembers_the_last_processed_values(bootstrap: str) -> None:
    """The next value of a key replaces the last one that was processed, not the last one in the topic."""

    async def work() -> None:
        id_ = f"wards-{uuid4().hex}"
        wards, counts = Topic(f"{id_}-wards", key=str, value=str), Topic(f"{id_}-counts", key=str, value=int)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(wards.name, 1)

        def create() -> App:
            app = App(id_, bootstrap_servers=bootstrap)
            app.table(wards).group_by(str.lower, key=str).count("patients").to(counts)
            return app

        async def changes(count: int) -> list[tuple[str, int]]:
            async with Consumer(
                counts, bootstrap_servers=bootstrap, auto_offset_reset="earliest"
            ) as consumer:
                found: list[tuple[str, int]] = []
                while len(found) < count:
                    found += [(record.key, record.value) for record in await consumer.poll()]
                return found

        async with Producer(bootstrap_servers=bootstrap) as producer:
            await producer.send(wards, "ICU", key="ana")
            async with create():
                assert await changes(1) == [("icu", 1)]
            await producer.send(wards, "Surgery", key="ana")
            async with create():
                assert await changes(3) == [("icu", 1), ("icu", 0), ("surgery", 1)]

    run(work)


@pytest.mark.parametrize(
    "store", ["memory", "lmdb", pytest.param("rocksdb", marks=pytest.mark.needs("rocksdict"))]
)
def test_a_standby_takes_over_without_restoring_state(
    store: str, bootstrap: str, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("INFO", "ottla.streams")

    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            group = ConfigResource(ConfigResourceType.GROUP, words.id)
            await admin.alter_configs(group, {"streams.num.standby.replicas": "1"}, [])
            first, second = [words.app(state_store=store)[0] for _ in range(2)]
            await first.__aenter__()
            async with second:
                await words.send("hello")
                await words.results(1)
                await wait_until_async(lambda: has_copy(admin, words.id), interval_s=0.05)
                assert "update-total" in {metric.name for metric in first.metrics() | second.metrics()}
                await first.__aexit__()
                await words.send("hello")
                assert (await words.results(2))[1] == ("hello", 2)
        assert "changelog records" not in caplog.text

    run(work)


def test_a_running_application_adds_a_standby_when_the_group_config_enables_standbys(bootstrap: str) -> None:
    async def work() -> None:
        words = WordCount(bootstrap)
        await words.create_input(partitions=1)
        async with Admin(bootstrap_servers=bootstrap) as admin, words.app()[0], words.app()[0]:
            await words.send("hello")
            await words.results(1)
            group = ConfigResource(ConfigResourceType.GROUP, words.id)
            await admin.alter_configs(group, {"streams.num.standby.replicas": "1"}, [])
            await wait_until_async(lambda: has_copy(admin, words.id), interval_s=0.05)

    run(work)


async def has_copy(admin: Admin, group: str) -> bool:
    """Return whether a member has a complete copy of the state of another one."""
    described = await cluster_of(admin).call(describe_streams_group(group))
    return any(0 in member.lags.values() for member in described.members if any(member.tasks.standby))


def test_a_join_processes_records_from_both_topics_in_timestamp_order(bootstrap: str) -> None:
    """The table is read completely before the newer records of the stream."""

    async def work() -> None:
        id_ = f"join-{uuid4().hex}"
        pulses, patients = Topic(f"{id_}-a", key=str, value=int), Topic(f"{id_}-b", key=str, value=str)
        named = Topic(f"{id_}-out", key=str, value=str)
        app = App(id_, bootstrap_servers=bootstrap)
        app.stream(pulses).join(app.table(patients), "{}{}".format, value=str).to(named)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            for topic in (pulses, patients, named):
                await admin.create_topic(topic.name, 1)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for number in range(2_000):
                await producer.enqueue(pulses, number, key=str(number), timestamp_ms=2)
                await producer.enqueue(patients, "!", key=str(number), timestamp_ms=1)
        async with (
            app,
            Consumer(named, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
        ):
            found: list[str] = []
            while len(found) < 2_000:
                found += [record.value for record in await consumer.poll()]
        assert found == [f"{number}!" for number in range(2_000)]

    run(work)


def test_at_least_once_writes_results_before_the_commit(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"fast-{uuid4().hex}"
        lines, loud = Topic(f"{id_}-in", value=str), Topic(f"{id_}-out", value=str)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(lines.name, 1)

        def create(commit_interval_ms: int) -> App:
            app = App(
                id_,
                bootstrap_servers=bootstrap,
                processing_guarantee="at_least_once",
                commit_interval_ms=commit_interval_ms,
            )
            app.stream(lines).map_values(str.upper, value=str).to(loud)
            return app

        async with (
            Producer(bootstrap_servers=bootstrap) as producer,
            Consumer(loud, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
        ):
            async with create(commit_interval_ms=3_000):
                await producer.send(lines, "one")
                sent_s = asyncio.get_running_loop().time()
                assert [record.value for record in await consumer.poll()] == ["ONE"]
                assert asyncio.get_running_loop().time() - sent_s < 3
            async with create(commit_interval_ms=100):
                await producer.send(lines, "two")
                assert [record.value for record in await consumer.poll()] == ["TWO"]

    run(work)


def test_asynchronous_steps_run_concurrently(bootstrap: str) -> None:
    async def work() -> None:
        id_ = f"look-up-{uuid4().hex}"
        orders, found = Topic(f"{id_}-in", key=str, value=int), Topic(f"{id_}-out", key=str, value=int)
        events: list[str] = []

        async def look_up(number: int) -> int:
            events.append("(")
            await asyncio.sleep(0)
            events.append(")")
            return number

        app = App(id_, bootstrap_servers=bootstrap)
        app.stream(orders).map_values_async(look_up).to(found)
        async with Admin(bootstrap_servers=bootstrap) as admin:
            await admin.create_topic(orders.name, 1)
        async with Producer(bootstrap_servers=bootstrap) as producer:
            for number in range(200):
                await producer.enqueue(orders, number, key=str(number))
        async with (
            app,
            Consumer(found, bootstrap_servers=bootstrap, auto_offset_reset="earliest") as consumer,
        ):
            values: list[int] = []
            while len(values) < 200:
                values += [record.value for record in await consumer.poll()]
        assert values == list(range(200))
        assert "((" in "".join(events)

    run(work)


def test_a_task_resumes_a_topic_that_was_paused_for_being_far_ahead(
    ottla_servers: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("ottla.streams.tasks.lanes._UNORDERED_RECORDS_MAX", 100)

    async def work() -> None:
        words = WordCount(ottla_servers)
        early, late = (Topic(f"{words.id}-{name}", key=str, value=int) for name in ("b-early", "a-late"))
        app = App(words.id, bootstrap_servers=ottla_servers)
        app.stream(late).merge(app.stream(early)).to(words.totals)
        async with Producer(bootstrap_servers=ottla_servers) as producer:
            for time_ms in range(4_000):
                await producer.enqueue(
                    early if time_ms < 2_000 else late, time_ms, key="ana", timestamp_ms=time_ms
                )
        async with app:
            assert [value for _, value in await words.results(4_000)] == [*range(4_000)]

    run(work)


def test_a_rejected_state_change_stops_a_non_transactional_application(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        app, counts = words.app(processing_guarantee="at_least_once")
        async with Admin(bootstrap_servers=ottla_servers) as admin:
            await admin.create_topic(
                app.topology.changelog("word-counts"), 1, configs={"max.message.bytes": "100"}
            )
        await words.send("x" * 200)
        async with app:
            while True:
                app.query(counts)
                await asyncio.sleep(0.01)

    with pytest.raises(ApiError) as raised:
        run(work)
    assert raised.value.code is ErrorCode.MESSAGE_TOO_LARGE


def test_a_fatal_error_is_logged_when_the_application_runs_alongside_other_code(
    ottla_servers: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        app = App(words.id, bootstrap_servers=ottla_servers)
        app.stream(words.lines).map_values(int)
        async with app:
            await words.send("no number")
            await wait_until_async(lambda: "stopped processing records" in caplog.text)

    with pytest.raises(ValueError, match="no number"):
        run(work)
    assert "stopped processing records: ValueError" in caplog.text
    assert "no number" not in caplog.text
