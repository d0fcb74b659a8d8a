"""Tests that after `reset`, no version of an application finds old state."""

from ottla.client import Admin
from ottla.streams import App, Topic
from ottla.streams.program.reset import reset
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

PULSES, BEDS = Topic("pulses", key=str, value=int), Topic("beds", key=str, value=int)


def test_reset_deletes_topics_of_removed_steps_but_spares_other_applications() -> None:
    old, new = (App("ward", bootstrap_servers=SERVERS, state_store="memory") for _ in range(2))
    pulses = old.table(PULSES)
    pulses.group_by(str, key=str).count("counts")
    pulses.join(old.table(BEDS), max, on=str, name="joined", value=int)
    new.stream(PULSES).group_by_key().count("beats")

    async def check(node: SimulatedNode) -> None:
        await node.create(PULSES.name, BEDS.name, "ward-2-counts-changelog")
        for app in (old, new):
            await node.send(PULSES, ana=72)
            await (await node.start(app)).stop()
        await reset(new.topology, new.settings, execute=True)
        async with Admin(bootstrap_servers=SERVERS) as admin:
            left = [each.name for each in await admin.list_topics() if each.name.startswith("ward")]
        assert left == ["ward-2-counts-changelog"]

    with_a_node(check)
