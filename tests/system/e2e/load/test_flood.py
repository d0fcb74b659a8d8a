"""Tests that a client sending ten times its quota costs other clients less than a tenth of their throughput.

One event loop serves all clients, so the others lose whatever time it spends on the client that is over its
quota.
"""

import asyncio
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from ottla.protocol.wire.message import Message
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.protocol.wire.messages.produce_request import (
    PartitionProduceData,
    ProduceRequest,
    TopicProduceData,
)
from tests.support.nodes.served import Served, serving
from tests.system.differential.recorder import Connection
from tests.system.e2e.load.test_quotas import BATCH, limit

SECONDS = 2
REQUESTS = 20_000
"""More than the node handles in this time."""
FLOODS: dict[str, tuple[str, float, Message]] = {
    "produce": (
        "producer_byte_rate",
        50_000,
        ProduceRequest(
            acks=-1,
            timeout_ms=5_000,
            topic_data=[
                TopicProduceData(name="topic", partition_data=[PartitionProduceData(index=0, records=BATCH)])
            ],
        ),
    ),
    "metadata": ("request_percentage", 0.5, MetadataRequest()),
}


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Served]:
    with serving(tmp_path_factory.mktemp("flooded")) as running:
        running.create("topic")
        yield running


async def flood(port: int, frame: bytes) -> None:
    """Send as much as the node accepts."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)
    writer.write(frame * REQUESTS)
    with suppress(TimeoutError):
        async with asyncio.timeout(SECONDS):
            while await reader.read(65_536):
                pass
    writer.transport.abort()


def loop_s(node: Served) -> float:
    """Return how long the thread of the event loop has worked."""
    pid = node.process.pid
    return int(Path(f"/proc/{pid}/task/{pid}/schedstat").read_text().split()[0]) / 1e9


@pytest.mark.parametrize("api", FLOODS)
def test_a_client_above_its_quota_leaves_nine_tenths_of_the_event_loop_to_others(
    node: Served, api: str
) -> None:
    key, quota, request = FLOODS[api]
    connection = Connection(node.port, api)
    limit(connection, api, key, quota)
    before_s, start_s = loop_s(node), time.monotonic()
    asyncio.run(flood(node.port, connection.frame(api, 9, request)))
    assert loop_s(node) - before_s < (time.monotonic() - start_s) / 10
    connection.close()
