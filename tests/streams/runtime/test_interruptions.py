"""Tests that an application exits or recovers if a call hangs, a broker is unavailable, or its caller makes a
mistake."""

import asyncio
from typing import Any, NoReturn

import pytest

from ottla.protocol.errors import RequestTimedOut
from ottla.streams import App, QueryFailed, Topic, TopologyError, TopologyTestDriver
from ottla.streams.topology.failures import loggable_traceback
from ottla.testing import broker
from tests.client.running import run
from tests.streams.conftest import SETTINGS
from tests.streams.runtime.test_running import WordCount
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node
from tests.support.waiting import wait_until_async

PULSES, OUT = Topic("pulses", key=str, value=int), Topic("out", key=str, value=int)


def test_a_call_that_never_returns_is_cancelled_and_retried() -> None:
    calls = []

    async def hang_once(pulse: int) -> int:
        calls.append(pulse)
        if len(calls) == 1:
            await asyncio.Event().wait()
        return pulse

    app = App("ward", bootstrap_servers=SERVERS, max_poll_interval_ms=2_000, retry_delays_ms=[0])
    app.stream(PULSES).map_values_async(hang_once).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, ana=72)
        await node.start(app)
        assert await node.read(OUT) == [("ana", 72)]

    with_a_node(check)


def test_a_step_that_raises_cancelled_error_fails_the_application() -> None:
    def read_cancelled_future(_pulse: int) -> NoReturn:
        raise asyncio.CancelledError

    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(PULSES).filter(read_cancelled_future).to(OUT)

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name)
        await node.send(PULSES, ana=72)
        with pytest.raises(RuntimeError, match="function raised CancelledError"):
            await node.start(app)

    with_a_node(check)


@pytest.mark.parametrize("guarantee", ["exactly_once_v2", "at_least_once"])
@pytest.mark.parametrize("results_before", [0, 1])
def test_an_application_survives_a_long_outage(guarantee: Any, results_before: int) -> None:
    async def check(node: SimulatedNode) -> None:
        def cut_once(_key: str, pulse: int) -> None:
            if pulse == results_before and not cuts:
                cuts.append(node.processes[0].routes_to("node"))
                node.world.network.cut(cuts[0])

        cuts: list[list[tuple[str, str]]] = []
        timeouts: Any = {"max_block_ms": 2_000, "request_timeout_ms": 2_000, "delivery_timeout_ms": 4_000}
        app = App("ward", bootstrap_servers=SERVERS, processing_guarantee=guarantee, **timeouts)
        app.stream(PULSES).peek(cut_once).to(OUT)
        await node.create(PULSES.name, OUT.name)
        await node.start(app)
        for pulse in range(2):
            await node.send(PULSES, ana=pulse)
            await node.settle()
        await asyncio.sleep(20)
        node.world.network.restore(cuts[0])
        await asyncio.sleep(10)
        assert set(await node.read(OUT)) == {("ana", 0), ("ana", 1)}

    with_a_node(check)


def test_a_cancelled_application_stops_even_if_its_last_results_expire() -> None:
    async def check(node: SimulatedNode) -> None:
        timeouts: Any = {"request_timeout_ms": 2_000, "delivery_timeout_ms": 8_000}
        app = App("ward", bootstrap_servers=SERVERS, processing_guarantee="at_least_once", **timeouts)
        routes: list[tuple[str, str]] = []
        app.stream(PULSES).peek(lambda _key, _pulse: node.world.network.cut(routes)).to(OUT)
        await node.create(PULSES.name, OUT.name)
        await node.send(PULSES, ana=72)
        process = await node.start(app)
        routes += process.routes_to("node")
        await node.send(PULSES, ana=90)
        await node.settle()
        [running] = process._runs
        running.cancel()
        await asyncio.wait([running], timeout=30)
        assert running.cancelled()

    with_a_node(check)


@pytest.mark.integration
def test_cancelling_an_async_with_block_does_not_wait_long_for_a_hung_call(ottla_servers: str) -> None:
    async def work() -> None:
        words, is_calling = WordCount(ottla_servers), asyncio.Event()

        async def hang(_line: str) -> None:
            is_calling.set()
            await asyncio.Event().wait()

        async def serve() -> None:
            async with app:
                await asyncio.Event().wait()

        app = App(words.id, bootstrap_servers=ottla_servers)
        app.stream(words.lines).map_values_async(hang)
        await words.create_input(partitions=1)
        await words.send("hello")
        serving = asyncio.create_task(serve())
        await is_calling.wait()
        serving.cancel()
        await asyncio.wait([serving], timeout=15)
        assert serving.cancelled()

    run(work)


def test_a_running_application_cannot_be_started_again_or_modified(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        await words.create_input(partitions=1)
        app, _ = words.app()
        async with app:
            with pytest.raises(RuntimeError, match="is already running"):
                await app.__aenter__()
            with pytest.raises(TopologyError, match="Add all steps before"):
                app.stream(PULSES)
        app.stream(PULSES)

    run(work)


def test_calling_run_inside_an_event_loop_suggests_the_alternative() -> None:
    async def work() -> None:
        with pytest.raises(RuntimeError, match="async with app"):
            App("ward").run()

    run(work)


@pytest.mark.integration
def test_a_query_waits_for_the_application_to_finish_its_first_startup(ottla_servers: str) -> None:
    async def work() -> None:
        words = WordCount(ottla_servers)
        app = App(words.id, bootstrap_servers=ottla_servers, default_api_timeout_ms=1_000)
        with pytest.raises(QueryFailed, match="no result within 1 s"):
            await app.get(app.table(PULSES, name="pulses"), "ana")

    run(work)


def test_the_log_explains_why_a_topology_was_rejected() -> None:
    assert "Give it another name" in loggable_traceback(TopologyError("Give it another name."))


@pytest.mark.parametrize("is_async_test", [False, True])
def test_a_driver_runs_all_calls_in_one_event_loop(*, is_async_test: bool) -> None:
    loops = set()

    async def note_loop(pulse: int) -> int:
        loops.add(asyncio.get_running_loop())
        return pulse

    app = App("ward")
    app.stream(PULSES).map_values_async(note_loop).to(OUT)

    def check() -> None:
        driver = TopologyTestDriver(app)
        for pulse in (72, 90):
            driver.send(PULSES, pulse, key="ana")
        assert (driver.read(OUT), len(loops)) == ([("ana", 72), ("ana", 90)], 1)

    async def check_in_loop() -> None:
        check()

    run(check_in_loop) if is_async_test else check()


@pytest.mark.integration
def test_a_topic_that_is_not_auto_created_is_not_treated_as_an_outage(
    caplog: pytest.LogCaptureFixture,
) -> None:
    async def work() -> None:
        words = WordCount(kafka.bootstrap)
        await words.create_input(partitions=1)
        await words.send("hello")
        app = App(words.id, bootstrap_servers=kafka.bootstrap, max_block_ms=1_000)
        app.stream(words.lines).to(Topic("missing", value=str))
        with pytest.raises(RequestTimedOut, match="Topic missing not present"):
            async with app:
                await wait_until_async(lambda: "failed and stopped" in caplog.text)

    with broker(**SETTINGS, auto_create_topics_enable="false") as kafka:
        run(work)
