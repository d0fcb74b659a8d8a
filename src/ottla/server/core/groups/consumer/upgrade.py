"""Converts a classic group to a consumer group when a new-protocol member joins (KIP-848)."""

from collections.abc import Iterable

from ottla.protocol.errors import ApiError, ErrorCode
from ottla.protocol.ids import TopicIdPartition, TopicPartition
from ottla.protocol.wire.primitives import ProtocolError
from ottla.server.core.groups.classic.rebalance import end_session, join_timer, sync_timer
from ottla.server.core.groups.classic.responses import Joined, Synced, respond_to_join, respond_to_sync
from ottla.server.core.groups.consumer.members import Editor, edit, start_session
from ottla.server.core.groups.consumer_protocol import (
    decode_assignment,
    decode_subscription,
    member_elements_max,
)
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.modern.checks import check_topic_count
from ottla.server.core.groups.modern.member_assignment import MemberAssignment
from ottla.server.core.groups.modern.topic_hash import hash_of_topics
from ottla.server.core.groups.types.classic import ClassicGroup, Member
from ottla.server.core.groups.types.consumer import ClassicMetadata, Consumer, ConsumerGroup
from ottla.server.core.groups.types.consumer_records import (
    assignment_record,
    epoch_record,
    member_record,
    target_epoch_record,
    target_record,
)
from ottla.server.core.metadata.topics import TopicsImage


def upgrade(context: GroupsContext, classic: ClassicGroup) -> Editor:
    """Replace a classic group with a consumer group.

    The members keep their partitions, and the generation becomes their member epoch.

    Raises:
        ApiError: If the group can't be upgraded.
    """
    _check(context, classic)
    elements_max = member_elements_max(context.image.topics)
    converted = [
        (member, *_convert(classic.id, member, context.image.topics, elements_max))
        for member in classic.all_members()
    ]

    _end_rebalance(context, classic)
    context.delete_group(classic.id, classic)
    editor = edit(context, classic.id, ConsumerGroup())
    for member, consumer, _ in converted:
        editor.write(member_record(classic.id, member.id, consumer))
        check_topic_count(0, len(editor.group.subscribers), context.image.topics)

    topic_hash = hash_of_topics(editor.group.subscribed_topics(), context.image)
    # A rebalance or a topic change may have left partitions unassigned. If so, bump the epoch so that they
    # get assigned.
    is_complete = sum([len(partitions) for _, _, partitions in converted]) == _count_partitions(editor)
    epoch = classic.generation + (not is_complete)
    editor.write(epoch_record(classic.id, epoch, topic_hash))

    for member, _, partitions in converted:
        editor.write(target_record(classic.id, member.id, partitions))
    editor.write(target_epoch_record(classic.id, classic.generation, 0))
    for member, _, partitions in converted:
        generation = classic.generation
        assigned = dict.fromkeys(partitions, generation)
        assignment = MemberAssignment(generation, generation, assigned=assigned)
        editor.write(assignment_record(classic.id, member.id, assignment))
        start_session(context, classic.id, member.id, editor.group)

    editor.log("Converted the classic group to a consumer group.")
    return editor


def partitions_by_id(
    partitions: Iterable[TopicPartition], topics: TopicsImage
) -> frozenset[TopicIdPartition]:
    """Convert partitions from topic names to topic ids, skipping topics that don't exist."""
    resolved = [(topics.ids.get(topic), index) for topic, index in partitions]
    return frozenset(
        [TopicIdPartition(topic_id, index) for topic_id, index in resolved if topic_id is not None]
    )


def _count_partitions(editor: Editor) -> int:
    """Return the total number of partitions in the group's subscribed topics."""
    topics = map(editor.context.image.topics.by_name, editor.group.subscribed_topics())
    return sum([len(topic.partitions) for topic in topics if topic is not None])


def _check(context: GroupsContext, classic: ClassicGroup) -> None:
    problem = None
    if context.config.group_consumer_migration_policy not in ("bidirectional", "upgrade"):
        problem = "online upgrade is disabled"
    elif not classic.uses_consumer_protocol:
        problem = "the group does not use the consumer embedded protocol"
    elif len(classic.members) > context.config.group_consumer.max_size:
        problem = "the group size exceeds the consumer group maximum size"
    if problem is not None:
        raise _refusal(classic.id, problem)


def _refusal(group_id: str, problem: str) -> ApiError:
    return ApiError(
        ErrorCode.GROUP_ID_NOT_FOUND,
        f"Cannot upgrade classic group {group_id} to consumer group because {problem}.",
    )


def _convert(
    group_id: str, member: Member, topics: TopicsImage, elements_max: int
) -> tuple[Consumer, frozenset[TopicIdPartition]]:
    """Convert a classic member to a consumer, and return it with its assigned partitions."""
    try:
        subscription = decode_subscription(member.protocols[0].metadata, elements_max)
        assignment = decode_assignment(member.assignment, elements_max)
    except ProtocolError as error:
        raise _refusal(group_id, "the embedded consumer protocol is malformed") from error
    if assignment.user_data:
        raise _refusal(
            group_id,
            "an unsupported custom assignor is in use. Please refer to the documentation or switch to a "
            "default assignor before re-attempting the upgrade",
        )

    consumer = Consumer(
        instance_id=member.instance_id,
        rack_id=subscription.rack_id,
        client_id=member.client_id,
        client_host=member.client_host,
        topics=subscription.topics,
        rebalance_timeout_ms=member.rebalance_timeout_ms,
        classic=ClassicMetadata(member.session_timeout_ms, member.protocols),
    )
    return consumer, partitions_by_id(assignment.partitions, topics)


def _end_rebalance(context: GroupsContext, classic: ClassicGroup) -> None:
    """Fail the members' pending JoinGroup and SyncGroup requests, so that they rejoin."""
    rebalancing = ErrorCode.REBALANCE_IN_PROGRESS
    for member in classic.all_members():
        classic = respond_to_join(context, classic, member.id, Joined(rebalancing, member_id=member.id))
        classic = respond_to_sync(context, classic, member.id, Synced(rebalancing))

    for member_id, _ in classic.pending_join.sorted_items():
        end_session(context, classic.id, member_id)
    context.cancel_timer(join_timer(classic.id))
    context.cancel_timer(sync_timer(classic.id))
