"""Tests that `kill -9` under load doesn't lose acknowledged records, or duplicate them with one request in
flight."""

from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.seeded import EFFORT
from tests.support.waiting import wait_until


@pytest.mark.parametrize("kills", [5, pytest.param(25 * EFFORT, marks=pytest.mark.slow)])
def test_killing_a_node_does_not_lose_or_duplicate_records(tmp_path: Path, kills: int) -> None:
    with ottla_node(tmp_path) as node:
        orders = Replicated(node.bootstrap)
        orders.create(replicas=1)
        with Traffic(orders, {"max.in.flight": 1, "reconnect.backoff.max.ms": 200}) as traffic:
            for number in range(kills):
                _wait_for_more(traffic, records=1 + 10 * (number % 10))
                node.kill()
                node.start()
        traffic.check()


def _wait_for_more(traffic: Traffic, records: int) -> None:
    """Wait until `records` more are acknowledged, so that the node is always killed under load."""
    target = len(traffic.acknowledged) + records
    wait_until(lambda: len(traffic.acknowledged) >= target, "more acknowledged records")
