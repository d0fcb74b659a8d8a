"""An orchestrator stops an old process only when a new one is ready. So a new one must not wait unready."""

from typing import Any

import pytest

from ottla.streams import App
from tests.streams.runtime.test_outages import OUT, PULSES
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration


def counting(*stores: str, **settings: Any) -> App:
    app = App("ward", bootstrap_servers=SERVERS, **settings)
    counts = [app.stream(PULSES).group_by_key().count(store) for store in stores]
    counts[0].to(OUT)
    return app


@pytest.mark.parametrize("new_stores", [["counts"], ["counts", "more"]])
def test_each_new_process_is_ready_before_an_old_one_stops(new_stores: list[str]) -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, partitions=2)
        old = [await node.start(counting("counts")) for _ in range(2)]
        for process in old:
            new = await node.start(counting(*new_stores))
            assert new.runner.health
            await node.send(PULSES, ana=72)
            await process.stop()
        await node.send(PULSES, ana=72)
        assert await node.read(OUT) == [("ana", 1), ("ana", 2), ("ana", 3)]
        assert str(new.runner.health) == "running"

    with_a_node(check)
