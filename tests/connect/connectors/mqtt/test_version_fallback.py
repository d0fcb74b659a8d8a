"""Tests that a source still connects to a server that mistakes MQTT 5's CONNECT for an incomplete packet."""

import asyncio

import pytest

from ottla.connect.connectors.mqtt.connection import connect
from ottla.connect.connectors.mqtt.source import MqttSourceConnector

pytestmark = pytest.mark.integration
CONNACK = b"\x20\x02\x00\x00"


def test_a_source_uses_version_3_1_1_if_the_server_ignores_version_5():
    async def serve(reader, writer):
        if b"MQTT\x04" in await reader.readexactly(9):
            writer.write(CONNACK)
        await reader.read()
        writer.close()

    async def check():
        async with await asyncio.start_server(serve, "127.0.0.1", 0) as server, asyncio.timeout(25):
            uri = f"tcp://127.0.0.1:{server.sockets[0].getsockname()[1]}"
            source = MqttSourceConnector.from_properties({"mqtt.server.uri": uri, "mqtt.topics": "a"})
            connection = await connect(source, "id", is_clean=True, prepare=id, falls_back_if_dropped=True)
            connection.close()
        assert not connection.is_version_5

    asyncio.run(check())
