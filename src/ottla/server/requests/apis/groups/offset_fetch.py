"""OffsetFetch (key 9): return groups' committed offsets.

Versions: v2 adds a top-level error, and fetches all partitions if the topic list is null. Version 5 adds
leader epochs, and v6 the flexible encoding. Version 7 can require stable offsets (KIP-447), v8 can fetch
several groups (KIP-709), v9 adds member epochs (KIP-848), and v10 identifies topics by id.

Errors, per group (or per partition in v1): UNKNOWN_MEMBER_ID, ILLEGAL_GENERATION, STALE_MEMBER_EPOCH,
COORDINATOR_LOAD_IN_PROGRESS, NOT_COORDINATOR. Per partition: UNKNOWN_TOPIC_ID, UNSTABLE_OFFSET_COMMIT.

Permissions: DESCRIBE on the group and on the topic. When all offsets are requested, unauthorized topics are
omitted.
"""

from collections.abc import Iterable
from typing import Any

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.uuid import ZERO
from ottla.protocol.wire.messages.offset_fetch_request import (
    OffsetFetchRequest,
    OffsetFetchRequestGroup,
    OffsetFetchRequestTopics,
)
from ottla.protocol.wire.messages.offset_fetch_response import (
    OffsetFetchResponse,
    OffsetFetchResponseGroup,
    OffsetFetchResponsePartition,
    OffsetFetchResponsePartitions,
    OffsetFetchResponseTopic,
    OffsetFetchResponseTopics,
)
from ottla.server.core.groups.offsets.fetch import FetchedOffset, FetchOffsets, RequestedOffset
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.steps import Steps, map_in_steps

_GROUP_ERROR_FROM = 2
_MANY_FROM = 8
_TOPIC_IDS_FROM = 10


def offset_fetch(
    request: OffsetFetchRequest, context: RequestContext
) -> Steps[Deferred[OffsetFetchResponse]]:
    if context.version >= _MANY_FROM:
        groups = []
        for group in request.groups:
            groups.append(_fetch(group, request.require_stable, context))
            yield
        return gather_deferreds(groups).then(lambda fetched: OffsetFetchResponse(groups=fetched))

    topics = None if request.topics is None else (yield from map_in_steps(_as_named, request.topics))
    group = OffsetFetchRequestGroup(group_id=request.group_id, topics=topics)
    response = _fetch(group, request.require_stable, context)
    yield
    return response.then(_as_single)


def _fetch(
    group: OffsetFetchRequestGroup, require_stable: bool, context: RequestContext
) -> Deferred[OffsetFetchResponseGroup]:
    if not context.authorize_group(Operation.DESCRIBE, group.group_id):
        return settled_deferred(_error_group(group, ErrorCode.GROUP_AUTHORIZATION_FAILED, context.version))

    refused: list[FetchedOffset] = []
    requested = None if group.topics is None else tuple(_requested(group.topics, context, refused))
    command = FetchOffsets(group.group_id, group.member_id, group.member_epoch, requested, require_stable)

    # Stable offsets have to take into account transactions whose records haven't been committed yet.
    run = context.broker.groups.submit if require_stable else context.broker.groups.read
    return run(group.group_id, command).then(lambda fetched: _group(group, fetched, refused, context))


