"""Tests that closing a producer without a broker reports lost records and preserves cancellation."""

import asyncio
from collections.abc import Awaitable, Callable
from functools import partial

import pytest

from ottla.client import EarlierRecordFailed, Producer
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node


async def lose_a_record(node: SimulatedNode, then: Callable[[], Awaitable[None]]) -> None:
    producer = Producer(bootstrap_servers=SERVERS, request_timeout_ms=2_000, delivery_timeout_ms=4_000)
    async with producer:
        await producer.send("results", "first")
        node.world.machines["node"].kill()
        await producer.enqueue("results", "HIV positive")
        await then()


@pytest.mark.parametrize(
    ("block_s", "timeout_s"), [(60, 2), (60, 10), (0, 2)], ids=["unsent", "expired", "while closing"]
)
def test_cancellation_propagates_and_lost_records_are_logged(
    block_s: int, timeout_s: int, caplog: pytest.LogCaptureFixture
) -> None:
    async def check(node: SimulatedNode) -> None:
        with pytest.raises(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await lose_a_record(node, partial(asyncio.sleep, block_s))

    with_a_node(check)
    assert caplog.text.count("records were lost. A record for results-0") == 1
    assert "HIV" not in caplog.text


def test_close_in_a_finally_block_preserves_cancellation(caplog: pytest.LogCaptureFixture) -> None:
    async def serve(node: SimulatedNode) -> None:
        try:
            await node.producer.enqueue("results", "second")
            await asyncio.Future()
        finally:
            await node.producer.close(timeout_ms=1_000)

    async def check(node: SimulatedNode) -> None:
        await node.producer.send("results", "first")
        node.world.machines["node"].kill()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(serve(node), 2)

    with_a_node(check)
    assert caplog.text.count("records were lost") == 1


@pytest.mark.parametrize("error", [None, ValueError, SystemExit, KeyboardInterrupt])
def test_exiting_without_cancellation_raises_an_error_for_lost_records(
    error: type[BaseException] | None,
) -> None:
    async def leave() -> None:
        if error is not None:
            raise error

    async def check(node: SimulatedNode) -> None:
        with pytest.raises(EarlierRecordFailed):
            await lose_a_record(node, leave)

    with_a_node(check)
