"""Tests that clients share a node's time fairly, however many connections each one has."""

import asyncio

import pytest

from ottla.protocol.authorization import ANONYMOUS, Session
from ottla.server.network.connection import Connection
from ottla.server.network.pause_reasons import PauseReason
from tests.server.network.test_connection import (
    Gathering,
    Script,
    Wire,
    a_connection,
    a_frame,
    feed,
    resources_of,
)

_WAIT_MAX_S = 0.05
_CONNECTIONS = 200
_COSTLY = a_frame(b"costly")


class Node:
    """Connections that share the resources of a node. Only costly requests take time."""

    def __init__(self) -> None:
        self.script = Script()
        self._shared = resources_of(self.script)

    def connect(self, address: str = "shared") -> tuple[Connection, Wire]:
        connection, wire = a_connection(self.script, shared=self._shared)
        connection.session = Session(ANONYMOUS, address)
        return connection, wire

    async def time_of(self, request: bytes, address: str = "shared") -> float:
        """Send a request on a new connection, and return the time of the node at its response."""
        connection, wire = self.connect(address)
        feed(connection, a_frame(request))
        while not wire.sent:
            await asyncio.sleep(0)
        return self.script.now_s


@pytest.mark.parametrize("requests", [1, 100])
def test_a_small_request_does_not_wait_behind_many_connections_from_the_same_client(requests: int) -> None:
    async def run() -> float:
        node = Node()
        for _ in range(_CONNECTIONS):
            feed(node.connect()[0], _COSTLY * requests)
        return await node.time_of(b"a")

    assert asyncio.run(run()) < _WAIT_MAX_S


def test_a_small_request_does_not_wait_behind_many_clients() -> None:
    async def run() -> float:
        node = Node()
        for number in range(_CONNECTIONS):
            feed(node.connect(f"address {number}")[0], _COSTLY * 100)
        return await node.time_of(b"a")

    assert asyncio.run(run()) < _WAIT_MAX_S


def test_a_large_request_does_not_wait_behind_smaller_ones_from_another_client() -> None:
    async def run() -> float:
        node = Node()
        for _ in range(_CONNECTIONS):
            feed(node.connect()[0], _COSTLY * 100)
        return await node.time_of(bytes(60_000), "own")

    assert asyncio.run(run()) < _WAIT_MAX_S


def test_a_large_request_starts_before_smaller_ones_from_the_same_client_finish() -> None:
    async def run() -> float:
        node = Node()
        for _ in range(20):
            feed(node.connect()[0], _COSTLY * 1_000)
        return await node.time_of(bytes(60_000))

    assert asyncio.run(run()) < 1


def test_connections_that_are_resumed_together_take_turns() -> None:
    async def run() -> float:
        node = Node()
        for _ in range(_CONNECTIONS):
            connection, _ = node.connect()
            connection.pause(PauseReason.QUOTA)
            feed(connection, _COSTLY * 100)
            connection.resume(PauseReason.QUOTA)
        await asyncio.sleep(0)
        return await node.time_of(b"a")

    assert asyncio.run(run()) < _WAIT_MAX_S


def test_gathered_requests_take_turns() -> None:
    async def run() -> float:
        node = Node()
        for _ in range(_CONNECTIONS):
            connection, _ = node.connect()
            connection.repeated = Gathering()
            feed(connection, _COSTLY * 100)
        return await node.time_of(b"a")

    assert asyncio.run(run()) < _WAIT_MAX_S


def test_all_deferred_requests_are_answered_in_order() -> None:
    texts = [b"%d costly" % number for number in range(10)]

    async def run() -> None:
        node = Node()
        connections = [node.connect(f"address {number % 3}") for number in range(30)]
        for connection, _ in connections:
            feed(connection, b"".join(map(a_frame, texts)))
        while len(node.script.begun) < 300:
            await asyncio.sleep(0)
        assert {bytes(wire.sent) for _, wire in connections} == {b"".join(b"<%s>" % text for text in texts)}
        assert all(wire.reading for _, wire in connections)

    asyncio.run(run())
