"""Converts a consumer group to a classic one when its last new-protocol member leaves (KIP-848)."""

from collections.abc import Collection

from ottla.protocol.ids import TopicPartition
from ottla.server.core.groups.classic.rebalance import prepare_rebalance, renew_session
from ottla.server.core.groups.consumer_protocol import encode_assignment
from ottla.server.core.groups.context import GroupsContext
from ottla.server.core.groups.editor import GroupEditor
from ottla.server.core.groups.modern.member_assignment import Partitions
from ottla.server.core.groups.types.classic import (
    CONSUMER_PROTOCOL_TYPE,
    ClassicGroup,
    ClassicGroupState,
    Member,
)
from ottla.server.core.groups.types.classic_records import group_metadata
from ottla.server.core.groups.types.consumer import ConsumerGroup
from ottla.server.core.metadata.topics import TopicsImage


def can_downgrade(context: GroupsContext, group: ConsumerGroup, leaving: Collection[str]) -> bool:
    """Return whether the group can be downgraded once the members in `leaving` have gone."""
    remaining = len(group.members) - len(leaving)
    classic = group.classic_members - sum(
        group.members[member_id].classic is not None for member_id in leaving
    )
    return (
        0 < remaining == classic
        and context.config.group_consumer_migration_policy in ("bidirectional", "downgrade")
        and remaining <= context.config.group_max_size
    )


def downgrade(editor: GroupEditor[ConsumerGroup], leaving: Collection[str], reason: str | None) -> None:
    """Replace the consumer group with a classic group.

    The group epoch becomes the generation. Passing a `reason` also triggers a rebalance.
    """
    context = editor.context
    group = editor.group
    classic = ClassicGroup(
        editor.id,
        ClassicGroupState.STABLE,
        state_since_ms=context.now.wall_ms,
        protocol_type=CONSUMER_PROTOCOL_TYPE,
        generation=group.epoch,
    )

    for member_id, _ in group.members.sorted_items():
        if member_id not in leaving:
            classic = classic.with_member(_convert(group, member_id, context.image.topics))
    classic = classic._replace(protocol=classic.select_protocol()).with_subscribed_topics()

    context.delete_group(editor.id, group)
    context.write(group_metadata(editor.id, classic.metadata()))

    for member in classic.all_members():
        renew_session(context, editor.id, member)
    if reason is not None:
        classic = prepare_rebalance(context, classic, reason)
    context.keep(classic)
    editor.log("Converted the consumer group to a classic group.")


def partitions_by_name(partitions: Partitions, topics: TopicsImage) -> list[TopicPartition]:
    """Convert partitions from topic ids to topic names, skipping topics that no longer exist."""
    resolved = [(topics.by_id(topic_id), index) for topic_id, index in partitions]
    return [TopicPartition(topic.name, index) for topic, index in resolved if topic is not None]


def _convert(group: ConsumerGroup, member_id: str, topics: TopicsImage) -> Member:
    consumer = group.members[member_id]
    assert consumer.classic is not None, "only members with the classic protocol stay"
    protocols = consumer.classic.protocols

    # Include the partitions being revoked, because the member may still be using them. If the group is
    # upgraded again before the member rejoins, the other members must wait for those partitions.
    current = group.assignment(member_id)
    partitions = partitions_by_name(frozenset((*current.assigned, *current.revoking)), topics)
    return Member(
        id=member_id,
        instance_id=consumer.instance_id,
        client_id=consumer.client_id,
        client_host=consumer.client_host,
        rebalance_timeout_ms=consumer.rebalance_timeout_ms,
        session_timeout_ms=consumer.classic.session_timeout_ms,
        protocols=protocols,
        assignment=encode_assignment(partitions, protocols[0].metadata),
    )
