"""Which brokers assign partitions to consumers (KIP-848)."""

from collections.abc import Iterator
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.server.core.metadata.replay import apply
from ottla.sim.loop import SimLoop
from tests.server.requests.groups.our_broker import OurBroker


@pytest.fixture
def loop() -> Iterator[SimLoop]:
    loop = SimLoop()
    yield loop
    loop.close()


def error_of_a_heartbeat(loop: SimLoop, group_version: int, **config: Any) -> int:
    broker = OurBroker(loop, **config)
    broker.image = apply(broker.image, FeatureLevelRecord(name="group.version", feature_level=group_version))
    connection = broker.connect("cl")
    request = ConsumerGroupHeartbeatRequest(
        group_id="g",
        member_id="m",
        rebalance_timeout_ms=60_000,
        subscribed_topic_names=["t"],
        topic_partitions=[],
    )
    connection.send("consumer_group_heartbeat", 1, request)
    error: int = connection.receive().error_code
    return error


def test_consumers_of_the_new_protocol_need_the_group_version_1(loop: SimLoop) -> None:
    assert error_of_a_heartbeat(loop, 1) == ErrorCode.NONE
    assert error_of_a_heartbeat(loop, 0) == ErrorCode.UNSUPPORTED_VERSION


def test_the_broker_can_refuse_the_new_protocol(loop: SimLoop) -> None:
    protocols = ("classic", "streams")
    error = error_of_a_heartbeat(loop, 1, group_coordinator_rebalance_protocols=protocols)
    assert error == ErrorCode.UNSUPPORTED_VERSION
