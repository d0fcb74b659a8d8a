"""ConsumerGroupDescribe (key 69): describe consumer groups, with members and assignments (KIP-848).

Versions: v1 reports whether each member uses the classic protocol (KIP-1099).

Errors, per group: GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION (without `group.version` 1), INVALID_GROUP_ID,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: DESCRIBE on the group and on every topic in its assignments.
"""

from collections.abc import Iterable

from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from ottla.protocol.wire.messages.consumer_group_describe_response import (
    Assignment,
    ConsumerGroupDescribeResponse,
    DescribedGroup,
    Member,
    TopicPartitions,
)
from ottla.server.core.groups.consumer.describe import DescribeConsumerGroup
from ottla.server.core.groups.consumer.target import preferred_assignor
from ottla.server.core.groups.modern.member_assignment import by_topic
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.group_descriptions import describe_each, with_permissions
from ottla.server.requests.group_protocols import supports_consumer_protocol
from ottla.server.requests.steps import Steps

_CLASSIC = 0
_CONSUMER = 1
"""The ids that the response uses for members on the classic protocol and the consumer protocol."""


def consumer_group_describe(
    request: ConsumerGroupDescribeRequest, context: RequestContext
) -> Steps[Deferred[ConsumerGroupDescribeResponse]]:
    def describe(group_id: str, group: ConsumerGroup) -> DescribedGroup:
        entry = _group(group_id, group, context)
        topics = {
            topic.topic_name
            for member in entry.members
            for assignment in (member.assignment, member.target_assignment)
            for topic in assignment.topic_partitions
        }
        return with_permissions(
            entry, topics, context, include_operations=request.include_authorized_operations
        )

    entries = yield from describe_each(
        request.group_ids,
        context,
        is_supported=supports_consumer_protocol(context),
        command=DescribeConsumerGroup,
        entry_class=DescribedGroup,
        describe=describe,
    )
    return entries.then(lambda groups: ConsumerGroupDescribeResponse(groups=groups))


def _group(group_id: str, group: ConsumerGroup, context: RequestContext) -> DescribedGroup:
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state_name,
        group_epoch=group.epoch,
        assignment_epoch=group.target_epoch,
        assignor_name=preferred_assignor(group, context.broker.groups.config.group_consumer.assignors[0]),
        members=[_member(group, member_id, context) for member_id, _ in group.members.sorted_items()],
    )


def _member(group: ConsumerGroup, member_id: str, context: RequestContext) -> Member:
    consumer = group.members[member_id]
    assignment = group.assignment(member_id)
    return Member(
        member_id=member_id,
        instance_id=consumer.instance_id,
        rack_id=consumer.rack_id,
        member_epoch=assignment.epoch,
        client_id=consumer.client_id,
        client_host=consumer.client_host,
        subscribed_topic_names=sorted(consumer.topics),
        subscribed_topic_regex=consumer.expression,
        assignment=_assignment([*assignment.assigned, *assignment.revoking], context),
        target_assignment=_assignment(group.target(member_id), context),
        member_type=_CONSUMER if consumer.classic is None else _CLASSIC,
    )


def _assignment(partitions: Iterable[TopicIdPartition], context: RequestContext) -> Assignment:
    """Build an assignment, skipping partitions whose topics no longer exist."""
    topics = context.image.topics
    return Assignment(
        topic_partitions=[
            TopicPartitions(topic_id=topic_id, topic_name=topic.name, partitions=indexes)
            for topic_id, indexes in by_topic(partitions)
            if (topic := topics.by_id(topic_id)) is not None
        ]
    )
