"""Describes share groups, and describes, alters and deletes their offsets (KIP-932)."""

from collections.abc import Collection, Mapping, Sequence
from typing import NamedTuple

from ottla.client.core.admin.groups import GroupState
from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, raise_error
from ottla.client.core.consumer.protocol import by_topic
from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages.alter_share_group_offsets_request import (
    AlterShareGroupOffsetsRequest,
    AlterShareGroupOffsetsRequestPartition,
    AlterShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.alter_share_group_offsets_response import AlterShareGroupOffsetsResponse
from ottla.protocol.wire.messages.delete_share_group_offsets_request import (
    DeleteShareGroupOffsetsRequest,
    DeleteShareGroupOffsetsRequestTopic,
)
from ottla.protocol.wire.messages.delete_share_group_offsets_response import DeleteShareGroupOffsetsResponse
from ottla.protocol.wire.messages.describe_share_group_offsets_request import (
    DescribeShareGroupOffsetsRequest,
    DescribeShareGroupOffsetsRequestGroup,
)
from ottla.protocol.wire.messages.describe_share_group_offsets_response import (
    DescribeShareGroupOffsetsResponse,
)
from ottla.protocol.wire.messages.share_group_describe_request import ShareGroupDescribeRequest
from ottla.protocol.wire.messages.share_group_describe_response import ShareGroupDescribeResponse

_RETRIABLE = COORDINATOR_RETRIABLE | {ErrorCode.REBALANCE_IN_PROGRESS}


class ShareMember(NamedTuple):
    """A member of a share group. Java: `ShareMemberDescription`."""

    id: str
    epoch: int
    client_id: str
    host: str
    assignment: Sequence[TopicPartition]


class DescribedShareGroup(NamedTuple):
    """A share group and its members. Java: `ShareGroupDescription`."""

    id: str
    state: GroupState
    epoch: int
    target_epoch: int
    members: Sequence[ShareMember]


class ShareOffset(NamedTuple):
    """A group's progress in a partition. Records below `start_offset` are no longer delivered.

    Java: `SharePartitionOffsetInfo`.
    """

    start_offset: int
    leader_epoch: int | None
    lag: int | None
    """The number of records that the group hasn't finished processing."""


def describe_share_group(group: str) -> Call[DescribedShareGroup]:
    """Describe a share group. Raises ApiError, such as GROUP_ID_NOT_FOUND.

    Java: `Admin.describeShareGroups`.
    """
    request = ShareGroupDescribeRequest(group_ids=[group])
    return Call("describeShareGroups", Coordinator(group), request, _read_share_group)


def _read_share_group(response: ShareGroupDescribeResponse) -> DescribedShareGroup:
    (group,) = response.groups
    raise_error(group.error_code, group.error_message, retriable=COORDINATOR_RETRIABLE)

    members = [
        ShareMember(
            member.member_id,
            member.member_epoch,
            member.client_id,
            member.client_host,
            [
                TopicPartition(topic.topic_name, index)
                for topic in member.assignment.topic_partitions
                for index in topic.partitions
            ],
        )
        for member in group.members
    ]
    state = GroupState.parse(group.group_state)
    return DescribedShareGroup(group.group_id, state, group.group_epoch, group.assignment_epoch, members)


def fetch_share_offsets(group: str) -> Call[dict[TopicPartition, ShareOffset | None]]:
    """Fetch the group's offsets for all partitions. Partitions that it hasn't read yet map to None.

    Java: `Admin.listShareGroupOffsets`.
    """
    described = DescribeShareGroupOffsetsRequestGroup(group_id=group, topics=None)
    request = DescribeShareGroupOffsetsRequest(groups=[described])
    return Call("describeShareGroupOffsets", Coordinator(group), request, _offsets)


def _offsets(response: DescribeShareGroupOffsetsResponse) -> dict[TopicPartition, ShareOffset | None]:
    (group,) = response.groups
    raise_error(group.error_code, group.error_message, retriable=COORDINATOR_RETRIABLE)
    return {
        TopicPartition(topic.topic_name, result.partition_index): None
        if result.start_offset < 0
        else ShareOffset(
            result.start_offset, _none_if_negative(result.leader_epoch), _none_if_negative(result.lag)
        )
        for topic in group.topics
        for result in topic.partitions
        if result.error_code == ErrorCode.NONE
    }


def _none_if_negative(value: int) -> int | None:
    return None if value < 0 else value


def alter_share_offsets(group: str, offsets: Mapping[TopicPartition, int]) -> Call[None]:
    """Set the group's start offsets for these partitions. Raises ApiError, such as NON_EMPTY_GROUP.

    Java: `Admin.alterShareGroupOffsets`.
    """
    topics = [
        AlterShareGroupOffsetsRequestTopic(
            topic_name=topic,
            partitions=[
                AlterShareGroupOffsetsRequestPartition(
                    partition_index=index, start_offset=offsets[TopicPartition(topic, index)]
                )
                for index in indexes
            ],
        )
        for topic, indexes in by_topic(offsets).items()
    ]
    request = AlterShareGroupOffsetsRequest(group_id=group, topics=topics)
    return Call("alterShareGroupOffsets", Coordinator(group), request, _check_altered)


def _check_altered(response: AlterShareGroupOffsetsResponse) -> None:
    raise_error(response.error_code, response.error_message, retriable=_RETRIABLE)
    for topic in response.responses:
        for result in topic.partitions:
            raise_error(result.error_code, result.error_message)


def delete_share_offsets(group: str, topics: Collection[str]) -> Call[dict[str, ApiError | None]]:
    """Delete the group's offsets for these topics.

    Returns the error for each topic. Raises ApiError for a group-level error.

    Java: `Admin.deleteShareGroupOffsets`.
    """
    named = [DeleteShareGroupOffsetsRequestTopic(topic_name=topic) for topic in topics]
    request = DeleteShareGroupOffsetsRequest(group_id=group, topics=named)
    return Call("deleteShareGroupOffsets", Coordinator(group), request, _read_delete_errors)


def _read_delete_errors(response: DeleteShareGroupOffsetsResponse) -> dict[str, ApiError | None]:
    raise_error(response.error_code, response.error_message, retriable=_RETRIABLE)
    return {
        result.topic_name: ApiError(ErrorCode(result.error_code), result.error_message)
        if result.error_code
        else None
        for result in response.responses
    }
