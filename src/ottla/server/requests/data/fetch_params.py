"""Reads the parameters and partitions of a fetch request."""

from ottla.protocol.wire.messages.fetch_request import FetchPartition, FetchRequest, FetchTopic
from ottla.server.core.replication.fetch_plan import NO_EPOCH, FetchingFollower, FetchParams
from ottla.server.core.replication.fetch_sessions import Key, RequestedPartition
from ottla.server.requests.context import RequestContext

_READ_COMMITTED = 1
_RACKS_FROM = 11
TOPIC_IDS_FROM = 13


def follower_of(request: FetchRequest) -> FetchingFollower | None:
    """Return the broker that sent the request, or None for a consumer. Version 15 moved the field."""
    state = request.replica_state
    if state.replica_id >= 0:
        return FetchingFollower(state.replica_id, state.replica_epoch)
    return FetchingFollower(request.replica_id, NO_EPOCH) if request.replica_id >= 0 else None


def fetch_params(request: FetchRequest, context: RequestContext) -> FetchParams:
    """Return the fetch parameters that all partitions of the request share."""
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
    """Return one entry of a request."""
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
    """Return the partitions of the request. If it names a partition twice, the last entry counts."""
    return {
        (topic.topic, topic.topic_id, partition.partition): requested_partition(topic, partition)
        for topic in request.topics
        for partition in topic.partitions
    }


def forgotten_partitions(request: FetchRequest) -> list[Key]:
    """Return the partitions that the client removes from its session."""
    return [
        (topic.topic, topic.topic_id, partition)
        for topic in request.forgotten_topics_data
        for partition in topic.partitions
    ]
