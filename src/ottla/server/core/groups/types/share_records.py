"""Writes and replays the records for share groups."""

from collections.abc import Callable, Mapping
from typing import Any, Final

from ottla.protocol.wire.messages.share_group_current_member_assignment_key import (
    ShareGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.share_group_current_member_assignment_value import (
    ShareGroupCurrentMemberAssignmentValue,
    TopicPartitions,
)
from ottla.protocol.wire.messages.share_group_member_metadata_key import ShareGroupMemberMetadataKey
from ottla.protocol.wire.messages.share_group_member_metadata_value import ShareGroupMemberMetadataValue
from ottla.protocol.wire.messages.share_group_metadata_key import ShareGroupMetadataKey
from ottla.protocol.wire.messages.share_group_metadata_value import ShareGroupMetadataValue
from ottla.protocol.wire.messages.share_group_state_partition_metadata_key import (
    ShareGroupStatePartitionMetadataKey,
)
from ottla.protocol.wire.messages.share_group_state_partition_metadata_value import (
    ShareGroupStatePartitionMetadataValue,
    TopicInfo,
    TopicPartitionsInfo,
)
from ottla.protocol.wire.messages.share_group_target_assignment_member_key import (
    ShareGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.share_group_target_assignment_member_value import (
    ShareGroupTargetAssignmentMemberValue,
    TopicPartition,
)
from ottla.protocol.wire.messages.share_group_target_assignment_metadata_key import (
    ShareGroupTargetAssignmentMetadataKey,
)
from ottla.protocol.wire.messages.share_group_target_assignment_metadata_value import (
    ShareGroupTargetAssignmentMetadataValue,
)
from ottla.server.core.groups.modern.member_assignment import (
    MemberAssignment,
    MemberState,
    Partitions,
    by_topic,
)
from ottla.server.core.groups.records import GroupRecord
from ottla.server.core.groups.types.modern_records import (
    apply_epoch,
    apply_target,
    apply_target_epoch,
    partitions_of,
    replay_as,
    signed_hash,
)
from ottla.server.core.groups.types.share import InitializedTopic, ShareGroup, ShareMember
from ottla.server.core.state_machine.maps import PersistentMap


def epoch_record(group_id: str, epoch: int, topic_hash: int) -> GroupRecord:
    value = ShareGroupMetadataValue(epoch=epoch, metadata_hash=signed_hash(topic_hash))
    return GroupRecord(ShareGroupMetadataKey(group_id=group_id), value)


def target_epoch_record(group_id: str, epoch: int, since_ms: int) -> GroupRecord:
    value = ShareGroupTargetAssignmentMetadataValue(assignment_epoch=epoch, assignment_timestamp=since_ms)
    return GroupRecord(ShareGroupTargetAssignmentMetadataKey(group_id=group_id), value)


def target_record(group_id: str, member_id: str, target: Partitions) -> GroupRecord:
    topics = [TopicPartition(topic_id=topic_id, partitions=indexes) for topic_id, indexes in by_topic(target)]
    return GroupRecord(
        ShareGroupTargetAssignmentMemberKey(group_id=group_id, member_id=member_id),
        ShareGroupTargetAssignmentMemberValue(topic_partitions=topics),
    )


def assignment_record(group_id: str, member_id: str, assignment: MemberAssignment) -> GroupRecord:
    return GroupRecord(
        ShareGroupCurrentMemberAssignmentKey(group_id=group_id, member_id=member_id),
        ShareGroupCurrentMemberAssignmentValue(
            member_epoch=assignment.epoch,
            previous_member_epoch=assignment.previous_epoch,
            state=assignment.state,
            assigned_partitions=[
                TopicPartitions(topic_id=topic_id, partitions=indexes)
                for topic_id, indexes in by_topic(assignment.assigned)
            ],
        ),
    )


def member_record(group_id: str, member_id: str, member: ShareMember) -> GroupRecord:
    return GroupRecord(
        ShareGroupMemberMetadataKey(group_id=group_id, member_id=member_id),
        ShareGroupMemberMetadataValue(
            rack_id=member.rack_id,
            client_id=member.client_id,
            client_host=member.client_host,
            subscribed_topic_names=sorted(member.topics),
        ),
    )


def initialized_record(
    group_id: str, topics: PersistentMap[bytes, InitializedTopic], deleting: PersistentMap[bytes, str]
) -> GroupRecord:
    return GroupRecord(
        ShareGroupStatePartitionMetadataKey(group_id=group_id),
        ShareGroupStatePartitionMetadataValue(
            initialized_topics=[
                TopicPartitionsInfo(topic_id=topic_id, topic_name=name, partitions=sorted(partitions))
                for topic_id, (name, partitions) in topics.sorted_items()
            ],
            deleting_topics=[
                TopicInfo(topic_id=id_, topic_name=name) for id_, name in deleting.sorted_items()
            ],
        ),
    )


# Replay


def apply_record(group: ShareGroup, record: GroupRecord) -> ShareGroup:
    """Apply a record to its group and return the result. The record must not be the group's tombstone."""
    return _APPLY[record.key.KEY](group, record.key, record.value)


def replay(groups: PersistentMap[str, Any], record: GroupRecord) -> PersistentMap[str, Any]:
    """Apply a record to the map of groups. Raises IllegalReplay if the group is not a share group."""
    return replay_as(
        ShareGroup, groups, record, apply_record=apply_record, metadata_key=ShareGroupMetadataKey.KEY
    )


def _member(group: ShareGroup, key: Any, value: Any) -> ShareGroup:
    if value is None:
        return group.with_member(key.member_id, None)
    topics = frozenset(value.subscribed_topic_names)
    member = ShareMember(value.rack_id, value.client_id, value.client_host, topics)
    return group.with_member(key.member_id, member)


def _assignment(group: ShareGroup, key: Any, value: Any) -> ShareGroup:
    if value is None:
        return group.with_assignment(key.member_id, None)
    epoch = value.member_epoch
    assigned = dict.fromkeys(partitions_of(value.assigned_partitions), epoch)
    assignment = MemberAssignment(epoch, value.previous_member_epoch, MemberState(value.state), assigned)
    return group.with_assignment(key.member_id, assignment)


def _initialized(group: ShareGroup, key: Any, value: Any) -> ShareGroup:
    topics = () if value is None else value.initialized_topics
    deleting = () if value is None else value.deleting_topics
    return group.with_topics(
        PersistentMap(
            (topic.topic_id, InitializedTopic(topic.topic_name, frozenset(topic.partitions)))
            for topic in topics
        ),
        PersistentMap((topic.topic_id, topic.topic_name) for topic in deleting),
    )


_APPLY: Final[Mapping[int, Callable[[ShareGroup, Any, Any], ShareGroup]]] = {
    ShareGroupMetadataKey.KEY: apply_epoch,
    ShareGroupMemberMetadataKey.KEY: _member,
    ShareGroupTargetAssignmentMetadataKey.KEY: apply_target_epoch,
    ShareGroupTargetAssignmentMemberKey.KEY: apply_target,
    ShareGroupCurrentMemberAssignmentKey.KEY: _assignment,
    ShareGroupStatePartitionMetadataKey.KEY: _initialized,
}
RECORD_TYPES: Final = tuple(_APPLY)
