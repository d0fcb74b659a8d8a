"""Writes and replays the records for consumer groups."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from ottla.protocol.ids import TopicIdPartition
from ottla.protocol.wire.messages.consumer_group_current_member_assignment_key import (
    ConsumerGroupCurrentMemberAssignmentKey,
)
from ottla.protocol.wire.messages.consumer_group_current_member_assignment_value import (
    ConsumerGroupCurrentMemberAssignmentValue,
    TopicPartitions,
)
from ottla.protocol.wire.messages.consumer_group_member_metadata_key import ConsumerGroupMemberMetadataKey
from ottla.protocol.wire.messages.consumer_group_member_metadata_value import (
    ClassicMemberMetadata,
    ClassicProtocol,
    ConsumerGroupMemberMetadataValue,
)
from ottla.protocol.wire.messages.consumer_group_metadata_key import ConsumerGroupMetadataKey
from ottla.protocol.wire.messages.consumer_group_metadata_value import ConsumerGroupMetadataValue
from ottla.protocol.wire.messages.consumer_group_partition_metadata_key import (
    ConsumerGroupPartitionMetadataKey,
)
from ottla.protocol.wire.messages.consumer_group_regular_expression_key import (
    ConsumerGroupRegularExpressionKey,
)
from ottla.protocol.wire.messages.consumer_group_regular_expression_value import (
    ConsumerGroupRegularExpressionValue,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_member_key import (
    ConsumerGroupTargetAssignmentMemberKey,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_member_value import (
    ConsumerGroupTargetAssignmentMemberValue,
    TopicPartition,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_metadata_key import (
    ConsumerGroupTargetAssignmentMetadataKey,
)
from ottla.protocol.wire.messages.consumer_group_target_assignment_metadata_value import (
    ConsumerGroupTargetAssignmentMetadataValue,
)
from ottla.server.core.groups.modern.member_assignment import (
    MemberAssignment,
    MemberState,
    PartitionEpochs,
    by_topic,
)
from ottla.server.core.groups.records import GroupRecord
from ottla.server.core.groups.types.classic import Protocol
from ottla.server.core.groups.types.consumer import (
    ClassicMetadata,
    Consumer,
    ConsumerGroup,
    ResolvedExpression,
)
from ottla.server.core.groups.types.modern_records import (
    apply_epoch,
    apply_target,
    apply_target_epoch,
    replay_as,
    signed_hash,
)
from ottla.server.core.state_machine.maps import PersistentMap


def epoch_record(group_id: str, epoch: int, topic_hash: int) -> GroupRecord:
    value = ConsumerGroupMetadataValue(epoch=epoch, metadata_hash=signed_hash(topic_hash))
    return GroupRecord(ConsumerGroupMetadataKey(group_id=group_id), value)


def target_epoch_record(group_id: str, epoch: int, since_ms: int) -> GroupRecord:
    value = ConsumerGroupTargetAssignmentMetadataValue(assignment_epoch=epoch, assignment_timestamp=since_ms)
    return GroupRecord(ConsumerGroupTargetAssignmentMetadataKey(group_id=group_id), value)


def target_record(group_id: str, member_id: str, target: Iterable[TopicIdPartition]) -> GroupRecord:
    topics = [TopicPartition(topic_id=topic_id, partitions=indexes) for topic_id, indexes in by_topic(target)]
    return GroupRecord(
        ConsumerGroupTargetAssignmentMemberKey(group_id=group_id, member_id=member_id),
        ConsumerGroupTargetAssignmentMemberValue(topic_partitions=topics),
    )


def assignment_record(group_id: str, member_id: str, assignment: MemberAssignment) -> GroupRecord:
    return GroupRecord(
        ConsumerGroupCurrentMemberAssignmentKey(group_id=group_id, member_id=member_id),
        ConsumerGroupCurrentMemberAssignmentValue(
            member_epoch=assignment.epoch,
            previous_member_epoch=assignment.previous_epoch,
            state=assignment.state,
            assigned_partitions=_encode(assignment.assigned),
            partitions_pending_revocation=_encode(assignment.revoking),
        ),
    )


def member_record(group_id: str, member_id: str, consumer: Consumer) -> GroupRecord:
    classic = consumer.classic
    return GroupRecord(
        ConsumerGroupMemberMetadataKey(group_id=group_id, member_id=member_id),
        ConsumerGroupMemberMetadataValue(
            instance_id=consumer.instance_id,
            rack_id=consumer.rack_id,
            client_id=consumer.client_id,
            client_host=consumer.client_host,
            subscribed_topic_names=sorted(consumer.topics),
            subscribed_topic_regex=consumer.expression,
            rebalance_timeout_ms=consumer.rebalance_timeout_ms,
            server_assignor=consumer.assignor,
            classic_member_metadata=None
            if classic is None
            else ClassicMemberMetadata(
                session_timeout_ms=classic.session_timeout_ms,
                supported_protocols=[
                    ClassicProtocol(name=name, metadata=metadata) for name, metadata in classic.protocols
                ],
            ),
        ),
    )


def expression_record(group_id: str, expression: str, resolved: ResolvedExpression) -> GroupRecord:
    return GroupRecord(
        ConsumerGroupRegularExpressionKey(group_id=group_id, regular_expression=expression),
        ConsumerGroupRegularExpressionValue(
            topics=sorted(resolved.topics), version=resolved.version, timestamp=resolved.resolved_at_ms
        ),
    )


def _encode(partitions: PartitionEpochs) -> list[TopicPartitions]:
    return [
        TopicPartitions(
            topic_id=topic_id,
            partitions=indexes,
            assignment_epochs=[partitions[TopicIdPartition(topic_id, index)] for index in indexes],
        )
        for topic_id, indexes in by_topic(partitions)
    ]


# Replay


def apply_record(group: ConsumerGroup, record: GroupRecord) -> ConsumerGroup:
    """Apply a record to its group and return the result. The record must not be the group's tombstone."""
    return _APPLY[record.key.KEY](group, record.key, record.value)


