"""Writes and replays the records for streams groups."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from ottla.protocol.streams_topology import InternalTopic, Topology, topology_of
from ottla.protocol.wire.messages import streams_group_topology_value
from ottla.protocol.wire.messages.streams_group_current_member_assignment_key import (
    StreamsGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.streams_group_current_member_assignment_value import (
    StreamsGroupCurrentMemberAssignmentValue,
)
from ottla.protocol.wire.messages.streams_group_current_member_assignment_value import (
    TaskIds as CurrentTaskIds,
)
from ottla.protocol.wire.messages.streams_group_member_metadata_key import StreamsGroupMemberMetadataKey
from ottla.protocol.wire.messages.streams_group_member_metadata_value import (
    Endpoint,
    KeyValue,
    StreamsGroupMemberMetadataValue,
)
from ottla.protocol.wire.messages.streams_group_metadata_key import StreamsGroupMetadataKey
from ottla.protocol.wire.messages.streams_group_metadata_value import (
    LastAssignmentConfig,
    StreamsGroupMetadataValue,
)
from ottla.protocol.wire.messages.streams_group_target_assignment_member_key import (
    StreamsGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.streams_group_target_assignment_member_value import (
    StreamsGroupTargetAssignmentMemberValue,
)
from ottla.protocol.wire.messages.streams_group_target_assignment_member_value import TaskIds as TargetTaskIds
from ottla.protocol.wire.messages.streams_group_target_assignment_metadata_key import (
    StreamsGroupTargetAssignmentMetadataKey,
)
from ottla.protocol.wire.messages.streams_group_target_assignment_metadata_value import (
    StreamsGroupTargetAssignmentMetadataValue,
)
from ottla.protocol.wire.messages.streams_group_topology_key import StreamsGroupTopologyKey
from ottla.protocol.wire.messages.streams_group_topology_value import StreamsGroupTopologyValue
from ottla.server.core.groups.records import GroupRecord
from ottla.server.core.groups.tasks.task import (
    MemberState,
    TaskAssignment,
    TaskId,
    TaskIds,
    Tasks,
    by_subtopology,
)
from ottla.server.core.groups.types.modern_records import (
    replay_as,
    signed_hash,
)
from ottla.server.core.groups.types.streams import Epochs, StreamsGroup, StreamsMember
from ottla.server.core.state_machine.maps import PersistentMap


def epoch_record(group_id: str, epoch: int, epochs: Epochs) -> GroupRecord:
    configs = [LastAssignmentConfig(key=key, value=value) for key, value in epochs.assignment_configs]
    value = StreamsGroupMetadataValue(
        epoch=epoch,
        metadata_hash=signed_hash(epochs.topic_hash),
        validated_topology_epoch=epochs.validated_topology,
        last_assignment_configs=configs,
        stored_description_topology_epoch=epochs.stored_description,
        failed_description_topology_epoch=epochs.failed_description,
    )
    return GroupRecord(StreamsGroupMetadataKey(group_id=group_id), value)


def target_epoch_record(group_id: str, epoch: int, since_ms: int) -> GroupRecord:
    value = StreamsGroupTargetAssignmentMetadataValue(assignment_epoch=epoch, assignment_timestamp=since_ms)
    return GroupRecord(StreamsGroupTargetAssignmentMetadataKey(group_id=group_id), value)


def target_record(group_id: str, member_id: str, target: Tasks) -> GroupRecord:
    active, standby, warmup = [
        [
            TargetTaskIds(subtopology_id=subtopology_id, partitions=partitions)
            for subtopology_id, partitions in by_subtopology(tasks)
        ]
        for tasks in target
    ]
    return GroupRecord(
        StreamsGroupTargetAssignmentMemberKey(group_id=group_id, member_id=member_id),
        StreamsGroupTargetAssignmentMemberValue(
            active_tasks=active, standby_tasks=standby, warmup_tasks=warmup
        ),
    )


def assignment_record(group_id: str, member_id: str, assignment: TaskAssignment) -> GroupRecord:
    assigned = assignment.assigned
    revoking = assignment.revoking
    epochs = assignment.epochs
    return GroupRecord(
        StreamsGroupCurrentMemberAssignmentKey(group_id=group_id, member_id=member_id),
        StreamsGroupCurrentMemberAssignmentValue(
            member_epoch=assignment.epoch,
            previous_member_epoch=assignment.previous_epoch,
            state=assignment.state,
            active_tasks=_with_epochs(assigned.active, epochs),
            standby_tasks=_encode(assigned.standby),
            warmup_tasks=_encode(assigned.warmup),
            active_tasks_pending_revocation=_with_epochs(revoking.active, epochs),
            standby_tasks_pending_revocation=_encode(revoking.standby),
            warmup_tasks_pending_revocation=_encode(revoking.warmup),
        ),
    )


def member_record(group_id: str, member_id: str, member: StreamsMember) -> GroupRecord:
    endpoint = None if member.endpoint is None else Endpoint(host=member.endpoint[0], port=member.endpoint[1])
    return GroupRecord(
        StreamsGroupMemberMetadataKey(group_id=group_id, member_id=member_id),
        StreamsGroupMemberMetadataValue(
            instance_id=member.instance_id,
            rack_id=member.rack_id,
            client_id=member.client_id,
            client_host=member.client_host,
            rebalance_timeout_ms=member.rebalance_timeout_ms,
            topology_epoch=member.topology_epoch,
            process_id=member.process_id,
            user_endpoint=endpoint,
            client_tags=[KeyValue(key=key, value=value) for key, value in member.client_tags],
        ),
    )


def topology_record(group_id: str, topology: Topology) -> GroupRecord:
    subtopologies = [
        streams_group_topology_value.Subtopology(
            subtopology_id=subtopology.id,
            source_topics=list(subtopology.source_topics),
            source_topic_regex=list(subtopology.source_topic_regex),
            repartition_sink_topics=list(subtopology.repartition_sink_topics),
            repartition_source_topics=list(map(_topic_info, subtopology.repartition_source_topics)),
            state_changelog_topics=list(map(_topic_info, subtopology.state_changelog_topics)),
            copartition_groups=[
                streams_group_topology_value.CopartitionGroup(
                    source_topics=list(group.source_topics),
                    source_topic_regex=list(group.source_topic_regex),
                    repartition_source_topics=list(group.repartition_source_topics),
                )
                for group in subtopology.copartition_groups
            ],
        )
        for subtopology in topology.subtopologies
    ]
    value = StreamsGroupTopologyValue(epoch=topology.epoch, subtopologies=subtopologies)
    return GroupRecord(StreamsGroupTopologyKey(group_id=group_id), value)


def _topic_info(topic: InternalTopic) -> streams_group_topology_value.TopicInfo:
    return streams_group_topology_value.TopicInfo(
        name=topic.name,
        partitions=topic.partitions,
        replication_factor=topic.replication_factor,
        topic_configs=[
            streams_group_topology_value.TopicConfig(key=key, value=value) for key, value in topic.configs
        ],
    )


def _encode(tasks: TaskIds) -> list[CurrentTaskIds]:
    return [
        CurrentTaskIds(subtopology_id=subtopology_id, partitions=partitions)
        for subtopology_id, partitions in by_subtopology(tasks)
    ]


def _with_epochs(tasks: TaskIds, epochs: Mapping[TaskId, int]) -> list[CurrentTaskIds]:
    encoded = _encode(tasks)
    for task_ids in encoded:
        task_ids.assignment_epochs = [
            epochs[TaskId(task_ids.subtopology_id, partition)] for partition in task_ids.partitions
        ]
    return encoded


# Replay


def apply_record(group: StreamsGroup, record: GroupRecord) -> StreamsGroup:
    """Apply a record to its group and return the result. The record must not be the group's tombstone."""
    return _APPLY[record.key.KEY](group, record.key, record.value)


