"""Well-formed but invalid Kafka Streams heartbeats (KIP-1071)."""

from typing import Any

from ottla.protocol.wire.messages.streams_group_heartbeat_request import (
    CopartitionGroup,
    StreamsGroupHeartbeatRequest,
    Subtopology,
    TaskIds,
    TaskOffset,
    TopicInfo,
    Topology,
)
from tests.system.differential.hostile.case import NONE, Case, request_frame

_INVALID, _CRASH = "STREAMS_INVALID_TOPOLOGY", "UNKNOWN_SERVER_ERROR"
_TASKS = [TaskIds(subtopology_id="0", partitions=[0])]
_NO_TASKS: dict[str, Any] = {"active_tasks": [], "standby_tasks": [], "warmup_tasks": []}


def _heartbeat(group: str = "hostile.streams", member: str = "m", epoch: int = 0, **fields: Any) -> bytes:
    """Return a request that joins a group, unless some of its fields are replaced."""
    valid: dict[str, Any] = {"rebalance_timeout_ms": 60_000, "process_id": "p", **_NO_TASKS}
    if epoch == 0:
        valid["topology"] = _topology(source_topics=["plain"])
    request = StreamsGroupHeartbeatRequest(
        group_id=group, member_id=member, member_epoch=epoch, **{**valid, **fields}
    )
    return request_frame("streams_group_heartbeat", 1, request)


def _topology(**fields: Any) -> Topology:
    return Topology(subtopologies=[Subtopology(subtopology_id="0", **fields)])


def _joins_with(group: str, **fields: Any) -> bytes:
    return _heartbeat(f"hostile.{group}", topology=_topology(**fields))


STREAMS_GROUPS = {
    "an application without a group": Case(_heartbeat(group=""), "INVALID_REQUEST"),
    "an application without a member id": Case(_heartbeat(member=" "), "INVALID_REQUEST"),
    "an application with an empty instance id": Case(_heartbeat(instance_id=""), "INVALID_REQUEST"),
    "an application with an empty rack": Case(_heartbeat(rack_id=""), "INVALID_REQUEST"),
    "an application without a rebalance timeout": Case(
        _heartbeat(rebalance_timeout_ms=-1), "INVALID_REQUEST"
    ),
    "an application without a topology": Case(_heartbeat(topology=None), "INVALID_REQUEST"),
    "an application that joins with a task": Case(_heartbeat(active_tasks=_TASKS), "INVALID_REQUEST"),
    "an application that joins without its tasks": Case(_heartbeat(warmup_tasks=None), "INVALID_REQUEST"),
    "an application in epoch -3": Case(_heartbeat(epoch=-3), "INVALID_REQUEST"),
    "an application that restarts without an instance id": Case(_heartbeat(epoch=-2), "INVALID_REQUEST"),
    "an application that changes its topology": Case(
        _heartbeat(epoch=1, topology=_topology(source_topics=["plain"])), "INVALID_REQUEST"
    ),
    "an application in an epoch of a missing group": Case(
        _heartbeat("absent", epoch=7), "GROUP_ID_NOT_FOUND"
    ),
    "an application that leaves a missing group": Case(_heartbeat("absent", epoch=-1), "GROUP_ID_NOT_FOUND"),
    "an application that reports an offset twice": Case(
        _heartbeat(task_offsets=[TaskOffset(subtopology_id="0")] * 2), "INVALID_REQUEST"
    ),
    "two subtopologies with one id": Case(
        _heartbeat(
            "hostile.twice",
            topology=Topology(subtopologies=[Subtopology(subtopology_id="0", source_topics=["plain"])] * 2),
        ),
        _CRASH,
        _INVALID,
    ),
    "a subtopology that reads nothing": Case(_joins_with("idle"), _INVALID),
    "a topology that reads an internal topic": Case(
        _joins_with("internal", source_topics=["__consumer_offsets"]), _INVALID
    ),
    "a topology that reads its own output": Case(
        _joins_with("loop", repartition_sink_topics=["r"], repartition_source_topics=[TopicInfo(name="r")]),
        _INVALID,
    ),
    "a copartition group with an unknown topic": Case(
        _joins_with(
            "unknown", source_topics=["plain"], copartition_groups=[CopartitionGroup(source_topics=[7])]
        ),
        _CRASH,
        _INVALID,
    ),
    "a copartition group with a negative topic": Case(
        _joins_with(
            "negative", source_topics=["plain"], copartition_groups=[CopartitionGroup(source_topics=[-1])]
        ),
        _CRASH,
        _INVALID,
    ),
    "a repartition topic with -1 partitions": Case(
        _joins_with("minus", repartition_source_topics=[TopicInfo(name="r", partitions=-1)]), _CRASH, _INVALID
    ),
    "a repartition topic with a billion partitions": Case(
        _joins_with("billion", repartition_source_topics=[TopicInfo(name="r", partitions=10**9)]), NONE
    ),
    "10,000 source topics that do not exist": Case(
        _joins_with("many", source_topics=[f"missing-{number}" for number in range(10_000)]), NONE
    ),
    "10,000 subtopologies": Case(
        _heartbeat(
            "hostile.subtopologies",
            topology=Topology(
                subtopologies=[
                    Subtopology(subtopology_id=str(number), source_topics=["plain"])
                    for number in range(10_000)
                ]
            ),
        ),
        NONE,
        "STREAMS_INVALID_TOPOLOGY",
    ),
}
