"""Tests for what a node logs when it cannot connect to another node."""

import asyncio
import contextlib
import gc
import logging
import socket
from typing import Any

import pytest
import uvloop

from ottla.net.channel import Channel, Disconnected
from ottla.net.connection_security import PLAINTEXT
from ottla.net.dialer import Dialer
from ottla.protocol.wire.messages.api_versions_response import ApiVersionsResponse

UNKNOWN_HOST = "no such host"
"""The resolver refuses names with spaces without asking a name server."""


class SmallestNode(asyncio.Protocol):
    """Answers ApiVersions, the first request on every connection."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = transport

    def data_received(self, data: bytes) -> None:
        response = bytearray(data[8:12])  # the correlation id
        ApiVersionsResponse().write(response, 4)
        assert isinstance(self.transport, asyncio.WriteTransport)
        self.transport.write(len(response).to_bytes(4, "big") + response)


def test_an_outage_is_logged_when_it_begins_and_when_it_ends(caplog: pytest.LogCaptureFixture) -> None:
    async def story() -> None:
        with socket.create_server(("127.0.0.1", 0)) as reserved:
            port = reserved.getsockname()[1]
        dialer = Dialer({"CONTROLLER": PLAINTEXT})
        for _ in range(3):
            with pytest.raises(Disconnected):
                await dialer.connect("CONTROLLER", "127.0.0.1", port, "test")
        server = await asyncio.get_running_loop().create_server(SmallestNode, "127.0.0.1", port)
        for _ in range(2):
            (await dialer.connect("CONTROLLER", "127.0.0.1", port, "test")).close()
        server.close()

    caplog.set_level(logging.INFO)
    asyncio.run(story())
    lost, found = [record.getMessage() for record in caplog.records if "onnection to" in record.getMessage()]
    assert lost.endswith("Node may not be available.")
    assert found.endswith("was re-established.")


def test_a_failed_probe_is_not_a_warning_and_does_not_hide_one(caplog: pytest.LogCaptureFixture) -> None:
    async def story() -> None:
        with socket.create_server(("127.0.0.1", 0)) as reserved:
            port = reserved.getsockname()[1]
        dialer = Dialer({"BROKER": PLAINTEXT})
        with pytest.raises(Disconnected):
            await dialer.probe("127.0.0.1", port, "test")
        with pytest.raises(Disconnected):
            await dialer.connect("BROKER", "127.0.0.1", port, "test")

    caplog.set_level(logging.DEBUG)
    asyncio.run(story())
    levels = [record.levelno for record in caplog.records if "may not be available" in record.getMessage()]
    assert levels == [logging.DEBUG, logging.WARNING]


def test_a_name_lookup_that_fails_after_a_timeout_is_not_reported_as_an_error() -> None:
    faults: list[dict[str, Any]] = []

    async def story() -> None:
        loop = asyncio.get_running_loop()
        loop.set_exception_handler(lambda _, context: faults.append(context))
        with pytest.raises(Disconnected):
            await Channel(UNKNOWN_HOST, 9092, "test").open(timeout_s=1e-9)
        for _ in range(10):  # the resolver has several threads: the abandoned lookup ends before all of these
            with contextlib.suppress(OSError):
                await loop.getaddrinfo(UNKNOWN_HOST, 9092)
        gc.collect()

    uvloop.run(story())
    assert faults == []


def test_the_next_address_is_tried_if_one_is_unresponsive(monkeypatch: pytest.MonkeyPatch) -> None:
    async def story() -> None:
        loop = asyncio.get_running_loop()
        connect = loop.sock_connect
        tried = []

        async def connect_or_hang(client: socket.socket, address: tuple[str, int]) -> None:
            tried.append(address[0])
            await (connect(client, address) if address[0] == "127.0.0.1" else loop.create_future())

        server = await loop.create_server(SmallestNode, "127.0.0.1", 0)
        port = server.sockets[0].getsockname()[1]
        addresses = ["192.0.2.1", "127.0.0.1"]
        found = [(socket.AF_INET, socket.SOCK_STREAM, 6, "", (address, port)) for address in addresses]
        monkeypatch.setattr(socket, "getaddrinfo", lambda *_, **__: found)
        monkeypatch.setattr(loop, "sock_connect", connect_or_hang)
        channel = Channel("two-addresses", port, "test")
        await channel.open(timeout_s=20)
        channel.close()
        server.close()
        assert tried == addresses

    asyncio.run(story())
