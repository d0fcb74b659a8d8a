"""Tests that a cloned machine with the same id as the original doesn't cause records to be counted twice."""

import asyncio

import pytest

from ottla.streams import App, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

PULSES, COUNTS = Topic("pulses", key=str, value=int), Topic("counts", key=str, value=int)
_RECORDS = 60


@pytest.mark.integration
def test_counts_stay_exact_and_one_process_switches_to_a_new_id(caplog: pytest.LogCaptureFixture) -> None:
    async def check(node: SimulatedNode) -> None:
        node.world.network.mean_latency_s = 0.005  # a commit of one can then overtake the start of the other
        app = App("ward", bootstrap_servers=SERVERS)
        app.stream(PULSES).group_by_key().count("beats").to(COUNTS)
        await node.create(PULSES.name)
        node.processes.append((await node.start(app)).clone("clone"))
        for _ in range(_RECORDS):
            await node.producer.send(PULSES, 72, key="ana")
            await asyncio.sleep(0.05)
        assert [count for _, count in await node.read(COUNTS)] == [*range(1, _RECORDS + 1)]
        assert sorted(len(process.runner.tasks) for process in node.processes) == [0, 1]
        assert caplog.text.count("has the same id as this one") == 1

    with_a_node(check, seed=2)
