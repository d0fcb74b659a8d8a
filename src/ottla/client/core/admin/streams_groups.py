"""Admin calls for streams groups, which Kafka Streams applications use (KIP-1071)."""

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from ottla.client.core.admin.groups import GroupState
from ottla.client.core.call import COORDINATOR_RETRIABLE, Call, Coordinator, error_code, raise_error
from ottla.protocol.errors import ErrorCode
from ottla.protocol.topology_description import DescriptionStatus
from ottla.protocol.wire.messages import streams_group_describe_response
from ottla.protocol.wire.messages.join_group_request import JoinGroupRequest, JoinGroupRequestProtocol
from ottla.protocol.wire.messages.join_group_response import JoinGroupResponse
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_describe_response import (
    StreamsGroupDescribeResponse,
    TopologyDescription,
)

_SESSION_TIMEOUT_MS: Final = 45_000
"""The default session timeout for Kafka's consumers, chosen because brokers are known to accept it."""
Tasks = Mapping[str, Sequence[int]]
"""Partitions by subtopology id."""


class MemberTasks(NamedTuple):
    """A member's tasks, by role. Java: `StreamsGroupMemberAssignment`."""

    active: Tasks
    standby: Tasks
    warmup: Tasks


class StreamsMember(NamedTuple):
    """A member of a streams group. Java: `StreamsGroupMemberDescription`."""

    id: str
    epoch: int
    process_id: str
    client_id: str
    host: str
    is_classic: bool
    endpoint: tuple[str, int] | None
    """The host and port on which the member serves interactive queries."""
    tasks: MemberTasks
    target: MemberTasks
    lags: Mapping[tuple[str, int], int]
    """The member's changelog lag in records, by subtopology id and partition."""


class DescribedSubtopology(NamedTuple):
    """The topics that a subtopology uses. Java: `StreamsGroupSubtopologyDescription`."""

    id: str
    source_topics: Sequence[str]
    repartition_topics: Sequence[str]
    """Internal topics that the subtopology reads."""
    changelog_topics: Sequence[str]
    repartition_sinks: Sequence[str] = ()
    """Internal topics that the subtopology writes."""


class DescribedStreamsGroup(NamedTuple):
    """A streams group and its members. Java: `StreamsGroupDescription`."""

    id: str
    state: GroupState
    epoch: int
    target_epoch: int
    topology_epoch: int
    assignor: str
    subtopologies: Sequence[DescribedSubtopology]
    members: Sequence[StreamsMember]
    description_status: DescriptionStatus
    description: TopologyDescription | None
    """The application's processing steps, or None unless the status is AVAILABLE."""


def describe_streams_group(group: str, *, with_description: bool = False) -> Call[DescribedStreamsGroup]:
    """Describe a streams group. Raises ApiError, such as GROUP_ID_NOT_FOUND.

    Brokers older than Apache Kafka 4.4 can't describe the topology, so requesting it from such a broker
    raises KafkaError.

    Java: `Admin.describeStreamsGroups`.
    """
    request = StreamsGroupDescribeRequest(group_ids=[group], include_topology_description=with_description)
    return Call("describeStreamsGroups", Coordinator(group), request, _read_streams_group)


def _read_streams_group(response: StreamsGroupDescribeResponse) -> DescribedStreamsGroup:
    (group,) = response.groups
    raise_error(group.error_code, group.error_message, retriable=COORDINATOR_RETRIABLE)

    topology = group.topology
    return DescribedStreamsGroup(
        group.group_id,
        GroupState.parse(group.group_state),
        group.group_epoch,
        group.assignment_epoch,
        -1 if topology is None else topology.epoch,
        group.assignor_name or "",
        []
        if topology is None
        else [_subtopology(subtopology) for subtopology in topology.subtopologies or []],
        [_member(member) for member in group.members],
        DescriptionStatus(group.topology_description_status),
        group.topology_description,
    )


def _subtopology(subtopology: streams_group_describe_response.Subtopology) -> DescribedSubtopology:
    return DescribedSubtopology(
        subtopology.subtopology_id,
        subtopology.source_topics,
        [topic.name for topic in subtopology.repartition_source_topics],
        [topic.name for topic in subtopology.state_changelog_topics],
        subtopology.repartition_sink_topics,
    )


def _member(member: streams_group_describe_response.Member) -> StreamsMember:
    read = {(task.subtopology_id, task.partition): task.offset for task in member.task_offsets}
    ends = {(task.subtopology_id, task.partition): task.offset for task in member.task_end_offsets}
    return StreamsMember(
        member.member_id,
        member.member_epoch,
        member.process_id,
        member.client_id,
        member.client_host,
        member.is_classic,
        None if member.user_endpoint is None else (member.user_endpoint.host, member.user_endpoint.port),
        _tasks(member.assignment),
        _tasks(member.target_assignment),
        {task: ends.get(task, offset) - offset for task, offset in read.items()},
    )


def _tasks(assignment: streams_group_describe_response.Assignment) -> MemberTasks:
    return MemberTasks(
        *(
            {task.subtopology_id: task.partitions for task in tasks}
            for tasks in (assignment.active_tasks, assignment.standby_tasks, assignment.warmup_tasks)
        )
    )


def forget_topology(group: str) -> Call[bool]:
    """Make the coordinator forget a group's topology, while keeping its committed offsets.

    Returns False, and changes nothing, if the group has members. Brokers have no way to replace a topology.
    However, when a classic consumer asks for a member id (KIP-394), the brokers atomically convert an empty
    group into a classic group, which has no topology. The next Streams member to join converts the group
    back.
    """
    request = JoinGroupRequest(
        group_id=group,
        session_timeout_ms=_SESSION_TIMEOUT_MS,
        rebalance_timeout_ms=_SESSION_TIMEOUT_MS,
        protocol_type="consumer",
        protocols=[JoinGroupRequestProtocol(name="range", metadata=b"")],
        reason="the topology of the application has changed",
    )
    return Call("forgetTopology", Coordinator(group), request, _read_was_forgotten)


def _read_was_forgotten(response: JoinGroupResponse) -> bool:
    code = error_code(response.error_code)
    if code is not ErrorCode.MEMBER_ID_REQUIRED and code is not ErrorCode.INCONSISTENT_GROUP_PROTOCOL:
        raise_error(code, retriable=COORDINATOR_RETRIABLE)
    return code is ErrorCode.MEMBER_ID_REQUIRED
