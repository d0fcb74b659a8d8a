"""Tests that a node closes all its sockets on shutdown."""

import asyncio
import gc
import socket
import warnings
from pathlib import Path

import pytest

from ottla.client.blocking import Producer
from ottla.server.node.first_start.quick_start import choose_ports, single_node_properties
from ottla.testing import broker
from tests.server.requests.node_in_process import new_node


@pytest.mark.parametrize("listener", ["broker", "controller"])
def test_connections_that_arrive_during_shutdown_are_closed(listener: str, tmp_path: Path) -> None:
    async def run() -> None:
        ports = choose_ports(0)
        node = new_node(single_node_properties(str(tmp_path), ports))
        await node.start()
        stop = asyncio.create_task(node.stop())
        while not stop.done():  # one new connection in each iteration of the event loop
            with socket.socket() as client:
                client.connect_ex(("127.0.0.1", getattr(ports, listener)))
            await asyncio.sleep(0)

    with warnings.catch_warnings(record=True, action="always") as caught:
        asyncio.run(run())
        gc.collect()
    assert [str(each.message) for each in caught] == []


def test_connections_from_a_node_to_its_own_controller_are_closed() -> None:
    def run() -> None:
        with broker() as node, Producer(bootstrap_servers=node.bootstrap) as producer:
            producer.send("vitals", b"72")

    with warnings.catch_warnings(record=True, action="always") as caught:
        run()
        gc.collect()
    assert [str(each.message) for each in caught] == []
