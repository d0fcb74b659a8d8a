"""DescribeShareGroupOffsets (key 90): return share groups' start offsets (KIP-932).

The start offset is -1 for a partition that has no state.

Versions: v1 adds the lag (KIP-1226).

Errors, per group: UNSUPPORTED_VERSION (without `share.version` 1), COORDINATOR_LOAD_IN_PROGRESS,
COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: DESCRIBE on the group and the topics.
"""

from collections.abc import Iterable, Mapping
from typing import Final

from ottla.protocol.authorization import Operation
from ottla.protocol.errors import ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.describe_share_group_offsets_request import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from ottla.protocol.wire.messages.describe_share_group_offsets_response import (
    DescribeShareGroupOffsetsResponse,
    DescribeShareGroupOffsetsResponseGroup,
    DescribeShareGroupOffsetsResponsePartition,
    DescribeShareGroupOffsetsResponseTopic,
)
from ottla.protocol.wire.messages.read_share_group_state_summary_request import PartitionData
from ottla.protocol.wire.messages.read_share_group_state_summary_response import PartitionResult
from ottla.server.core.groups.share.describe import DescribeShareGroup
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.metadata.topics import Topic
from ottla.server.core.shares.coordinator.summary import ReadSummary
from ottla.server.core.shares.partition_key import SharePartitionKey
from ottla.server.core.state_machine.decision import CommandRefused
from ottla.server.core.state_machine.deferred import Deferred, gather_deferreds, settled_deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.permissions import permitted_topics
from ottla.server.requests.steps import Steps, map_in_steps, run_to_completion

_UNKNOWN: Final = -1
Described = DescribeShareGroupOffsetsResponseGroup


def describe_share_group_offsets(
    request: DescribeShareGroupOffsetsRequest, context: RequestContext
) -> Steps[Deferred[DescribeShareGroupOffsetsResponse]]:
    # A small request could list the same large group many times, so look up each group's full set of offsets
    # only once.
    keys = [
        group.group_id if group.topics is None else position for position, group in enumerate(request.groups)
    ]
    described = {}
    for key, group in zip(keys, request.groups, strict=True):
        if key not in described:
            described[key] = yield from _describe(group, context)
        yield

    def respond(groups: list[Described]) -> DescribeShareGroupOffsetsResponse:
        by_key = dict(zip(described, groups, strict=True))
        return DescribeShareGroupOffsetsResponse(groups=[by_key[key] for key in keys])

    return gather_deferreds(list(described.values())).then(respond)


def _describe(
    requested: DescribeShareGroupOffsetsRequestGroup, context: RequestContext
) -> Steps[Deferred[Described]]:
    group_id = requested.group_id
    if not context.image.features.get(SHARE_VERSION):
        return settled_deferred(Described(group_id=group_id, error_code=ErrorCode.UNSUPPORTED_VERSION))
    if not context.authorize_group(Operation.DESCRIBE, group_id):
        return settled_deferred(Described(group_id=group_id, error_code=ErrorCode.GROUP_AUTHORIZATION_FAILED))

    def describe_all(group: ShareGroup | CommandRefused) -> Deferred[Described]:
        if isinstance(group, ShareGroup):
            topics = {name: partitions for _, (name, partitions) in group.initialized.sorted_items()}
            visible = permitted_topics(Operation.DESCRIBE, topics, context)
            steps = _topics(group_id, {name: topics[name] for name in topics if name in visible}, context)
            return run_to_completion(steps)

        error = group.error
        if error is ErrorCode.GROUP_ID_NOT_FOUND:
            return settled_deferred(Described(group_id=group_id))
        return settled_deferred(Described(group_id=group_id, error_code=error, error_message=error.text))

    if requested.topics is None:
        return context.broker.groups.read(group_id, DescribeShareGroup(group_id)).and_then(describe_all)
    topics = {topic.topic_name: topic.partitions for topic in requested.topics}
    return (yield from _topics(group_id, topics, context))


def _topics(
    group_id: str, topics: Mapping[str, Iterable[int]], context: RequestContext
) -> Steps[Deferred[Described]]:
    visible = permitted_topics(Operation.DESCRIBE, topics, context)
    described = []
    for name, indexes in topics.items():
        topic = yield from _topic(group_id, name, sorted(indexes), context, is_visible=name in visible)
        described.append(topic)
        yield
    return gather_deferreds(described).then(lambda found: Described(group_id=group_id, topics=found))


def _topic(
    group_id: str, name: str, indexes: list[int], context: RequestContext, *, is_visible: bool
) -> Steps[Deferred[DescribeShareGroupOffsetsResponseTopic]]:
    topic = context.image.topics.by_name(name)
    if topic is None or not is_visible:
        error = ErrorCode.NONE if is_visible else ErrorCode.TOPIC_AUTHORIZATION_FAILED
        partitions = [
            DescribeShareGroupOffsetsResponsePartition(
                partition_index=index,
                start_offset=_UNKNOWN,
                error_code=error,
                error_message=error.text if error else None,
            )
            for index in indexes
        ]
        return settled_deferred(
            DescribeShareGroupOffsetsResponseTopic(topic_name=name, partitions=partitions)
        )

    pending = yield from map_in_steps(lambda index: _partition(group_id, topic, index, context), indexes)
    return gather_deferreds(pending).then(
        lambda partitions: DescribeShareGroupOffsetsResponseTopic(
            topic_name=name, topic_id=topic.id, partitions=partitions
        )
    )


def _partition(
    group_id: str, topic: Topic, index: int, context: RequestContext
) -> Deferred[DescribeShareGroupOffsetsResponsePartition]:
    def add_lag(summary: PartitionResult) -> Deferred[DescribeShareGroupOffsetsResponsePartition]:
        described = DescribeShareGroupOffsetsResponsePartition(
            partition_index=index, start_offset=_UNKNOWN, lag=_UNKNOWN
        )
        if summary.error_code:
            return settled_deferred(described)

        described.start_offset = summary.start_offset
        described.leader_epoch = summary.leader_epoch
        if summary.start_offset < 0 or summary.delivery_complete_count < 0:
            return settled_deferred(described)
        processed = summary.start_offset + summary.delivery_complete_count

        def set_lag(end: int | None) -> DescribeShareGroupOffsetsResponsePartition:
            # A group's start offset can be beyond the end of the log.
            described.lag = _UNKNOWN if end is None else max(end - processed, _UNKNOWN)
            return described

        return context.broker.latest_offsets().find(TopicPartition(topic.name, index)).then(set_lag)

    command = ReadSummary(SharePartitionKey(group_id, topic.id, index), PartitionData(partition=index))
    return context.broker.share_states().submit(command).and_then(add_lag)
