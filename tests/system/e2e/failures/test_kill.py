"""`kill -9` under load loses no acknowledged record. With one request in flight, it duplicates none."""

from pathlib import Path

import pytest

from tests.support.nodes.ottla_node import ottla_node
from tests.support.nodes.replicated import Replicated
from tests.support.nodes.traffic import Traffic
from tests.support.seeded import EFFORT
from tests.support.waiting import wait_until


@pytest.mark.parametrize("kills", [5, pytest.param(25 * EFFORT, marks=pytest.mark.slow)])
def test_kills_lose_and_duplicate_no_record(tmp_path: Path, kills: int) -> None:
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
