"""Extracts the parameters and partitions from a fetch request."""

from typing import Final

from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.replication.fetch_plan import NO_EPOCH, FetchingFollower, FetchParams
from ottla.server.core.replication.fetch_sessions import Key, RequestedPartition
from ottla.server.requests.context import RequestContext

_READ_COMMITTED: Final = 1
_RACKS_FROM: Final = 11
TOPIC_IDS_FROM: Final = 13


def follower_of(request: FetchRequest) -> FetchingFollower | None:
    """Return the broker that sent the request, or None if it came from a consumer.

    Two fields have to be checked, because version 15 moved the replica id.
    """
    state = request.replica_state
    if state.replica_id >= 0:
        return FetchingFollower(state.replica_id, state.replica_epoch)
    return FetchingFollower(request.replica_id, NO_EPOCH) if request.replica_id >= 0 else None


def fetch_params(request: FetchRequest, context: RequestContext) -> FetchParams:
    """Return the fetch parameters that apply to every partition in the request."""
    max_bytes = min(request.max_bytes, context.broker.settings.fetch_max_bytes)
    follower = follower_of(request)
    quotas = context.quotas
    if quotas is not None and follower is None:
        max_bytes = min(max_bytes, context.throttler.fetch_bytes_max(quotas))

    return FetchParams(
        min_bytes=min(request.min_bytes, max_bytes),
        max_bytes=max_bytes,
        max_wait_ms=request.max_wait_ms,
        read_committed=request.isolation_level == _READ_COMMITTED,
        follower=follower,
        rack=request.rack_id if follower is None and context.version >= _RACKS_FROM else None,
        uses_topic_ids=context.version >= TOPIC_IDS_FROM,
    )


def requested_partition(topic: FetchTopic, partition: FetchPartition) -> RequestedPartition:
    """Convert a partition's entry in a fetch request to a `RequestedPartition`."""
    return RequestedPartition(
        topic=topic.topic,
        topic_id=topic.topic_id,
        partition=partition.partition,
        max_bytes=partition.partition_max_bytes,
        fetch_offset=partition.fetch_offset,
        current_leader_epoch=max(partition.current_leader_epoch, NO_EPOCH),
        log_start_offset=partition.log_start_offset,
        last_fetched_epoch=partition.last_fetched_epoch,
    )


def fetched_partitions(request: FetchRequest) -> dict[Key, RequestedPartition]:
    """Return the requested partitions. If a partition is listed twice, the last entry wins."""
    return {
        (topic.topic, topic.topic_id, partition.partition): requested_partition(topic, partition)
        for topic in request.topics
        for partition in topic.partitions
    }


def forgotten_partitions(request: FetchRequest) -> list[Key]:
    """Return the partitions that the client wants to remove from its session."""
    return [
        (topic.topic, topic.topic_id, partition)
        for topic in request.forgotten_topics_data
        for partition in topic.partitions
    ]
