"""Tests for produce requests that arrive together on several connections, but can't be written together."""

import asyncio
from contextlib import closing
from dataclasses import replace

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.server.config.defaults import WITHOUT_FSYNC
from ottla.server.requests.fast import gathered_produce
from tests.server.requests.node_in_process import Client
from tests.sim.one_node import OneNode, on_one_node, produce_request
from tests.sim.scenarios.single_node import HOST, PORT

pytestmark = pytest.mark.integration


async def produce_together(node: OneNode) -> list[list[tuple[ErrorCode, int]] | BaseException]:
    """Write one record on each of two connections, then repeat both requests while the node is frozen."""
    reader, writer = await asyncio.open_connection(HOST, PORT)
    with closing(writer):
        producers = replace(node, client=Client(reader, writer)), node
        for each in producers:
            await each.produce(produce_request())

        node.world.loop.freeze(HOST)
        repeats = []
        for each in producers:
            repeats.append(asyncio.create_task(each.produce(produce_request())))
            await asyncio.sleep(0.1)
        node.world.loop.thaw(HOST)
        return await asyncio.gather(*repeats, return_exceptions=True)


@pytest.mark.interpreted
def test_requests_that_exceed_the_time_budget_are_each_appended_once(monkeypatch: pytest.MonkeyPatch) -> None:
    async def check(node: OneNode) -> None:
        second, third = [(ErrorCode.NONE, 2)], [(ErrorCode.NONE, 3)]
        assert await produce_together(node) in ([second, third], [third, second])

    monkeypatch.setattr(gathered_produce, "BUDGET_S", -1)
    on_one_node(check)


@pytest.mark.interpreted
def test_a_bug_in_a_combined_write_closes_its_connections_but_not_the_node(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    def crash(*_: object) -> None:
        raise ValueError("a bug")

    async def check(node: OneNode) -> None:
        for result in await produce_together(node):
            assert isinstance(result, asyncio.IncompleteReadError | ConnectionError)

        reader, writer = await asyncio.open_connection(HOST, PORT)
        with closing(writer):
            reconnected = replace(node, client=Client(reader, writer))
            assert await reconnected.produce(produce_request()) == [(ErrorCode.NONE, 2)]

    monkeypatch.setattr(gathered_produce, "append_run", crash)
    on_one_node(check, dict(WITHOUT_FSYNC))
    assert "ValueError: a bug" in caplog.text
