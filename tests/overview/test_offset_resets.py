"""Tests for the preview of an offset reset."""

import pytest

from ottla.client.connecting.cluster import cluster_of
from ottla.overview.groups import fetch_groups
from ottla.overview.offset_resets import ResetTarget, plan_reset
from ottla.streams import App, Topic
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration


@pytest.mark.parametrize(("shift", "warnings"), [(-1, 1), (0, 0)])
def test_only_rewinding_a_streams_application_warns_of_double_counts(shift: int, warnings: int) -> None:
    async def check(node: SimulatedNode) -> None:
        app, doses = App("ward", bootstrap_servers=SERVERS), Topic("doses", key=str, value=str)
        app.stream(doses).group_by_key().count("counts")
        await node.create(doses.name)
        await node.send(doses, bed="10 mg")
        await node.start(app)

        cluster = cluster_of(node.producer)
        state = await fetch_groups(cluster, "ward")
        target = ResetTarget("shift", shift)
        plan = await plan_reset(
            cluster, state.brokers, state.groups[0], target=target, topic=None, partition=None
        )
        assert sum("counted twice" in str(warning) for warning in plan.warnings) == warnings

    with_a_node(check)
