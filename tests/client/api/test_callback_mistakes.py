"""Tests that callbacks that would never run are rejected."""

from typing import Any

import pytest

from ottla.client import Consumer, RebalanceListener, ShareConsumer, blocking
from tests.client.running import run


async def never_awaited(*arguments: object) -> None:
    raise AssertionError


@pytest.mark.parametrize("class_", [ShareConsumer, blocking.ShareConsumer])
def test_on_acknowledged_cannot_be_a_coroutine_function(class_: Any) -> None:
    with pytest.raises(TypeError, match="on_acknowledged must be a plain function"):
        class_("scans", group_id="radiology").on_acknowledged = never_awaited


@pytest.mark.parametrize("event", ["assigned", "revoked", "lost"])
def test_a_blocking_listener_cannot_use_a_coroutine_function(event: str) -> None:
    listener = type("Listener", (blocking.RebalanceListener,), {f"on_partitions_{event}": never_awaited})
    with pytest.raises(TypeError, match=f"on_partitions_{event} must be a plain function"):
        blocking.Consumer("scans").rebalance_listener = listener()


def test_a_listener_is_rejected_after_startup(ottla_servers: str, topic: str) -> None:
    async def work() -> None:
        async with Consumer(topic, bootstrap_servers=ottla_servers) as consumer:
            with pytest.raises(RuntimeError, match="before starting the consumer"):
                consumer.rebalance_listener = RebalanceListener()

    run(work)
