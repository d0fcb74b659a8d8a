"""Tests that the reconnect backoff is measured from the last failure, not from the next call."""

import asyncio

import pytest

from ottla.client import Admin
from ottla.client.connecting.attempt import CallTimedOut
from ottla.sim.world import SimWorld
from tests.sim.scenarios.single_node import HOST, PORT, single_node


def test_a_call_whose_timeout_is_shorter_than_the_backoff_succeeds_after_an_outage() -> None:
    world = SimWorld(1)
    machine = single_node(world, {})

    async def live() -> None:
        await machine.start()
        async with Admin(bootstrap_servers=f"{HOST}:{PORT}", default_api_timeout_ms=500) as admin:
            await admin.describe_cluster()
            machine.kill()
            for _ in range(20):
                with pytest.raises(CallTimedOut):
                    await admin.describe_cluster()
            await machine.start()
            await asyncio.sleep(2)
            assert await admin.describe_cluster()

    world.run(live())
