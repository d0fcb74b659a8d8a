"""Adds the current leader to the errors for partitions that another broker leads (KIP-951).

This lets clients find the new leader without sending a metadata request.
"""

from collections.abc import Callable, Iterable
from typing import Any, Protocol

from ottla.protocol.errors import ErrorCode
from ottla.protocol.wire.messages.produce_response import NodeEndpoint, ProduceResponse
from ottla.server.core.metadata.topics import Topic
from ottla.server.requests.context import RequestContext

_PRODUCERS_FROM = 10
_NOT_LEADER: frozenset[int] = frozenset({ErrorCode.NOT_LEADER_OR_FOLLOWER})


class PartitionResponse(Protocol):
    """One partition's result in a produce or fetch response."""

    error_code: int
    current_leader: Any


def set_leaders(
    topic: Topic | None, partitions: Iterable[tuple[int, PartitionResponse]], errors: frozenset[int]
) -> set[int]:
    """Set the leader on each partition that failed with one of `errors`, and return the leaders' ids."""
    leaders = set()
    for index, response in partitions:
        partition = (
            topic.partitions.get(index) if topic is not None and response.error_code in errors else None
        )
        if partition is not None:
            response.current_leader.leader_id = partition.leader
            response.current_leader.leader_epoch = partition.leader_epoch
            leaders.add(partition.leader)
    return leaders


def leader_endpoints(leaders: set[int], context: RequestContext, build: Callable[..., Any]) -> list[Any]:
    """Return the leaders' addresses on the request's listener, creating each entry with `build`."""
    endpoints = []
    for leader in sorted(leaders):
        broker = context.image.brokers.get(leader)
        endpoint = broker.endpoint(context.listener.name) if broker is not None else None
        if broker is not None and endpoint is not None:
            endpoints.append(build(node_id=leader, host=endpoint.host, port=endpoint.port, rack=broker.rack))
    return endpoints


def add_leaders(response: ProduceResponse, context: RequestContext) -> ProduceResponse:
    """Add the leaders of all partitions that failed with NOT_LEADER_OR_FOLLOWER to a produce response."""
    if context.version < _PRODUCERS_FROM:
        return response

    leaders: set[int] = set()
    for topic in response.responses:
        failed = [
            (partition.index, partition)
            for partition in topic.partition_responses
            if partition.error_code in _NOT_LEADER
        ]
        if failed:
            topics = context.image.topics
            existing = topics.by_name(topic.name) if topic.name else topics.by_id(topic.topic_id)
            leaders |= set_leaders(existing, failed, _NOT_LEADER)

    if leaders:
        response.node_endpoints = leader_endpoints(leaders, context, NodeEndpoint)
    return response
