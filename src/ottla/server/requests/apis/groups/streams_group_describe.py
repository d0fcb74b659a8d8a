"""StreamsGroupDescribe (key 89): describe streams groups' topologies, members and tasks (KIP-1071).

Versions: v1 also returns the assignor and, if requested, the topology description (KIP-1331).

Errors, per group: GROUP_ID_NOT_FOUND, UNSUPPORTED_VERSION (without `streams.version` 1), INVALID_GROUP_ID,
COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR.

Permissions: DESCRIBE on the group and on every topic in its topology.
"""

from collections.abc import Iterable, Mapping

from ottla.protocol.authorization import Operation, Resource, ResourceType
from ottla.protocol.errors import ErrorCode
from ottla.protocol.streams_topology import InternalTopic, Topology
from ottla.protocol.topology_description import DescriptionStatus
from ottla.protocol.wire.messages import streams_group_describe_response
from ottla.protocol.wire.messages.streams_group_describe_request import StreamsGroupDescribeRequest
from ottla.protocol.wire.messages.streams_group_describe_response import (
    Assignment,
    DescribedGroup,
    Endpoint,
    KeyValue,
    Member,
    StreamsGroupDescribeResponse,
    Subtopology,
    TaskIds,
    TaskOffset,
    TopicInfo,
    TopologyDescription,
)
from ottla.protocol.wire.primitives import Reader
from ottla.server.core.groups.streams.describe import DescribedStreamsGroup, DescribeStreamsGroup
from ottla.server.core.groups.tasks.progress import NO_REPORT
from ottla.server.core.groups.tasks.task import TaskId, Tasks, by_subtopology
from ottla.server.core.state_machine.deferred import Deferred
from ottla.server.requests.context import RequestContext
from ottla.server.requests.group_descriptions import describe_each
from ottla.server.requests.group_protocols import supports_streams_protocol
from ottla.server.requests.permissions import authorized_operations, permitted_topics
from ottla.server.requests.steps import Steps


def streams_group_describe(
    request: StreamsGroupDescribeRequest, context: RequestContext
) -> Steps[Deferred[StreamsGroupDescribeResponse]]:
    def describe(group_id: str, response: DescribedStreamsGroup) -> DescribedGroup:
        topology = response.group.topology
        names = set() if topology is None else topology.used_topics
        if permitted_topics(Operation.DESCRIBE, names, context) != names:
            return DescribedGroup(
                group_id=group_id,
                error_code=ErrorCode.TOPIC_AUTHORIZATION_FAILED,
                error_message=(
                    "The described group uses topics that the client is not authorized to describe."
                ),
            )

        group = _group(group_id, response, context)
        if request.include_topology_description:
            _add_description(group, response.progress.description)
        if request.include_authorized_operations:
            resource = Resource(ResourceType.GROUP, group_id)
            group.authorized_operations = authorized_operations(resource, context)
        return group

    entries = yield from describe_each(
        request.group_ids,
        context,
        is_supported=supports_streams_protocol(context),
        command=DescribeStreamsGroup,
        entry_class=DescribedGroup,
        describe=describe,
    )
    return entries.then(lambda groups: StreamsGroupDescribeResponse(groups=groups))


def _group(group_id: str, described: DescribedStreamsGroup, context: RequestContext) -> DescribedGroup:
    group = described.group
    counts = described.progress.plan.partition_counts
    return DescribedGroup(
        group_id=group_id,
        group_state=group.state_name,
        group_epoch=group.epoch,
        assignment_epoch=group.target_epoch,
        topology=None if group.topology is None else _topology(group.topology, counts),
        members=[_member(described, member_id) for member_id, _ in group.members.sorted_items()],
        assignor_name=context.broker.groups.config.group_streams.assignors[0],
    )


def _add_description(group: DescribedGroup, encoded: bytes | None) -> None:
    if encoded is None:
        group.topology_description_status = DescriptionStatus.NOT_STORED
    else:
        group.topology_description_status = DescriptionStatus.AVAILABLE
        group.topology_description = TopologyDescription.read(
            Reader(encoded), StreamsGroupDescribeResponse.VERSIONS[1]
        )


def _topology(topology: Topology, counts: Mapping[str, int]) -> streams_group_describe_response.Topology:
    return streams_group_describe_response.Topology(
        epoch=topology.epoch,
        subtopologies=[
            Subtopology(
                subtopology_id=subtopology.id,
                source_topics=sorted(subtopology.source_topics),
                repartition_sink_topics=sorted(subtopology.repartition_sink_topics),
                state_changelog_topics=_topic_infos(subtopology.state_changelog_topics, counts),
                repartition_source_topics=_topic_infos(subtopology.repartition_source_topics, counts),
            )
            for subtopology in topology.subtopologies
        ],
    )


def _topic_infos(topics: Iterable[InternalTopic], counts: Mapping[str, int]) -> list[TopicInfo]:
    return [
        TopicInfo(
            name=topic.name,
            partitions=counts.get(topic.name, topic.partitions),
            replication_factor=topic.replication_factor,
            topic_configs=_key_values(topic.configs),
        )
        for topic in sorted(topics)
    ]


def _member(described: DescribedStreamsGroup, member_id: str) -> Member:
    group = described.group
    member = group.members[member_id]
    assignment = group.assignment(member_id)
    offsets = described.progress.offsets.get(member_id, NO_REPORT)
    return Member(
        member_id=member_id,
        member_epoch=assignment.epoch,
        instance_id=member.instance_id,
        rack_id=member.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        topology_epoch=member.topology_epoch,
        process_id=member.process_id,
        user_endpoint=(
            None if member.endpoint is None else Endpoint(host=member.endpoint[0], port=member.endpoint[1])
        ),
        client_tags=_key_values(member.client_tags),
        task_offsets=_task_offsets(offsets.restored or {}),
        task_end_offsets=_task_offsets(offsets.ends or {}),
        assignment=_assignment(assignment.assigned),
        target_assignment=_assignment(group.target(member_id)),
    )


def _key_values(pairs: Iterable[tuple[str, str]]) -> list[KeyValue]:
    return [KeyValue(key=key, value=value) for key, value in pairs]


def _task_offsets(offsets: Mapping[TaskId, int]) -> list[TaskOffset]:
    return [
        TaskOffset(subtopology_id=task.subtopology, partition=task.partition, offset=offset)
        for task, offset in sorted(offsets.items())
    ]


def _assignment(tasks: Tasks) -> Assignment:
    active, standby, warmup = [
        [
            TaskIds(subtopology_id=subtopology_id, partitions=partitions)
            for subtopology_id, partitions in by_subtopology(role_tasks)
        ]
        for role_tasks in tasks
    ]
    return Assignment(active_tasks=active, standby_tasks=standby, warmup_tasks=warmup)
