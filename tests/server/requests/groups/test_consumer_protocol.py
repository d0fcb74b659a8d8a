"""Tests for when brokers enable server-side partition assignment (KIP-848)."""

from collections.abc import Iterator
from typing import Any

import pytest

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from ottla.protocol.wire.messages.feature_level_record import FeatureLevelRecord
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.server.core.metadata.replay import apply
from ottla.sim.loop import SimLoop
from tests.server.requests.groups.our_broker import OurBroker


@pytest.fixture
def loop() -> Iterator[SimLoop]:
    loop = SimLoop()
    yield loop
    loop.close()


def _joining() -> ConsumerGroupHeartbeatRequest:
    return ConsumerGroupHeartbeatRequest(
        group_id="g",
        member_id="m",
        rebalance_timeout_ms=60_000,
        subscribed_topic_names=["t"],
        topic_partitions=[],
    )


def error_of_a_heartbeat(loop: SimLoop, group_version: int, **config: Any) -> int:
    broker = OurBroker(loop, **config)
    broker.image = apply(broker.image, FeatureLevelRecord(name="group.version", feature_level=group_version))
    connection = broker.connect("cl")
    connection.send("consumer_group_heartbeat", 1, _joining())
    error: int = connection.receive().error_code
    return error


def test_the_new_consumer_protocol_requires_group_version_1(loop: SimLoop) -> None:
    assert error_of_a_heartbeat(loop, 1) == ErrorCode.NONE
    assert error_of_a_heartbeat(loop, 0) == ErrorCode.UNSUPPORTED_VERSION


def test_the_broker_can_disable_the_new_protocol(loop: SimLoop) -> None:
    protocols = ("classic", "streams")
    error = error_of_a_heartbeat(loop, 1, group_coordinator_rebalance_protocols=protocols)
    assert error == ErrorCode.UNSUPPORTED_VERSION


def test_logging_of_rejected_consumers_is_rate_limited(
    loop: SimLoop, caplog: pytest.LogCaptureFixture
) -> None:
    broker = OurBroker(loop)
    broker.image = apply(broker.image, FeatureLevelRecord(name="group.version", feature_level=1))
    connection = broker.connect("cl")
    protocols = [JoinGroupRequestProtocol(name="p", metadata=b"")]
    join = JoinGroupRequest(
        group_id="g",
        session_timeout_ms=60_000,
        rebalance_timeout_ms=60_000,
        protocol_type="connect",
        protocols=protocols,
    )
    connection.send("join_group", 3, join)
    assert not connection.receive().error_code
    for _ in range(30):
        connection.send("consumer_group_heartbeat", 1, _joining())
        assert connection.receive().error_code == ErrorCode.GROUP_ID_NOT_FOUND
    assert caplog.text.count("can't join") == 20
