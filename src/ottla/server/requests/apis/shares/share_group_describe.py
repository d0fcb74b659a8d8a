"""ShareGroupDescribe (key 77): describe share groups, with members and assignments (KIP-932).

Versions: 1.

Errors, per group: GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION (without `share.version` 1), INVALID_GROUP_ID,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: DESCRIBE on the group and on every topic in its assignments.
"""

from ottla.protocol.wire.messages.share_group_describe_request import ShareGroupDescribeRequest
from ottla.protocol.wire.messages.share_group_describe_response import (
    Assignment,
    DescribedGroup,
    Member,
    ShareGroupDescribeResponse,
    TopicPartitions,
)
from ottla.server.core.groups.modern.member_assignment import by_topic
from ottla.server.core.groups.share.describe import DescribeShareGroup
from ottla.server.core.groups.types.share import ShareGroup
from ottla.server.core.metadata.features import SHARE_VERSION
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.group_descriptions import describe_each, with_permissions
from ottla.server.requests.steps import Steps


def share_group_describe(
    request: ShareGroupDescribeRequest, context: RequestContext
) -> Steps[Deferred[ShareGroupDescribeResponse]]:
    def describe(group_id: str, group: ShareGroup) -> DescribedGroup:
        entry = _group(group_id, group, context)
        topics = {
            topic.topic_name for member in entry.members for topic in member.assignment.topic_partitions
        }
        return with_permissions(
            entry, topics, context, include_operations=request.include_authorized_operations
        )

    entries = yield from describe_each(
        request.group_ids,
        context,
        is_supported=bool(context.image.features.get(SHARE_VERSION)),
        command=DescribeShareGroup,
        entry_class=DescribedGroup,
        describe=describe,
    )
    return entries.then(lambda groups: ShareGroupDescribeResponse(groups=groups))


def _group(group_id: str, group: ShareGroup, context: RequestContext) -> DescribedGroup:
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state_name,
        group_epoch=group.epoch,
        assignment_epoch=group.target_epoch,
        assignor_name=context.broker.groups.config.group_share.assignors[0],
        members=[_member(group, member_id, context) for member_id, _ in group.members.sorted_items()],
    )


def _member(group: ShareGroup, member_id: str, context: RequestContext) -> Member:
    member = group.members[member_id]
    assignment = group.assignment(member_id)
    return Member(
        member_id=member_id,
        rack_id=member.rack_id,
        member_epoch=assignment.epoch,
        client_id=member.client_id,
        client_host=member.client_host,
        subscribed_topic_names=sorted(member.topics),
        assignment=Assignment(
            topic_partitions=[
                TopicPartitions(topic_id=topic_id, topic_name=topic.name, partitions=indexes)
                for topic_id, indexes in by_topic(assignment.assigned)
                if (topic := context.image.topics.by_id(topic_id)) is not None
            ]
        ),
    )
