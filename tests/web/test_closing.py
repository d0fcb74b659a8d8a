"""Tests that a stopped service leaves nothing open, and that its callers are told why they get no
response."""

import asyncio
import socket
import ssl
from contextlib import aclosing, suppress

import pytest

from ottla.web.http_client import HttpClient, PeerUnreachable
from ottla.web.listeners import Listener
from ottla.web.server import serve_http
from ottla.web.service import Service

SERVICE = Service(name="The service", listeners=[Listener("http", "127.0.0.1", 0)])


@pytest.mark.parametrize("iterations", range(6))
def test_shutdown_closes_a_connection_at_any_stage_of_being_accepted(iterations: int) -> None:
    async def connect_and_end(client: socket.socket) -> None:
        async with serve_http(SERVICE, []) as [listener]:
            client.connect((listener.host, listener.port))
            for _ in range(iterations):
                await asyncio.sleep(0)
        with suppress(ConnectionResetError):
            assert await asyncio.to_thread(client.recv, 1) == b""

    with socket.socket() as client:
        client.settimeout(60)
        asyncio.run(connect_and_end(client))


def test_a_refused_connection_has_a_readable_error_message() -> None:
    async def call() -> None:
        async with aclosing(HttpClient(ssl.create_default_context)) as peers:
            await peers.call("GET", "https://127.0.0.1:1", "/", timeout_s=60, headers={})

    with pytest.raises(PeerUnreachable, match=r"1 does not respond: Connection refused\.$"):
        asyncio.run(call())
