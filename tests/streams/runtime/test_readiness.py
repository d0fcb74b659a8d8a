"""Tests that an application is ready only when it has everything it needs, and otherwise reports what is
missing."""

import pytest

from ottla.client import Topic
from ottla.streams import App
from tests.streams.simulated_node import SERVERS, SimulatedNode, with_a_node

pytestmark = pytest.mark.integration


def copying() -> App:
    app = App("ward", bootstrap_servers=SERVERS)
    app.stream(Topic("pulses", key=str, value=int)).to(Topic("alerts", key=str, value=int))
    return app


def test_an_application_waits_for_a_missing_output_topic() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create("pulses")
        runner = (await node.start(copying())).runner
        assert "waiting: Output topics not found yet: [alerts]" in str(runner.health)
        await node.create("alerts")
        await node.settle()
        assert runner.health

    with_a_node(check, {"auto.create.topics.enable": "false"})


def test_an_output_topic_that_will_be_auto_created_does_not_block_readiness() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create("pulses")
        assert (await node.start(copying())).runner.health

    with_a_node(check, {"auto.create.topics.enable": "true"})


def test_a_process_reports_that_its_group_is_delaying_the_initial_assignment() -> None:
    async def check(node: SimulatedNode) -> None:
        await node.create("pulses", "alerts")
        health = (await node.start(copying())).runner.health
        assert (health.status, "delay" in health.reason) == ("starting", True)

    with_a_node(check, {"group.streams.initial.rebalance.delay.ms": "20000"})
