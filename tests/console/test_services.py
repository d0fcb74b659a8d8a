"""Calls to a service with several addresses."""

import asyncio
from contextlib import aclosing, suppress

import pytest

from ottla.console.config import ConsoleConfig
from ottla.console.watching.services import RestService
from ottla.web.errors import HttpError


@pytest.mark.parametrize(("method", "paths"), [("POST", {b"/a/x"}), ("GET", {b"/a/x", b"/b/x"})])
def test_a_change_goes_to_the_next_address_only_if_it_cannot_have_arrived(
    method: str, paths: set[bytes]
) -> None:
    arrived = set()

    async def drop(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        arrived.add((await reader.readline()).split()[1])
        writer.close()

    async def call() -> None:
        async with await asyncio.start_server(drop, "127.0.0.1", 0) as server:
            url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
            keys = {"kafka.bootstrap.servers": "a:1", "connect.url": f"http://127.0.0.1:1,{url}/a,{url}/b"}
            async with aclosing(RestService(ConsoleConfig.of(keys), "connect.", None)) as service:
                with suppress(HttpError):
                    await service.call(method, "x")

    asyncio.run(call())
    assert arrived == paths
