"""Lists, describes and deletes groups."""

from collections.abc import Iterable
from enum import Enum
from typing import NamedTuple

from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, Node, raise_error
from ottla.client.core.consumer.protocol import decode_assignment
from ottla.protocol.errors import ErrorCode, KafkaError
from ottla.protocol.ids import TopicPartition
from ottla.protocol.wire.messages import consumer_group_describe_response, describe_groups_response
from ottla.protocol.wire.messages.consumer_group_describe_request import ConsumerGroupDescribeRequest
from ottla.protocol.wire.messages.delete_groups_request import DeleteGroupsRequest
from ottla.protocol.wire.messages.delete_groups_response import DeleteGroupsResponse
from ottla.protocol.wire.messages.describe_groups_request import DescribeGroupsRequest
from ottla.protocol.wire.messages.leave_group_request import LeaveGroupRequest, MemberIdentity
from ottla.protocol.wire.messages.leave_group_response import LeaveGroupResponse
from ottla.protocol.wire.messages.list_groups_request import ListGroupsRequest
from ottla.protocol.wire.messages.list_groups_response import ListGroupsResponse

_LOADING = (ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, ErrorCode.COORDINATOR_NOT_AVAILABLE)


class GroupType(Enum):
    """A group's protocol. Values match Kafka's names. Java: `GroupType`."""

    UNKNOWN = "Unknown"
    CONSUMER = "Consumer"
    CLASSIC = "Classic"
    SHARE = "Share"
    STREAMS = "Streams"

    @classmethod
    def parse(cls, name: str) -> "GroupType":
        return next((member for member in cls if member.value.lower() == name.lower()), cls.UNKNOWN)


class GroupState(Enum):
    """A group's state. Values match Kafka's names. Java: `GroupState`."""

    UNKNOWN = "Unknown"
    PREPARING_REBALANCE = "PreparingRebalance"
    COMPLETING_REBALANCE = "CompletingRebalance"
    STABLE = "Stable"
    DEAD = "Dead"
    EMPTY = "Empty"
    ASSIGNING = "Assigning"
    RECONCILING = "Reconciling"
    NOT_READY = "NotReady"

    @classmethod
    def parse(cls, name: str) -> "GroupState":
        return next((member for member in cls if member.value.lower() == name.lower()), cls.UNKNOWN)


class LastRebalance(NamedTuple):
    """When and why a group last rebalanced. `since_ms` is in milliseconds since the Unix epoch."""

    since_ms: int
    reason: str


class GroupListing(NamedTuple):
    """One group in a ListGroups response. Java: `GroupListing`."""

    id: str
    protocol_type: str
    type: GroupType
    state: GroupState
    last_rebalance: LastRebalance | None = None
    """The group's last rebalance, or None if unknown.

    Apache Kafka does not report rebalances, and a new coordinator does not know about earlier ones.
    """


class DescribedMember(NamedTuple):
    """A group member. Fields with defaults need the new protocol (KIP-848). Java: `MemberDescription`."""

    id: str
    instance_id: str | None
    client_id: str
    host: str
    assignment: tuple[TopicPartition, ...]
    target: tuple[TopicPartition, ...] | None = None
    """Partitions that the member will own after the current rebalance."""
    epoch: int | None = None
    upgraded: bool | None = None
    """Whether the member uses the new protocol."""


class DescribedGroup(NamedTuple):
    """A consumer group using either protocol. Java: `ConsumerGroupDescription`."""

    id: str
    type: GroupType
    state: GroupState
    assignor: str
    members: tuple[DescribedMember, ...]
    epoch: int | None = None
    target_epoch: int | None = None


def list_groups(
    node: int, states: Iterable[GroupState] = (), types: Iterable[GroupType] = ()
) -> Call[list[GroupListing]]:
    """List the groups that `node` coordinates. Empty filters match all groups."""
    request = ListGroupsRequest(
        states_filter=[state.value for state in states],
        types_filter=[group_type.value for group_type in types],
        include_last_rebalance=True,
    )
    return Call("listGroups", Node(node), request, _read_listings)