def _requested(
    topics: Iterable[OffsetFetchRequestTopics], context: RequestContext, refused: list[FetchedOffset]
) -> Iterable[RequestedOffset]:
    """Yield the offsets that the coordinator should fetch, and add rejected partitions to `refused`."""
    for topic in topics:
        name = topic.name
        if context.version >= _TOPIC_IDS_FROM:
            existing = context.image.topics.by_id(topic.topic_id)
            if existing is None:
                refused += _error_results(topic, ErrorCode.UNKNOWN_TOPIC_ID)
                continue
            name = existing.name

        if not context.authorize_topic(Operation.DESCRIBE, name):
            refused += _error_results(topic, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
            continue
        for index in topic.partition_indexes:
            yield RequestedOffset(name, topic.topic_id, index)


def _error_results(topic: OffsetFetchRequestTopics, error: ErrorCode) -> list[FetchedOffset]:
    return [
        FetchedOffset(topic.name, topic.topic_id, index, error=error) for index in topic.partition_indexes
    ]


def _group(
    group: OffsetFetchRequestGroup,
    fetched: tuple[FetchedOffset, ...] | CommandRefused,
    refused: list[FetchedOffset],
    context: RequestContext,
) -> OffsetFetchResponseGroup:
    if isinstance(fetched, CommandRefused):
        return _error_group(group, _for_old_clients(fetched.error), context.version)

    offsets: Iterable[FetchedOffset] = [*fetched, *refused]
    if group.topics is None:
        offsets = [offset for offset in fetched if context.authorize_topic(Operation.DESCRIBE, offset.topic)]
        if context.version >= _TOPIC_IDS_FROM:
            offsets = _add_topic_ids(offsets, context)

    topics: dict[tuple[str, bytes], OffsetFetchResponseTopics] = {}
    for offset in offsets:
        key = offset.topic, offset.topic_id
        if key not in topics:
            topics[key] = OffsetFetchResponseTopics(name=offset.topic, topic_id=offset.topic_id)
        topics[key].partitions.append(
            OffsetFetchResponsePartitions(
                partition_index=offset.partition,
                committed_offset=offset.offset,
                committed_leader_epoch=offset.leader_epoch,
                metadata=offset.metadata,
                error_code=offset.error,
            )
        )
    return OffsetFetchResponseGroup(group_id=group.group_id, topics=list(topics.values()))


def _add_topic_ids(fetched: Iterable[FetchedOffset], context: RequestContext) -> Iterable[FetchedOffset]:
    """Add topic ids to a group's offsets, skipping deleted topics, which no longer have an id."""
    for offset in fetched:
        topic = context.image.topics.by_name(offset.topic)
        if topic is not None and topic.id != ZERO:
            yield offset._replace(topic_id=topic.id)


def _error_group(group: OffsetFetchRequestGroup, error: ErrorCode, version: int) -> OffsetFetchResponseGroup:
    if version >= _GROUP_ERROR_FROM:
        return OffsetFetchResponseGroup(group_id=group.group_id, error_code=error)
    return OffsetFetchResponseGroup(
        group_id=group.group_id,
        topics=[
            OffsetFetchResponseTopics(
                name=topic.name,
                partitions=[
                    OffsetFetchResponsePartitions(
                        partition_index=index, committed_offset=-1, metadata="", error_code=error
                    )
                    for index in topic.partition_indexes
                ],
            )
            for topic in group.topics or ()
        ],
    )


def _for_old_clients(error: ErrorCode) -> ErrorCode:
    """Replace COORDINATOR_NOT_AVAILABLE, which consumers before 3.9 don't retry."""
    return ErrorCode.NOT_COORDINATOR if error is ErrorCode.COORDINATOR_NOT_AVAILABLE else error


def _as_named(topic: Any) -> OffsetFetchRequestTopics:
    return OffsetFetchRequestTopics(name=topic.name, partition_indexes=topic.partition_indexes)


def _as_single(group: OffsetFetchResponseGroup) -> OffsetFetchResponse:
    return OffsetFetchResponse(
        error_code=group.error_code,
        topics=[
            OffsetFetchResponseTopic(
                name=topic.name,
                partitions=[
                    OffsetFetchResponsePartition(
                        partition_index=partition.partition_index,
                        committed_offset=partition.committed_offset,
                        committed_leader_epoch=partition.committed_leader_epoch,
                        metadata=partition.metadata,
                        error_code=partition.error_code,
                    )
                    for partition in topic.partitions
                ],
            )
            for topic in group.topics
        ],
    )
