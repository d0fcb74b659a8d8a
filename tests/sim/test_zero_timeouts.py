"""Tests that with any time setting at 0 or 1 ms, a client rejects the setting, works or raises KafkaError,
but never spins."""

import asyncio
import inspect
from contextlib import suppress
from typing import Any

import pytest

from ottla.client import Admin, Consumer, KafkaError, Producer, ShareConsumer
from ottla.sim.world import SimWorld
from tests.sim.scenarios.programs.program import SETTINGS
from tests.sim.scenarios.single_node import single_node

pytestmark = pytest.mark.integration

_GROUP = {"group_id": "ward"}
_CLIENTS: dict[str, tuple[type, dict[str, Any]]] = {
    "admin": (Admin, {}),
    "producer": (Producer, {}),
    "transactional producer": (Producer, {"transactional_id": "ward"}),
    "classic member": (Consumer, _GROUP),
    "consumer member": (Consumer, _GROUP | {"group_protocol": "consumer"}),
    "share consumer": (ShareConsumer, _GROUP),
}
_SHORT_FORM = ("producer", "transactional producer", "consumer member")
_KINDS = [pytest.param(kind, marks=() if kind in _SHORT_FORM else pytest.mark.slow) for kind in _CLIENTS]
_WITHIN_S = 200
_ITERATIONS_MAX = 300_000


async def _use(client: Any) -> None:
    async with client:
        if isinstance(client, Admin):
            await client.list_topics()
        elif not isinstance(client, Producer):
            await client.poll(timeout_ms=500)
        elif client.has_transactions:
            async with client.transaction():
                await client.send("pulse", "72")
        else:
            await client.send("pulse", "72")


@pytest.mark.parametrize("value_ms", [0, pytest.param(1, marks=pytest.mark.slow)])
@pytest.mark.parametrize("kind", _KINDS)
def test_client_calls_terminate_with_any_time_setting_near_zero(kind: str, value_ms: int) -> None:
    class_, given = _CLIENTS[kind]
    names = [name for name in inspect.signature(class_).parameters if name.endswith("_ms")]
    world = SimWorld(1)
    world.loop.iterations_max = _ITERATIONS_MAX
    small = ("offsets.topic", "transaction.state.log", "share.coordinator.state.topic")
    machine = single_node(world, {f"{each}.num.partitions": "1" for each in small})
    topics, tried = ["pulse"] if "group_id" in given else [], []

    async def try_all() -> None:
        await machine.start()
        for name in names:
            tried.append(name)
            try:
                client = class_(*topics, **SETTINGS, **given, **{name: value_ms})
            except ValueError:
                continue
            async with asyncio.timeout(_WITHIN_S):
                with suppress(KafkaError):
                    await _use(client)
        await machine.stop()

    try:
        world.run(try_all())
    except Exception as error:
        error.add_note(f"The setting was {tried[-1]}.")
        raise