def _read_listings(response: ListGroupsResponse) -> list[GroupListing]:
    raise_error(response.error_code, retriable=_LOADING)
    return [
        GroupListing(
            group.group_id,
            group.protocol_type,
            GroupType.parse(group.group_type),
            GroupState.parse(group.group_state),
            LastRebalance(group.last_rebalance_ms, group.last_rebalance_reason)
            if group.last_rebalance_reason
            else None,
        )
        for group in response.groups
    ]


def describe_consumer_group(group: str) -> Call[DescribedGroup]:
    """Describe a group that uses the new protocol. Raises GROUP_ID_NOT_FOUND for a classic group."""
    request = ConsumerGroupDescribeRequest(group_ids=[group])
    return Call("describeConsumerGroups", Coordinator(group), request, _read_consumer_group)


def _read_consumer_group(
    response: consumer_group_describe_response.ConsumerGroupDescribeResponse,
) -> DescribedGroup:
    group = response.groups[0]
    raise_error(group.error_code, group.error_message, retriable=COORDINATOR_RETRIABLE)

    members = tuple(
        DescribedMember(
            member.member_id,
            member.instance_id,
            member.client_id,
            member.client_host,
            _partitions(member.assignment),
            _partitions(member.target_assignment),
            member.member_epoch,
            None if member.member_type == -1 else member.member_type == 1,
        )
        for member in group.members
    )
    return DescribedGroup(
        group.group_id,
        GroupType.CONSUMER,
        GroupState.parse(group.group_state),
        group.assignor_name,
        members,
        group.group_epoch,
        group.assignment_epoch,
    )


def _partitions(assignment: consumer_group_describe_response.Assignment) -> tuple[TopicPartition, ...]:
    return tuple(
        TopicPartition(topic.topic_name, index)
        for topic in assignment.topic_partitions
        for index in topic.partitions
    )


def describe_classic_group(group: str) -> Call[DescribedGroup]:
    """Describe a classic consumer group, or a group that has only offsets. Raises NotAConsumerGroup."""
    request = DescribeGroupsRequest(groups=[group])
    return Call("describeConsumerGroups", Coordinator(group), request, _read_classic_group)


class NotAConsumerGroup(KafkaError):
    """The group uses a different protocol type, such as the one for Connect workers."""


def _read_classic_group(response: describe_groups_response.DescribeGroupsResponse) -> DescribedGroup:
    group = response.groups[0]
    raise_error(group.error_code, group.error_message, retriable=COORDINATOR_RETRIABLE)
    if group.protocol_type not in ("", "consumer"):
        raise NotAConsumerGroup(f"GroupId {group.group_id} is not a consumer group ({group.protocol_type}).")

    members = tuple(
        DescribedMember(
            member.member_id,
            member.group_instance_id,
            member.client_id,
            member.client_host,
            tuple(decode_assignment(member.member_assignment)),
        )
        for member in group.members
    )
    return DescribedGroup(
        group.group_id, GroupType.CLASSIC, GroupState.parse(group.group_state), group.protocol_data, members
    )


def remove_members(group: str, members: Iterable[DescribedMember]) -> Call[None]:
    """Remove members from a classic group. They are free to rejoin. Raises ApiError.

    Java: `Admin.removeMembersFromConsumerGroup`.
    """
    reason = "member was removed by an admin"
    identities = [
        MemberIdentity(
            member_id="" if member.instance_id else member.id,
            group_instance_id=member.instance_id,
            reason=reason,
        )
        for member in members
    ]
    request = LeaveGroupRequest(group_id=group, members=identities)
    return Call("leaveGroup", Coordinator(group), request, _check_removed)


def _check_removed(response: LeaveGroupResponse) -> None:
    raise_error(response.error_code, retriable=COORDINATOR_RETRIABLE)
    for member in response.members:
        raise_error(member.error_code)


def delete_group(group: str) -> Call[None]:
    """Delete an empty group and its offsets. Java: `Admin.deleteConsumerGroups`."""
    return Call(
        "deleteConsumerGroups", Coordinator(group), DeleteGroupsRequest(groups_names=[group]), _check_deleted
    )


def _check_deleted(response: DeleteGroupsResponse) -> None:
    raise_error(response.results[0].error_code, retriable=COORDINATOR_RETRIABLE)
