"""Tests that every process serves interactive queries for all keys."""

import asyncio
import re
from contextlib import AsyncExitStack
from datetime import timedelta
from functools import partial
from typing import Any
from urllib.error import HTTPError
from urllib.request import urlopen
from uuid import uuid4

import pytest

from ottla.client import Admin, Producer, RecordMetadata
from ottla.streams import App, Context, QueryFailed, StateStore, Table, TimeWindows, Topic, Windowed
from tests.client.running import run
from tests.support.oracle.ports import free_ports
from tests.support.scraping import Scrape
from tests.support.waiting import wait_until_async

BEATS = "ana", "luis", "eva", "juan", "rosa", "pía/ñ", "{ana}", ""
MINUTE = timedelta(minutes=1)


class Monitor:
    """An application that counts beats, in total and by minute."""

    def __init__(self, bootstrap: str) -> None:
        self._id, self._bootstrap = f"beats-{uuid4().hex}", bootstrap
        self.beats = Topic(f"{self._id}-in", value=int, key=str)

    def app(
        self, port: int | None = None, **settings: Any
    ) -> tuple[App, Table[str, int], Table[Windowed[str], int]]:
        server = None if port is None else f"localhost:{port}"
        app = App(self._id, bootstrap_servers=self._bootstrap, application_server=server, **settings)
        beats = app.stream(self.beats).group_by_key()
        return (
            app,
            beats.count("totals"),
            beats.windowed_by(TimeWindows(MINUTE, grace=timedelta(0)), late="drop").count("minutes"),
        )

    async def send(self) -> None:
        async with Admin(bootstrap_servers=self._bootstrap) as admin:
            await admin.create_topic(self.beats.name, 4)
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            for patient in BEATS:
                await producer.send(self.beats, 1, key=patient, timestamp_ms=60_000)

    async def beat(self, patient: str = "ana") -> RecordMetadata:
        async with Producer(bootstrap_servers=self._bootstrap) as producer:
            return await producer.send(self.beats, 1, key=patient, timestamp_ms=60_000)


def get(port: int, path: str) -> str:
    try:
        with urlopen(f"http://localhost:{port}/{path}", timeout=60) as response:
            text: str = response.read().decode()
            return text
    except HTTPError as error:
        error.close()  # it holds the connection
        raise


def test_the_application_server_exposes_prometheus_metrics(bootstrap: str) -> None:
    async def work() -> None:
        monitor, (port,) = Monitor(bootstrap), free_ports(1)
        await monitor.send()

        async def puts() -> float:
            scrape = await asyncio.to_thread(Scrape, f"localhost:{port}")
            return scrape.total("kafka_streams_stream_state_metrics_put_total", store="totals")

        async with monitor.app(port, state_store="memory")[0]:
            await wait_until_async(puts, equals=len(BEATS))

    run(work)


def test_a_key_can_be_queried_from_any_process_and_over_http(bootstrap: str) -> None:
    async def work() -> None:
        monitor, ports = Monitor(bootstrap), free_ports(2)
        await monitor.send()
        instances = [monitor.app(port) for port in ports]
        async with AsyncExitStack() as stack:
            for app, _, _ in instances:
                await stack.enter_async_context(app)
            outside = monitor.app()
            for app, totals, minutes in (*instances, outside):
                for patient in BEATS:
                    await wait_until_async(partial(app.get, totals, patient), equals=1)
                    minute = Windowed(patient, 60_000, 120_000)
                    await wait_until_async(partial(app.get, minutes, minute), equals=1)
                assert await app.get(totals, "unknown") is None
            for port in ports:
                assert await asyncio.to_thread(get, port, "totals/ana") == "1\n"
                windows = await asyncio.to_thread(get, port, "minutes/ana")
                assert windows == '[{"start_ms":60000,"end_ms":120000,"value":1}]\n'
                with pytest.raises(HTTPError, match="Not Found"):
                    await asyncio.to_thread(get, port, "totals/unknown")

    run(work)


