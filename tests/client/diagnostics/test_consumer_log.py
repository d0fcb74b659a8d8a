"""Tests that a consumer logs connection and group events."""

import pytest

from ottla.client import Consumer
from ottla.sim.world import SimWorld
from tests.client.consuming.test_handled_records import member_settings, write
from tests.client.running import run
from tests.sim.scenarios.single_node import HOST, PORT, single_node
from tests.support.waiting import wait_until_async


def test_losing_and_regaining_all_brokers_are_each_logged_once(caplog: pytest.LogCaptureFixture) -> None:
    def warnings() -> list[str]:
        return [record.message for record in caplog.records if "brokers at" in record.message]

    async def live() -> None:
        await machine.start()
        async with Consumer("pulse", bootstrap_servers=servers) as consumer:
            await consumer.poll(timeout_ms=2_000)
            await machine.stop()
            await consumer.poll(timeout_ms=3_000)
            assert len(warnings()) == 1
            await consumer.poll(timeout_ms=10_000)
            await machine.start()
            await consumer.poll(timeout_ms=5_000)
        await machine.stop()

    world, servers = SimWorld(1), f"{HOST}:{PORT}"
    machine = single_node(world)
    world.run(live())
    assert warnings() == [
        f"Lost the connection to all brokers at {servers}. Retrying.",
        f"Reconnected to the brokers at {servers}.",
    ]


def test_joins_and_rebalances_are_logged(
    ottla_servers: str, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    async def work() -> None:
        await write(ottla_servers, topic, 1)
        async with Consumer(topic, **member_settings(ottla_servers, topic)) as first:
            await wait_until_async(lambda: first.assignment)
            async with Consumer(topic, **member_settings(ottla_servers, topic)):
                await wait_until_async(lambda: f"is rebalancing: revoked [{topic}-0]" in caplog.text)

    caplog.set_level("INFO", "ottla.client")
    run(work)
    assert f"Joining the group {topic}." in caplog.messages
    assert f"Group {topic}, generation 1: assigned [{topic}-0]" in caplog.messages
