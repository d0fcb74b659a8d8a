"""Tests that the hospital's monitoring service distinguishes a silent monitor from an outage. They run in the
simulator."""

import asyncio
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest

from ottla.sim.streams.process import ProcessFault
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration

OUTAGE_S = 25


def _unload_hospital() -> dict[str, Any]:
    return {name: sys.modules.pop(name) for name in list(sys.modules) if name.split(".")[0] == "hospital"}


@pytest.fixture
def monitoring(monkeypatch: pytest.MonkeyPatch) -> Iterator[Any]:
    """A private copy of the service's module, which reads its settings when it is imported."""
    monkeypatch.syspath_prepend(Path(__file__).parents[3] / "examples/hospital")
    monkeypatch.setenv("SCHEMA_REGISTRY_URL", "mock://silence")
    monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", SERVERS)
    loaded = _unload_hospital()
    yield import_module("hospital.services.monitoring")
    _unload_hospital()
    sys.modules.update(loaded)


@pytest.mark.parametrize(
    "outage",
    [
        "broker",
        "KILL",
        *(pytest.param(name, marks=pytest.mark.slow) for name in ProcessFault.__members__ if name != "KILL"),
    ],
)
def test_only_the_silent_monitor_is_reported_after_an_outage(monitoring: Any, outage: str) -> None:
    events = monitoring.events
    working = ["A1", "A2", "A3"]

    async def measure(node: SimulatedNode) -> None:
        while True:
            for bed in working:
                await node.producer.send(monitoring.vitals, monitoring.Vitals(70), key=bed)
            await asyncio.sleep(2)

    async def check(node: SimulatedNode) -> None:
        for bed in working:
            await node.producer.send(events.admissions, events.Admitted(bed, "P-1", bed), key=bed)
        monitors = asyncio.create_task(measure(node))
        process = await node.start(monitoring.app)
        working.remove("A3")
        if outage == "broker":
            (broker,) = node.world.machines.values()
            broker.kill()
            await asyncio.sleep(OUTAGE_S)
            await broker.start()
        else:
            await process.inject(ProcessFault[outage], OUTAGE_S)
        await asyncio.sleep(20)
        assert [(bed, alert.kind) for bed, alert in await node.read(events.alerts)] == [("A3", "no signal")]
        monitors.cancel()

    with_a_node(check)
