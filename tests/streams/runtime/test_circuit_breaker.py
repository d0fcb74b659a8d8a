"""A key that keeps failing uses its retries only once."""

import asyncio
from datetime import timedelta
from typing import Any

import pytest

from ottla.streams import App, SessionWindows, TimeWindows, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

PULSES, OUT = Topic("pulses", key=str, value=int), Topic("out", key=str, value=int)
SECOND = timedelta(seconds=1)


@pytest.mark.parametrize(
    ("error", "results"),
    [(ValueError(), []), (ConnectionRefusedError(), [("ana", 2)]), (ValueError("fatal"), [("ana", 2)])],
    ids=["is skipped at once", "waits in an outage", "is retried if it would end the application"],
)
def test_the_next_record_of_a_skipped_key(error: Exception, results: object) -> None:
    errors = [ValueError(), ValueError(), error]

    def step(pulse: int) -> int:
        if errors:
            raise errors.pop(0)
        return pulse

    async def check(node: SimulatedNode) -> None:
        app = App(
            "ward",
            bootstrap_servers=SERVERS,
            retry_delays_ms=[100],
            error_handler=lambda failure: "fail" if failure.error.args else "continue",
        )
        app.stream(PULSES).map_values(step).to(OUT)
        await node.send(PULSES, ana=1)
        await node.start(app)
        await node.send(PULSES, ana=2)
        assert await node.read(OUT) == results

    with_a_node(check)


@pytest.mark.parametrize("is_suppressed", [False, True])
@pytest.mark.parametrize("windows", [TimeWindows(SECOND), SessionWindows(SECOND)])
def test_the_final_results_of_all_windows_of_a_key_share_a_breaker(
    windows: Any, *, is_suppressed: bool
) -> None:
    async def check(node: SimulatedNode) -> None:
        app = App("ward", bootstrap_servers=SERVERS, retry_delays_ms=[2_000], dead_letter_topic="failed")
        grouped = app.stream(PULSES).group_by_key()
        sums = grouped.windowed_by(windows, emit="update" if is_suppressed else "close").reduce("sums", max)
        final = sums.suppress("final") if is_suppressed else sums
        final.to_stream().foreach(lambda _, total: 1 // total)
        for number in range(10):
            await node.producer.send(PULSES, 0, key="ana", timestamp_ms=5_000 * number)
        await node.start(app)
        assert len(await node.read(Topic("failed"))) == 9

    with_a_node(check)


def test_a_call_that_is_overdue_in_all_attempts_opens_the_breaker_of_its_key() -> None:
    calls = []

    async def hang(pulse: int) -> int:
        calls.append(pulse)
        return await asyncio.Future[int]()

    async def check(node: SimulatedNode) -> None:
        app = App(
            "ward",
            bootstrap_servers=SERVERS,
            retry_delays_ms=[100],
            handler_timeout_ms=200,
            dead_letter_topic="failed",
        )
        app.stream(PULSES).map_values_async(hang).to(OUT)
        await node.create(PULSES.name)
        await node.start(app)
        for pulse, key in enumerate(["ana", "ana", "ben"]):
            await node.producer.send(PULSES, pulse, key=key)
            await node.settle()
        assert calls == [0, 0, 1, 2, 2]

    with_a_node(check)
