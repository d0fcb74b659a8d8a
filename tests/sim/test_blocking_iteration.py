"""Tests that an application that blocks the event loop on each record of a backlog doesn't starve its own
client."""

import asyncio

import pytest

from ottla.client import Admin, Consumer, Producer
from ottla.sim.world import SimWorld
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import single_node

pytestmark = pytest.mark.integration


def test_a_request_completes_while_the_application_works_through_a_backlog() -> None:
    world = SimWorld(1)
    machine = single_node(world)

    async def check() -> None:
        await machine.start()
        async with Admin(**SETTINGS) as admin, Producer(**SETTINGS) as producer:
            await admin.create_topic("pulses", 1)
            for _ in range(60):
                await producer.enqueue("pulses", b"72")
        async with Consumer[bytes, bytes]("pulses", auto_offset_reset="earliest", **SETTINGS) as consumer:
            request = None
            async for record in consumer:
                request = request or asyncio.create_task(consumer.end_offsets(consumer.assignment))
                assert record.offset < 30, "the request has no response yet"
                world.loop.block(0.3)
                if request.done():
                    break

    world.run(check())
