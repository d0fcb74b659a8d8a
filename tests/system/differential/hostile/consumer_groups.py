"""Well-formed but invalid consumer heartbeats (KIP-848)."""

from typing import Any

from ottla.protocol.wire.messages.consumer_group_heartbeat_request import ConsumerGroupHeartbeatRequest
from tests.system.differential.hostile.case import NONE, Case, request_frame


def _heartbeat(group: str = "hostile", member: str = "m", epoch: int = 0, **fields: Any) -> bytes:
    """Return a request that joins a group, unless some of its fields are replaced."""
    valid: dict[str, Any] = {
        "rebalance_timeout_ms": 60_000,
        "subscribed_topic_names": ["plain"],
        "topic_partitions": [],
    }
    request = ConsumerGroupHeartbeatRequest(
        group_id=group, member_id=member, member_epoch=epoch, **{**valid, **fields}
    )
    return request_frame("consumer_group_heartbeat", 1, request)


CONSUMER_GROUPS = {
    "a consumer without a group": Case(_heartbeat(group=""), "INVALID_REQUEST"),
    "a consumer without a member id": Case(_heartbeat(member=" "), "INVALID_REQUEST"),
    "a consumer with an empty instance id": Case(_heartbeat(instance_id=""), "INVALID_REQUEST"),
    "a consumer with an empty rack": Case(_heartbeat(rack_id=""), "INVALID_REQUEST"),
    "a consumer without a rebalance timeout": Case(_heartbeat(rebalance_timeout_ms=-1), "INVALID_REQUEST"),
    "a consumer without a subscription": Case(_heartbeat(subscribed_topic_names=None), "INVALID_REQUEST"),
    "a consumer that joins without its partitions": Case(
        _heartbeat(topic_partitions=None), "INVALID_REQUEST"
    ),
    "a consumer in epoch -3": Case(_heartbeat(epoch=-3), "INVALID_REQUEST"),
    "a consumer that restarts without an instance id": Case(_heartbeat(epoch=-2), "INVALID_REQUEST"),
    "a consumer with an unknown assignor": Case(_heartbeat(server_assignor="best"), "UNSUPPORTED_ASSIGNOR"),
    "a consumer in an epoch of a missing group": Case(_heartbeat("absent", epoch=7), "GROUP_ID_NOT_FOUND"),
    "a consumer that leaves a missing group": Case(_heartbeat("absent", epoch=-1), "GROUP_ID_NOT_FOUND"),
    "an invalid regular expression": Case(
        _heartbeat(subscribed_topic_names=None, subscribed_topic_regex="(a"), "INVALID_REGULAR_EXPRESSION"
    ),
    "a regular expression that takes other engines years": Case(
        _heartbeat("slow", subscribed_topic_names=None, subscribed_topic_regex="(p|pl|l|a|i|n)*x"), NONE
    ),
    "a regular expression with a million repetitions": Case(
        _heartbeat("large", subscribed_topic_names=None, subscribed_topic_regex="((a{100}){100}){100}"),
        NONE,
        "INVALID_REGULAR_EXPRESSION",
    ),
    "10,000 topics that do not exist": Case(
        _heartbeat("many", subscribed_topic_names=[f"missing-{number}" for number in range(10_000)]),
        NONE,
        "INVALID_REQUEST",
    ),
}