def replay(groups: PersistentMap[str, Any], record: GroupRecord) -> PersistentMap[str, Any]:
    """Apply a record to the map of groups. Raises IllegalReplay if the group is not a consumer group."""
    return replay_as(
        ConsumerGroup, groups, record, apply_record=apply_record, metadata_key=ConsumerGroupMetadataKey.KEY
    )


def _old_metadata(group: ConsumerGroup, key: Any, value: Any) -> ConsumerGroup:
    return group.with_old_metadata(value is not None)


def _member(group: ConsumerGroup, key: Any, value: Any) -> ConsumerGroup:
    return group.with_member(key.member_id, None if value is None else _consumer(value))


def _assignment(group: ConsumerGroup, key: Any, value: Any) -> ConsumerGroup:
    if value is None:
        return group.with_assignment(key.member_id, None)
    epoch = value.member_epoch
    assignment = MemberAssignment(
        epoch,
        value.previous_member_epoch,
        MemberState(value.state),
        _decode(value.assigned_partitions, epoch),
        _decode(value.partitions_pending_revocation, epoch),
    )
    return group.with_assignment(key.member_id, assignment)


def _expression(group: ConsumerGroup, key: Any, value: Any) -> ConsumerGroup:
    resolved = (
        None if value is None else ResolvedExpression(frozenset(value.topics), value.version, value.timestamp)
    )
    return group.with_expression(key.regular_expression, resolved)


def _decode(topics: Iterable[TopicPartitions], member_epoch: int) -> PartitionEpochs:
    """Return the partitions with their assignment epochs.

    Old records don't store these epochs, so the member epoch is used instead.
    """
    partitions = {}
    for topic in topics:
        epochs = topic.assignment_epochs
        indexes = topic.partitions
        if epochs is None or len(epochs) != len(indexes):
            epochs = [max(member_epoch, 0)] * len(indexes)
        for index, epoch in zip(indexes, epochs, strict=True):
            partitions[TopicIdPartition(topic.topic_id, index)] = epoch
    return partitions


def _consumer(value: ConsumerGroupMemberMetadataValue) -> Consumer:
    classic = value.classic_member_metadata
    return Consumer(
        value.instance_id,
        value.rack_id,
        value.client_id,
        value.client_host,
        frozenset(value.subscribed_topic_names),
        value.subscribed_topic_regex or "",
        value.rebalance_timeout_ms,
        value.server_assignor,
        None
        if classic is None
        else ClassicMetadata(
            classic.session_timeout_ms,
            tuple(
                [
                    Protocol(protocol.name, bytes(protocol.metadata))
                    for protocol in classic.supported_protocols
                ]
            ),
        ),
    )


_APPLY: Final[Mapping[int, Callable[[ConsumerGroup, Any, Any], ConsumerGroup]]] = {
    ConsumerGroupMetadataKey.KEY: apply_epoch,
    ConsumerGroupPartitionMetadataKey.KEY: _old_metadata,
    ConsumerGroupMemberMetadataKey.KEY: _member,
    ConsumerGroupTargetAssignmentMetadataKey.KEY: apply_target_epoch,
    ConsumerGroupTargetAssignmentMemberKey.KEY: apply_target,
    ConsumerGroupCurrentMemberAssignmentKey.KEY: _assignment,
    ConsumerGroupRegularExpressionKey.KEY: _expression,
}
RECORD_TYPES: Final = tuple(_APPLY)
