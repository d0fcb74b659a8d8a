"""Tests that a request timeout closes the connection, because responses must arrive in order."""

import asyncio

from ottla.client.core.cluster_view import metadata_request
from ottla.net.channel import Channel
from ottla.protocol.wire.messages.metadata_request import MetadataRequest
from ottla.sim.world import SimWorld
from tests.client.connecting.hostile_broker import hostile_broker
from tests.client.running import run
from tests.sim.scenarios.single_node import HOST, PORT, single_node


async def _send_and_cancel(channel: Channel, timeout_s: float) -> None:
    await channel.open()
    caller = asyncio.create_task(channel.request(metadata_request([]), timeout_s=timeout_s))
    asyncio.get_running_loop().call_soon(caller.cancel)
    await asyncio.wait([caller])


def test_a_missing_response_closes_the_connection_even_if_the_caller_gave_up() -> None:
    async def live() -> None:
        async with hostile_broker({MetadataRequest: b""}) as address:
            host, port = address.split(":")
            channel = Channel(host, int(port), "test")
            await _send_and_cancel(channel, timeout_s=0.05)
            try:
                async with asyncio.timeout(10):
                    await channel.wait_closed()
            finally:
                channel.abort()

    run(live)


def test_a_response_to_an_abandoned_request_keeps_the_connection_open() -> None:
    world = SimWorld(1)
    machine = single_node(world, {})

    async def live() -> None:
        await machine.start()
        channel = Channel(HOST, PORT, "test")
        await _send_and_cancel(channel, timeout_s=5)
        await asyncio.sleep(10)
        assert not channel.closed
        channel.abort()

    world.run(live())
