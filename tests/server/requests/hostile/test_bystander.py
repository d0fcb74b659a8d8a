"""A client waits for little CPU time of the node, whatever another client asks for."""

import asyncio
import gc
import socket
import time
from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from ottla.protocol.wire.messages.api_versions_request import ApiVersionsRequest
from tests.server.requests.node_in_process import Client, a_frame, a_node

_WAIT_MAX_S = 0.1
_SMALL = a_frame("api_versions", 0, ApiVersionsRequest())


@pytest.fixture(autouse=True)
def _without_collections() -> Iterator[None]:
    """A collection would also visit the objects of all other tests."""
    gc.disable()
    yield
    gc.enable()


async def _wait_s(bystander: Client) -> float:
    """Return the CPU time of the event loop's thread until a small request has its response."""
    started_s = time.thread_time()
    await bystander.exchange(_SMALL)
    return time.thread_time() - started_s


def test_200_flooding_connections_from_the_address_of_the_bystander() -> None:
    async def story() -> float:
        async with a_node() as node, node.connection() as bystander:
            host, port = node.address.split(":")
            with ExitStack() as stack:
                flooding = []
                for _ in range(200):
                    flooding.append(stack.enter_context(socket.create_connection((host, int(port)))))
                    await bystander.exchange(_SMALL)  # meanwhile the node accepts
                for client in flooding:
                    client.sendall(_SMALL * 1_000)
                return max([await _wait_s(bystander) for _ in range(5)])

    assert asyncio.run(story()) < _WAIT_MAX_S
