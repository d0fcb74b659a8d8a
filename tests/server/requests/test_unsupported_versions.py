"""Tests for what a node logs about a request in a version that it doesn't serve."""

import asyncio
import logging
import struct

import pytest

from tests.server.requests.node_in_process import a_node

CREATE_TOPICS = 19


@pytest.mark.parametrize(("version", "verdict"), [(0, "too old"), (99, "too new")])
def test_the_log_names_the_api_and_the_versions_that_the_node_serves(
    version: int, verdict: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def send_request() -> None:
        header = struct.pack(">hhihb", CREATE_TOPICS, version, 7, -1, 0)
        async with a_node() as node:
            reader, writer = await asyncio.open_connection(*node.address.split(":"))
            writer.write(len(header).to_bytes(4) + header)
            assert await reader.read() == b""
            writer.close()

    with caplog.at_level(logging.INFO, "ottla.server"):
        asyncio.run(send_request())

    assert (
        f"key 19 (CreateTopics) and unsupported version {version}. "
        f"The client is {verdict}: this node serves versions 2 to 7"
    ) in caplog.text