def replay(groups: PersistentMap[str, Any], record: GroupRecord) -> PersistentMap[str, Any]:
    """Apply a record to the map of groups. Raises IllegalReplay if the group is not a streams group."""
    return replay_as(
        StreamsGroup, groups, record, apply_record=apply_record, metadata_key=StreamsGroupMetadataKey.KEY
    )


def _epoch(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    configs = tuple((config.key, config.value) for config in value.last_assignment_configs or ())
    epochs = Epochs(
        value.metadata_hash % 2**64,
        value.validated_topology_epoch,
        configs,
        value.stored_description_topology_epoch,
        value.failed_description_topology_epoch,
    )
    return group.with_epoch(value.epoch, epochs)


def _topology(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    return group.with_topology(None if value is None else topology_of(value))


def _member(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    return group.with_member(key.member_id, None if value is None else _read_member(value))


def _target_epoch(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    if value is None:
        return group.with_target_epoch(StreamsGroup().target_epoch, 0)
    return group.with_target_epoch(value.assignment_epoch, value.assignment_timestamp)


def _target(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    return group.with_target(key.member_id, None if value is None else tasks_of(value))


def _assignment(group: StreamsGroup, key: Any, value: Any) -> StreamsGroup:
    if value is None:
        return group.with_assignment(key.member_id, None)

    revoking = Tasks(
        read_tasks(value.active_tasks_pending_revocation),
        read_tasks(value.standby_tasks_pending_revocation),
        read_tasks(value.warmup_tasks_pending_revocation),
    )
    epochs = {
        TaskId(task_ids.subtopology_id, partition): epoch
        for task_ids in (*value.active_tasks, *value.active_tasks_pending_revocation)
        for partition, epoch in zip(task_ids.partitions, _epochs(task_ids, value.member_epoch), strict=True)
    }

    assignment = TaskAssignment(
        value.member_epoch,
        value.previous_member_epoch,
        MemberState(value.state),
        tasks_of(value),
        revoking,
        epochs,
    )
    return group.with_assignment(key.member_id, assignment)


def _epochs(tasks: CurrentTaskIds, member_epoch: int) -> list[int]:
    """Return the tasks' assignment epochs.

    Old records don't store these epochs, so the member epoch is used instead.
    """
    epochs = tasks.assignment_epochs
    is_complete = epochs is not None and len(epochs) == len(tasks.partitions)
    return (epochs or []) if is_complete else [max(member_epoch, 0)] * len(tasks.partitions)


def tasks_of(message: Any) -> Tasks:
    """Read the active, standby and warm-up tasks from a request or record."""
    return Tasks(*map(read_tasks, (message.active_tasks, message.standby_tasks, message.warmup_tasks)))


def read_tasks(subtopologies: Iterable[Any]) -> TaskIds:
    return frozenset(
        [
            TaskId(task_ids.subtopology_id, number)
            for task_ids in subtopologies
            for number in task_ids.partitions
        ]
    )


def _read_member(value: StreamsGroupMemberMetadataValue) -> StreamsMember:
    endpoint = value.user_endpoint
    return StreamsMember(
        value.instance_id,
        value.rack_id,
        value.client_id,
        value.client_host,
        value.rebalance_timeout_ms,
        value.topology_epoch,
        value.process_id,
        None if endpoint is None else (endpoint.host, endpoint.port),
        tuple((tag.key, tag.value) for tag in value.client_tags),
    )


_APPLY: Final[Mapping[int, Callable[[StreamsGroup, Any, Any], StreamsGroup]]] = {
    StreamsGroupMetadataKey.KEY: _epoch,
    StreamsGroupTopologyKey.KEY: _topology,
    StreamsGroupMemberMetadataKey.KEY: _member,
    StreamsGroupTargetAssignmentMetadataKey.KEY: _target_epoch,
    StreamsGroupTargetAssignmentMemberKey.KEY: _target,
    StreamsGroupCurrentMemberAssignmentKey.KEY: _assignment,
}
RECORD_TYPES: Final = tuple(_APPLY)
