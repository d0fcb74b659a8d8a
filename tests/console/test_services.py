"""The console calls the REST interfaces of other services."""

import asyncio
from contextlib import aclosing

import pytest

from ottla.console.config import ConsoleConfig
from ottla.console.watching.services import RestService


@pytest.mark.parametrize("status", [409, 500])
def test_a_read_waits_for_a_rebalancing_apache_kafka_worker(status: int) -> None:
    refusal = '{"message": "Request cannot be completed because a rebalance is expected"}'
    responses = [(status, refusal), (200, '["archive"]')]

    async def respond(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.readuntil(b"\r\n\r\n")
        code, body = responses.pop(0)
        writer.write(f"HTTP/1.0 {code} -\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode())
        writer.close()

    async def read() -> list[str]:
        async with await asyncio.start_server(respond, "127.0.0.1") as worker:
            config = ConsoleConfig.of(
                {"connect.url": f"http://127.0.0.1:{worker.sockets[0].getsockname()[1]}"}
            )
            async with aclosing(RestService(config, "connect.", user=None)) as connect:
                return await connect.get(list[str], "connectors")

    assert asyncio.run(read()) == ["archive"]