def test_local_and_http_queries_wait_until_the_given_record_is_processed(ottla_servers: str) -> None:
    async def work() -> None:
        monitor, (port,) = Monitor(ottla_servers), free_ports(1)
        await monitor.send()
        (app, totals, minutes), (outside, _, _) = monitor.app(port), monitor.app()
        async with app:
            sent = await monitor.beat()
            assert (await app.query_after(totals, sent))["ana"] == 2
            for count, asked in enumerate((app, outside), start=3):
                following = sent._replace(offset=sent.offset + 1)
                found, sent = await asyncio.gather(asked.get(totals, "ana", after=following), monitor.beat())
                assert found == count
                assert await asked.get_windows(minutes, "ana") == [(Windowed("ana", 60_000, 120_000), count)]
                assert await asked.get_windows(minutes, "ana", from_ms=60_001) == []
            with pytest.raises(ValueError, match="can't wait for a record from other"):
                await app.get(totals, "ana", after=sent._replace(topic="other"))
            with pytest.raises(HTTPError, match="Service Unavailable"):
                await asyncio.to_thread(get, port, f"totals/ana?after={sent.topic}:{sent.partition}:99")
            for wrong in ("after=1", "after=other:0:0", "from=1", "to_ms=x", "start=1", "from_ms=2&to_ms=1"):
                with pytest.raises(HTTPError, match="Bad Request"):
                    await asyncio.to_thread(get, port, f"minutes/ana?{wrong}")

    run(work)


def test_a_view_follows_the_current_stores_and_never_reads_closed_ones(ottla_servers: str) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send()
        app, totals, _ = monitor.app()
        async with app:
            view = await app.query_after(totals, await monitor.beat())
            begun = view.range()
        with pytest.raises(QueryFailed, match="has stopped"):
            view["ana"]
        async with app:
            for patient in BEATS:
                await app.query_after(totals, await monitor.beat(patient))
            assert view["ana"] == 3
            assert [key for key, _ in view.range()] == sorted(BEATS)
            with pytest.raises(QueryFailed, match="task moved or restarted"):
                next(begun)

    run(work)


def test_a_view_and_its_iterators_reject_access_from_other_threads(ottla_servers: str) -> None:
    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send()
        app, totals, _ = monitor.app()
        async with app:
            view = await app.query_after(totals, await monitor.beat())
            for entries in (view.items(), view.range()):
                with pytest.raises(QueryFailed, match="Only the application's thread"):
                    await asyncio.to_thread(list, entries)

    run(work)


def test_a_stalled_application_is_alive_but_not_ready(ottla_servers: str) -> None:
    def call_database(_patient: str, _beat: int) -> None:
        raise ConnectionRefusedError

    async def work() -> None:
        monitor = Monitor(ottla_servers)
        await monitor.send()
        (port,) = free_ports(1)
        app, _, _ = monitor.app(port, stall_timeout_ms=100)
        app.stream(monitor.beats).foreach(call_database)
        async with app:
            await wait_until_async(lambda: app.health.status, equals="stalled")
            assert await asyncio.to_thread(get, port, "health") == "stalled\n"
            with pytest.raises(HTTPError, match="503"):
                await asyncio.to_thread(get, port, "ready")
            metrics = await asyncio.to_thread(get, port, "metrics")
            assert re.search(r"kafka_streams_stream_metrics_processing_stalled\{.*\} [1-4]", metrics)

    run(work)


def test_a_running_application_can_query_a_processor_store(bootstrap: str) -> None:
    latest = StateStore("latest", key=str, value=int)

    class Remember:
        def __init__(self, context: Context[str, int]) -> None:
            self.latest = context.store(latest)

        def process(self, patient: str, beats: int) -> None:
            self.latest[patient] = beats

    async def work() -> None:
        monitor = Monitor(bootstrap)
        await monitor.send()
        app = App(f"latest-{uuid4().hex}", bootstrap_servers=bootstrap)
        app.stream(monitor.beats).process(Remember, latest)

        async def stored() -> dict[str, int]:
            return dict(app.query(latest))

        async with app:
            await wait_until_async(stored, equals=dict.fromkeys(BEATS, 1))
            view = await app.query_after(latest, await monitor.beat("marta"))
            assert view["marta"] == 1

    run(work)


def test_querying_a_store_that_no_processor_uses_is_an_error() -> None:
    with pytest.raises(ValueError, match="no store 'unused'"):
        App("beats").query(StateStore("unused", key=str, value=int))
